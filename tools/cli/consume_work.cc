#include "tools/cli/consume_work.h"

#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <limits>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "clients/cpp/src/inner_client.h"
#include "tools/cli/consume_exec.h"
#include "tools/cli/consume_idle.h"
#include "tools/common/output.h"
#include "tools/common/stop_signal.h"

namespace andyx::cli {
namespace {

constexpr std::chrono::milliseconds kWatchInterval{20};

class Working {
 public:
  Working(Session& session, const Consume& command, client::Worker& worker, bool has_backoff)
      : command_(command),
        worker_(worker),
        executor_(session, command, has_backoff),
        idle_(session, command, [&worker] { return worker.stats().reconnects; }) {}

  Outcome run();
  bool is_interrupted();

 private:
  void work();
  void handle(client::RunningJob& job);
  void watch();
  void await_watch(std::unique_lock<std::mutex>& lock);
  void end_with(Outcome outcome);

  const Consume& command_;
  client::Worker& worker_;
  MessageExecutor executor_;
  std::stop_source shutdown_;

  // Only the caller's thread uses these.
  IdleLimit idle_;
  tools::Output output_{STDOUT_FILENO};
  tools::StopSignal signal_;

  std::mutex mutex_;
  std::condition_variable watch_wanted_, watched_;
  bool wants_watch_ = false;
  std::uint64_t watches_ = 0;
  std::uint64_t running_ = 0, consumed_ = 0;
  bool interrupted_ = false;
  bool worker_ended_ = false;
  std::optional<Outcome> outcome_;  // the first reason to end, other than --count
};

class HeldJob final : public HeldMessage {
 public:
  HeldJob(client::RunningJob& job, Working& working) : job_(job), working_(working) {}

  const client::Message& message() const override { return job_.message(); }
  std::stop_token cancelled() const override { return job_.cancelled(); }
  bool is_interrupted() override { return working_.is_interrupted(); }
  void acknowledge() override { static_cast<void>(job_.acknowledge()); }  // Only outputs can fail.
  Confirmation acknowledge(const client::Output& output) override {
    Confirmation result;
    result.status = job_.acknowledge_and_wait({&output, 1}, result.is_answered, result.dropped);
    return result;
  }
  bool retry(const std::string& error, std::uint32_t delay_ms) override {
    return job_.retry(error, delay_ms);
  }
  void give_back() override { job_.give_back(); }

 private:
  client::RunningJob& job_;
  Working& working_;
};

Outcome Working::run() {
  {
    const std::jthread working([this] { work(); });
    watch();
  }
  Outcome outcome = outcome_.value_or(tools::kDone);
  if (interrupted_)
    executor_.report_stop();
  else if (outcome && executor_.report_failures())
    outcome = tools::kCommandFailed;
  if (!outcome || worker_.flushed()) return outcome;
  return std::unexpected(worker_.flushed().error());
}

void Working::work() {
  const Status worked = worker_.run(
      shutdown_.get_token(), [this](client::RunningJob& job) { handle(job); },
      command_.count.value_or(std::numeric_limits<std::uint64_t>::max()));
  const std::lock_guard lock(mutex_);
  if (!worked) end_with(std::unexpected(worked.error()));
  worker_ended_ = true;
  watch_wanted_.notify_one();
}

void Working::handle(client::RunningJob& job) {
  std::unique_lock lock(mutex_);
  await_watch(lock);
  if (outcome_) return job.give_back();
  ++running_;
  lock.unlock();
  HeldJob held(job, *this);
  const Status ran = executor_.run(held);
  lock.lock();
  --running_;
  ++consumed_;
  if (!ran) end_with(std::unexpected(ran.error()));
}

// Ctrl-C reaches the command too, which can end before the caller's thread has handled the signal.
bool Working::is_interrupted() {
  std::unique_lock lock(mutex_);
  await_watch(lock);
  return interrupted_;
}

// Waits until the caller's thread has checked once more for a signal and for a closed output.
void Working::await_watch(std::unique_lock<std::mutex>& lock) {
  wants_watch_ = true;
  watch_wanted_.notify_one();
  watched_.wait(lock, [this, before = watches_] { return watches_ != before; });
}

// With the mutex. An error replaces an earlier exit status.
void Working::end_with(Outcome outcome) {
  if (!outcome_ || (*outcome_ && !outcome)) outcome_ = std::move(outcome);
  shutdown_.request_stop();
}

void Working::watch() {
  std::uint64_t consumed = 0;
  std::unique_lock lock(mutex_);
  while (!worker_ended_) {
    watch_wanted_.wait_for(lock, kWatchInterval, [this] { return wants_watch_ || worker_ended_; });
    output_.watch_reader({});
    if (output_.closed() || signal_.stopped()) end_with(tools::kDone);
    if (signal_.stopped() && !std::exchange(interrupted_, true) && running_ > 0)
      report_waiting_for_command();
    const bool has_progress = std::exchange(consumed, consumed_) != consumed_;
    if (std::exchange(wants_watch_, false) || has_progress || running_ > 0) idle_.restart();
    ++watches_;
    watched_.notify_all();
    if (outcome_ || consumed == command_.count || idle_.left_ms() > 0) continue;
    lock.unlock();
    const std::optional<Outcome> idled = idle_.check(consumed);
    lock.lock();
    if (idled) end_with(*idled);
  }
}

}  // namespace

Result<std::unique_ptr<client::Worker>> open_worker(Session& session, const Consume& command,
                                                    client::ConsumerOptions options) {
  // A command has no time limit, and only a second signal ends the wait for it.
  constexpr std::uint32_t kUnlimitedMs = std::numeric_limits<std::uint32_t>::max();
  options.type = client::SubscriptionType::kQueue;
  return client::Worker::open(client::InnerClient::impl(session.client),
                              {.topic = command.topic,
                               .subscription = command.subscription,
                               .concurrency = command.concurrency,
                               .time_limit_ms = kUnlimitedMs,
                               .shutdown_timeout_ms = kUnlimitedMs},
                              std::move(options), {});
}

Outcome run_worker(Session& session, const Consume& command, client::Worker& worker,
                   bool has_backoff) {
  return Working(session, command, worker, has_backoff).run();
}

}  // namespace andyx::cli
