#include "tools/cli/consume_idle.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

std::uint64_t clock_ms() { return net::monotonic_ns() / 1'000'000; }

}  // namespace

IdleLimit::IdleLimit(Session& session, const Consume& command,
                     std::function<std::uint64_t()> reconnects)
    : session_(session),
      command_(command),
      count_reconnects_(std::move(reconnects)),
      since_ms_(clock_ms()) {}

void IdleLimit::restart() { since_ms_ = clock_ms(); }

std::uint64_t IdleLimit::limit_ms() const {
  return command_.idle_exit_ms.value_or(session_.options.timeout_ms);
}

std::uint64_t IdleLimit::left_ms() const {
  return limit_ms() - std::min(limit_ms(), clock_ms() - since_ms_);
}

std::optional<Outcome> IdleLimit::check(std::uint64_t consumed) {
  if (left_ms() > 0) return std::nullopt;
  if (Status there = check_server(); !there) return Outcome(std::unexpected(there.error()));
  if (left_ms() > 0) return std::nullopt;
  if (!command_.count && !command_.idle_exit_ms) {
    restart();
    return std::nullopt;
  }
  note_if_paused();
  if (!command_.count) return tools::kDone;
  std::fprintf(
      stderr, "andyx-cli: timed out after %llu ms without a message; received %llu of %llu\n",
      static_cast<unsigned long long>(limit_ms()), static_cast<unsigned long long>(consumed),
      static_cast<unsigned long long>(*command_.count));
  return tools::kTimedOut;
}

// Silence counts only while the server is available. This request waits for a lost connection for
// at most --timeout, and the time starts again after a reconnect.
Status IdleLimit::check_server() {
  ANDYX_TRY(session_.client.admin().node_status());
  const std::uint64_t reconnects = count_reconnects_();
  if (std::exchange(reconnects_, reconnects) != reconnects) restart();
  return {};
}

void IdleLimit::note_if_paused() const {
  const auto info =
      session_.client.admin().describe_subscription(command_.topic, command_.subscription);
  if (!info || !info->paused) return;
  print_note("subscription '" + command_.subscription +
             "' is paused. To resume it, run: andyx-cli subscription resume " + command_.topic +
             ' ' + command_.subscription);
}

}  // namespace andyx::cli
