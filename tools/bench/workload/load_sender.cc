#include "tools/bench/workload/load_sender.h"

#include <sys/prctl.h>

#include <array>
#include <chrono>
#include <thread>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "tools/bench/rest.h"
#include "tools/bench/workload/pacer.h"

namespace andyx::bench {
namespace {

constexpr unsigned long kTimerSlackNs = 1'000;  // a sleep may be late by so much; 50 µs by default
constexpr unsigned kSendsPerClock = 16;         // messages sent at once for each look at the clock

}  // namespace

void LoadSender::set_rate(double rate) {
  rate_ = rate;
  ++generation_;
}

std::optional<Error> LoadSender::error() const {
  for (const auto& producer : producers_) {
    if (auto failure = producer->error()) return failure;
  }
  return error_.get();
}

void LoadSender::run() {
  if (work_.measures_delay) ::prctl(PR_SET_TIMERSLACK, kTimerSlackNs, 0, 0, 0);
  started_ns_ = net::monotonic_ns();
  error_.note(send_until_the_end());
  for (const auto& producer : producers_) error_.note(producer->flush());
}

bool LoadSender::has_more() const {
  return sent() < work_.messages && !stopped_.load(std::memory_order_relaxed) &&
         producers_[turn_]->failed() == 0;
}

bool LoadSender::has_time(std::uint64_t now_ns) const {
  return static_cast<double>(now_ns - started_ns_) < work_.seconds * 1e9;
}

Status LoadSender::send_until_the_end() {
  if (work_.one_at_a_time) {
    std::future<Status> last = last_one_.get_future();
    ANDYX_TRY(send_one_at_a_time());
    return last.get();
  }
  while (has_more() && has_time(net::monotonic_ns())) ANDYX_TRY(send_until_the_rate_changes());
  return {};
}

Status LoadSender::send_until_the_rate_changes() {
  const std::uint32_t generation = generation_;
  const double rate = rate_;
  if (rate <= 0) {
    std::this_thread::sleep_for(std::chrono::nanoseconds(kMostRestNs));
    return {};
  }
  const bool is_paced = rate < kClosedLoop;
  std::uint64_t now_ns = net::monotonic_ns();
  Pacer pacer(rate, now_ns, work_.burst);
  for (; generation_ == generation && has_more() && has_time(now_ns);
       now_ns = net::monotonic_ns()) {
    if (is_paced && !pacer.is_due(now_ns)) {
      rest_until_due(pacer.due_ns(), now_ns);
      continue;
    }
    std::array<std::uint64_t, kSendsPerClock> delays_ns;
    unsigned count = 0;
    for (; count < kSendsPerClock && has_more(); ++count) {
      const std::uint64_t due_ns = is_paced ? pacer.due_ns() : now_ns;
      if (due_ns > now_ns) break;
      delays_ns[count] = now_ns - due_ns;
      pacer.take();
      ANDYX_TRY(producers_[turn_]->send(due_ns));
      if (++turn_ == producers_.size()) turn_ = 0;
      sent_.store(sent() + 1, std::memory_order_relaxed);
    }
    if (!work_.measures_delay) continue;
    delay_.add([&](Histogram& histogram) {
      for (unsigned i = 0; i < count; ++i) histogram.add(delays_ns[i]);
    });
  }
  return {};
}

// Sends the first message on the caller's thread, and each later one in the callback of the one
// before, so that no thread has to be woken up.
Status LoadSender::send_one_at_a_time() {
  const std::uint64_t sent_ns = net::monotonic_ns();
  sent_.store(sent() + 1, std::memory_order_relaxed);
  return producers_.front()->try_send(sent_ns, [this, sent_ns](const client::SendOutcome& one) {
    if (!one) return last_one_.set_value(std::unexpected(one.error()));
    const std::uint64_t now_ns = net::monotonic_ns();
    producers_.front()->latency().add(
        [&](Histogram& histogram) { histogram.add(now_ns - sent_ns); });
    if (!has_more() || !has_time(now_ns)) return last_one_.set_value({});
    if (Status next = send_one_at_a_time(); !next) last_one_.set_value(std::move(next));
  });
}

}  // namespace andyx::bench
