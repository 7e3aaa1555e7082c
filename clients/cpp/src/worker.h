// Runs a handler for the jobs of a queue on a pool of threads, and shuts down in order. The
// consumer behind it extends the jobs and cancels their handlers. Client::work() and andyx-cli use
// it. One thread calls open() and run().
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/client.h"
#include "protocol/net/threads.h"

namespace andyx::client {

struct JobRun;

// A job while its handler runs. The handler must respond to it once, on its own thread.
class RunningJob {
 public:
  RunningJob(ClientImpl& client, ConsumerImpl& consumer, const JobRun& run, const Message& message)
      : client_(client), consumer_(consumer), run_(run), message_(message) {}

  const Message& message() const { return message_; }
  std::stop_token cancelled() const;

  // Acknowledges the job. If the outputs cannot be encoded, it fails without having responded.
  Status acknowledge(std::span<const Output> outputs = {});
  // Behaves like Consumer::acknowledge_and_wait(). `dropped` is set if the outputs were not
  // written.
  Status acknowledge_and_wait(std::span<const Output> outputs, bool& queued, bool& dropped);
  // These two return false if the job has not failed, because the handler was stopped by a
  // shutdown or because the job is no longer needed.
  bool retry(std::string_view error, std::uint32_t delay_ms);
  bool reject(std::string_view reason);
  void give_back();

  void warn(std::string code, const std::string& what);  // adds the job's position

 private:
  ClientImpl& client_;
  ConsumerImpl& consumer_;
  const JobRun& run_;
  const Message& message_;
};

class Worker {
 public:
  using Handler = std::function<void(RunningJob&)>;  // must not throw

  // Returns the options of the consumer that Client::work() uses.
  static ConsumerOptions consumer_options(const WorkOptions& options);
  // Attaches a consumer with `attaching` in a single attempt. Fails with kShuttingDown if
  // `shutdown` is requested first.
  static Result<std::unique_ptr<Worker>> open(const std::shared_ptr<ClientImpl>& client,
                                              const WorkOptions& options, ConsumerOptions attaching,
                                              const std::stop_token& shutdown);
  ~Worker();

  // Works until `shutdown` is requested or `max_jobs` have started, and then shuts down. Returns
  // when all handlers have returned. Call it once.
  Status run(const std::stop_token& shutdown, const Handler& handler,
             std::uint64_t max_jobs = std::numeric_limits<std::uint64_t>::max());
  // Returns what Consumer::close() reported at the end of run(), including late acknowledgements.
  const Status& flushed() const { return flushed_; }
  ConsumerStats stats() const;  // any thread

 private:
  Worker(std::shared_ptr<ClientImpl> client, WorkOptions options)
      : client_(std::move(client)), options_(std::move(options)) {}

  void serve(const Handler& handler);
  bool await_turn();
  void pass_turn(const Handler& handler);
  Status start_thread(const Handler& handler);
  void stop(std::optional<Error> failure = {});
  void await_handlers(net::Instant cancel_at);
  Status shut_down();
  void join_threads();

  const std::shared_ptr<ClientImpl> client_;
  const WorkOptions options_;
  std::shared_ptr<ConsumerImpl> consumer_;
  Status flushed_;

  std::mutex mutex_;
  net::Condition changed_;    // for the caller of run()
  net::Condition turn_free_;  // for the threads that have no job
  // Threads are started when they are needed, up to the concurrency. They take turns to wait for a
  // job, so that a delivery wakes only one of them.
  std::vector<net::Thread> threads_;
  std::uint32_t serving_ = 0;  // threads that have not ended
  std::uint32_t spare_ = 0;    // threads that wait for their turn
  bool turn_taken_ = false;
  std::uint64_t jobs_left_ = 0;
  bool stopping_ = false;
  std::atomic<bool> warned_of_threads_{false};
  std::optional<Error> failure_;
};

}  // namespace andyx::client
