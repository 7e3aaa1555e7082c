#include "clients/cpp/src/worker.h"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "clients/cpp/src/consumer_impl.h"
#include "protocol/base/job_limits.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

constexpr std::uint32_t kTakeMs = 60'000;
// A handler that is cancelled by a shutdown has this long to stop before a warning is logged.
constexpr std::chrono::seconds kCancelGrace{3};
// The time for the last responses, after the grace or after the last handler, whichever is later.
constexpr std::chrono::seconds kFinalFlush{1};

Status check(const WorkOptions& options) {
  if (options.concurrency < 1 || options.concurrency > limits::kMaxWorkConcurrency) {
    return option_out_of_range("concurrency", options.concurrency,
                               "from 1 to " + std::to_string(limits::kMaxWorkConcurrency));
  }
  if (options.time_limit_ms < 1) return option_out_of_range("time_limit_ms", 0, "at least 1");
  return {};
}

// The result of an attempt to attach. The client's thread can outlive the caller's wait for it.
struct Attempt {
  std::mutex mutex;
  net::Condition changed;
  std::optional<Result<bool>> result;

  void end(Result<bool> with) {
    const std::lock_guard lock(mutex);
    if (!result) result = std::move(with);
    changed.notify_all();
  }
  Result<bool> await() {
    std::unique_lock lock(mutex);
    changed.wait(lock, [this] { return result.has_value(); });
    return *result;
  }
};

}  // namespace

// ---- One job ----

std::stop_token RunningJob::cancelled() const { return run_.cancellation.get_token(); }

Status RunningJob::acknowledge(std::span<const Output> outputs) {
  const auto encoded = outputs.empty() ? nullptr : std::make_shared<Outputs>();
  if (encoded) ANDYX_TRY(encode_outputs(client_, run_.partition, outputs, *encoded));
  consumer_.buffer().end_run(run_, {.outputs = encoded});
  return {};
}

Status RunningJob::acknowledge_and_wait(std::span<const Output> outputs, bool& queued,
                                        bool& dropped) {
  queued = dropped = false;
  const auto encoded = std::make_shared<Outputs>();
  ANDYX_TRY(encode_outputs(client_, run_.partition, outputs, *encoded));
  encoded->is_awaited = queued = true;
  consumer_.buffer().end_run(run_, {.outputs = encoded});
  ANDYX_TRY(consumer_.buffer().await(*encoded));
  dropped = encoded->dropped;
  return {};
}

bool RunningJob::retry(std::string_view error, std::uint32_t delay_ms) {
  constexpr auto kMaxDelayMs = static_cast<std::uint32_t>(limits::kMaxRedeliveryDelayMs);
  return consumer_.buffer().end_run(run_, {.kind = AnswerKind::kUnacknowledge,
                                           .delay_ms = std::min(delay_ms, kMaxDelayMs),
                                           .reason = truncated_reason(error)});
}

bool RunningJob::reject(std::string_view reason) {
  return consumer_.buffer().end_run(
      run_, {.kind = AnswerKind::kDeadLetter, .reason = truncated_reason(reason)});
}

void RunningJob::give_back() { consumer_.buffer().end_run(run_, {.kind = AnswerKind::kGiveBack}); }

void RunningJob::warn(std::string code, const std::string& what) {
  consumer_.post_warning({.code = std::move(code),
                          .topic = {},
                          .message = job_position(run_.partition, run_.offset) + ": " + what});
}

// ---- Opening ----

ConsumerOptions Worker::consumer_options(const WorkOptions& options) {
  return {.topic = options.topic,
          .subscription = options.subscription,
          .name = options.name,
          .type = SubscriptionType::kQueue,
          .start = Start::earliest(),
          .key_ordered = options.key_ordered,
          .ack_timeout_ms = options.ack_timeout_ms,
          .max_deliveries = options.max_deliveries};
}

Result<std::unique_ptr<Worker>> Worker::open(const std::shared_ptr<ClientImpl>& client,
                                             const WorkOptions& options, ConsumerOptions attaching,
                                             const std::stop_token& shutdown) {
  ANDYX_TRY(check(options));
  ANDYX_TRY(client->check_may_wait());
  const auto attempt = std::make_shared<Attempt>();
  auto consumer = ConsumerImpl::start_worker(
      client, std::move(attaching), {.time_limit_ms = options.time_limit_ms},
      [attempt](Result<bool> attached) { attempt->end(std::move(attached)); });
  ANDYX_TRY(consumer);
  std::unique_ptr<Worker> worker(new Worker(client, options));
  worker->consumer_ = std::move(*consumer);
  const std::stop_callback interrupt(
      shutdown, [&attempt] { attempt->end(std::unexpected(closed_error("consumer"))); });
  ANDYX_TRY(attempt->await());
  return worker;
}

Worker::~Worker() { consumer_->abandon(); }

ConsumerStats Worker::stats() const { return consumer_->stats(); }

// ---- The caller's thread ----

