// Connections that say hello, and who speaks, and nothing but signs of life: what they cost the
// server. On one loop, without the clients of the library: their threads are not what is measured.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "clients/cpp/src/client_impl.h"
#include "clients/text/progress.h"
#include "protocol/net/loop.h"
#include "tools/bench/connect.h"
#include "tools/bench/run.h"

namespace andyx::bench {
namespace {

constexpr std::chrono::milliseconds kLookEvery{50};
constexpr std::uint32_t kAtOnce = 32;  // that connect

class IdleLinks final : client::LinkUser {
 public:
  IdleLinks(net::Loop& loop, client::ClusterOptions options, std::uint32_t count)
      : loop_(loop), options_(std::move(options)), count_(count) {
    loop_.post([this] {
      while (links_.size() < std::min(count_, kAtOnce)) add();
    });
    thread_ = std::thread([this] { loop_.run(); });
  }
  ~IdleLinks() {
    loop_.post([this] { links_.clear(); });
    loop_.stop();
    thread_.join();
  }

  // Any thread.
  std::uint32_t up() const { return up_; }
  std::uint64_t closed() const { return closed_; }
  std::optional<Error> refused() const {
    const std::lock_guard lock(mutex_);
    return refused_;
  }

 private:
  void add() {
    links_.push_back(
        std::make_unique<client::NodeLink>(loop_, options_.servers.front(), options_.link));
    links_.back()->add_user(this);
  }
  void link_up(client::NodeLink&) override {
    if (++up_ <= count_ && links_.size() < count_) add();
  }
  // It connects again by itself: one that was up counts as closed, once each time.
  void link_down(client::NodeLink& link, const Error& reason) override {
    if (link.hello() != nullptr) ++closed_;
    if (reason.retriable()) return;
    const std::lock_guard lock(mutex_);
    refused_ = reason;
  }
  void link_silent(client::NodeLink&) override {}

  net::Loop& loop_;
  const client::ClusterOptions options_;
  const std::uint32_t count_;
  std::vector<std::unique_ptr<client::NodeLink>> links_;
  std::atomic<std::uint32_t> up_ = 0;
  std::atomic<std::uint64_t> closed_ = 0;
  mutable std::mutex mutex_;
  std::optional<Error> refused_;
  std::thread thread_;
};

Status await_all(const IdleLinks& links, const Options& options) {
  using Clock = std::chrono::steady_clock;
  tools::Progress progress;
  auto since = Clock::now();
  for (std::uint32_t before = 0; before < options.connections;) {
    std::this_thread::sleep_for(kLookEvery);
    const std::uint32_t up = links.up();
    if (std::exchange(before, up) != up) since = Clock::now();
    if (const auto refused = links.refused()) return std::unexpected(*refused);
    if (Clock::now() - since > std::chrono::milliseconds(options.timeout_ms)) {
      return fail(ErrorCode::kTimedOut,
                  options.server + ": timed out while connecting; connections established: " +
                      std::to_string(up));
    }
    progress.update([&] { return std::to_string(up) + " connections"; });
  }
  return {};
}

}  // namespace

Result<RunResult> run_idle(const Options& options, client::Client& control) {
  auto cluster = client::cluster_options(client_options(options));
  if (!cluster) return std::unexpected(cluster.error());
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  const auto before = control.admin().node_status();
  if (!before) return std::unexpected(before.error());
  const std::uint64_t started_ns = net::monotonic_ns();
  const IdleLinks links(**loop, std::move(*cluster), options.connections);
  if (auto all = await_all(links, options); !all) return std::unexpected(all.error());
  RunResult result;
  Report& report = result.report;
  report.command = "idle";
  report.elapsed_s = static_cast<double>(net::monotonic_ns() - started_ns) / 1e9;
  std::this_thread::sleep_for(std::chrono::duration<double>(options.seconds_or_default()));
  const auto after = control.admin().node_status();
  if (!after) return std::unexpected(after.error());
  report.errors = links.closed();
  if (report.errors != 0) {
    result.error = Error{ErrorCode::kConnectionLost, "the server closed idle connections"};
    report.first_error = result.error->message;
  }
  report.details = {{"connections", options.connections},
                    {"server_connections", after->connections},
                    {"rss_before_bytes", before->rss_bytes},
                    {"rss_bytes", after->rss_bytes},
                    {"cpu_us", after->cpu_us - before->cpu_us}};
  return result;
}

}  // namespace andyx::bench