Status Worker::run(const std::stop_token& shutdown, const Handler& handler,
                   std::uint64_t max_jobs) {
  jobs_left_ = max_jobs;
  stopping_ = max_jobs == 0;
  serving_ = 1;
  const std::stop_callback on_shutdown(shutdown, [this] { stop(); });
  ANDYX_TRY(start_thread(handler));
  {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stopping_; });
  }
  const Status closed = shut_down();
  join_threads();
  return failure_ ? std::unexpected(*failure_) : closed;
}

void Worker::stop(std::optional<Error> failure) {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  if (!failure_) failure_ = std::move(failure);
  changed_.notify_all();
  turn_free_.notify_all();
}

// Closing the consumer releases its jobs, so it stays open for as long as a handler runs.
void Worker::await_handlers(net::Instant cancel_at) {
  const auto have_returned = [this] { return serving_ == 0; };
  std::unique_lock lock(mutex_);
  changed_.wait_until(lock, cancel_at, [this] { return serving_ == 0 || failure_; });
  if (have_returned()) return;
  lock.unlock();
  consumer_->buffer().cancel_for_shutdown();
  lock.lock();
  if (changed_.wait_for(lock, kCancelGrace, have_returned)) return;
  const std::uint32_t running = serving_;
  lock.unlock();
  consumer_->post_warning({.code = "shutdown_delayed",
                           .topic = {},
                           .message = "the shutdown is waiting for " +
                                      count_of(running, "cancelled handler") + " to return"});
  lock.lock();
  changed_.wait(lock, have_returned);
}

Status Worker::shut_down() {
  const net::Instant cancel_at =
      net::steady_now() + std::chrono::milliseconds(options_.shutdown_timeout_ms);
  consumer_->buffer().stop_intake();
  await_handlers(cancel_at);
  const std::optional<Error> failure = consumer_->ended();
  flushed_ = consumer_->close(std::max(cancel_at + kCancelGrace, net::steady_now()) + kFinalFlush);
  if (failure) return std::unexpected(*failure);
  // Late acknowledgements and rejected outputs have been reported, and their jobs run again.
  const bool unconfirmed = !flushed_ && (flushed_.error().code == ErrorCode::kTimedOut ||
                                         flushed_.error().code == ErrorCode::kShuttingDown);
  return unconfirmed ? flushed_ : Status{};
}

// A thread adds those that it has started before it ends, so none is missed.
void Worker::join_threads() {
  for (;;) {
    std::unique_lock lock(mutex_);
    std::vector<net::Thread> joining = std::exchange(threads_, {});
    lock.unlock();
    if (joining.empty()) return;
    for (net::Thread& thread : joining) thread.join();
  }
}

// ---- The pool ----

// The caller has counted the thread in `serving_`.
Status Worker::start_thread(const Handler& handler) {
  try {
    net::Thread thread([this, &handler] {
      serve(handler);
      const std::lock_guard lock(mutex_);
      if (--serving_ == 0) changed_.notify_all();
    });
    const std::lock_guard lock(mutex_);
    threads_.push_back(std::move(thread));
    return {};
  } catch (const std::system_error& error) {
    const std::lock_guard lock(mutex_);
    --serving_;
    return fail(ErrorCode::kLimitReached,
                std::string("cannot start a thread for a handler: ") + error.what(),
                "Reduce the concurrency, or raise the system's limit of threads.");
  }
}

void Worker::serve(const Handler& handler) {
  while (await_turn()) {
    const auto received = consumer_->buffer().take(kTakeMs);
    if (!received) return stop(received.error());
    if (received->ranges.empty()) {
      const std::lock_guard lock(mutex_);
      turn_taken_ = false;
      continue;
    }
    auto batch = received->split->message_at(received->run->offset);
    Message message;
    if (!batch || !batch->next(message)) {
      consumer_->buffer().end_run(*received->run, {.kind = AnswerKind::kGiveBack});
      return stop(batch ? batch->status().error() : batch.error());
    }
    received->run->append_time_us = message.append_time_us;
    pass_turn(handler);
    RunningJob job(*client_, *consumer_, *received->run, message);
    handler(job);
  }
}

// Returns false if the worker is stopping.
bool Worker::await_turn() {
  std::unique_lock lock(mutex_);
  ++spare_;
  turn_free_.wait(lock, [this] { return stopping_ || !turn_taken_; });
  --spare_;
  turn_taken_ = true;
  return !stopping_;
}

// Counts the job that this thread has taken, and lets another thread wait for the next one.
void Worker::pass_turn(const Handler& handler) {
  std::unique_lock lock(mutex_);
  if (--jobs_left_ == 0) {
    lock.unlock();
    return stop();
  }
  turn_taken_ = false;
  if (spare_ > 0) return turn_free_.notify_one();
  if (stopping_ || serving_ == options_.concurrency) return;
  ++serving_;
  lock.unlock();
  const Status started = start_thread(handler);
  if (started || warned_of_threads_.exchange(true)) return;
  consumer_->post_warning({.code = "too_many_threads",
                           .topic = {},
                           .message = started.error().message + "; fewer jobs run at a time"});
}

}  // namespace andyx::client
