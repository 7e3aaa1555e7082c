// One consumer of any load: receives whole deliveries, checks each message and acknowledges by
// ranges. One thread calls run(). While it is paused, the server sends no more than its credit.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "andyx/client.h"
#include "protocol/base/first_error.h"
#include "tools/bench/workload/payloads.h"
#include "tools/bench/workload/recorder.h"
#include "tools/bench/workload/sequence_check.h"

namespace andyx::bench {

// What the consumers of one subscription know together: every message they got.
class SubscriptionCheck {
 public:
  SubscriptionCheck(std::uint32_t partitions, std::uint32_t producers);

  // The partition's checks, by producer, for as long as the lock is held.
  struct Locked {
    std::unique_lock<std::mutex> lock;
    std::vector<SequenceCheck>& producers;
  };
  Locked partition(std::uint32_t index);
  std::uint32_t partitions() const { return static_cast<std::uint32_t>(partitions_.size()); }

 private:
  struct Partition {
    std::mutex mutex;
    std::vector<SequenceCheck> producers;
  };
  std::vector<std::unique_ptr<Partition>> partitions_;
};

// What the consumers of a run share. Any thread.
struct ConsumeGoal {
  std::atomic<std::uint64_t> wanted = ~std::uint64_t{0};  // may be lowered while they run
  std::atomic<std::uint64_t> consumed = 0;
  std::atomic<std::uint64_t> foreign = 0;  // from other senders; not counted as consumed
  std::atomic<bool> paused = false;
  std::atomic<bool> stop = false;  // the time is over, or a consumer has failed

  bool reached() const {
    return stop.load(std::memory_order_relaxed) ||
           consumed.load(std::memory_order_relaxed) >= wanted.load(std::memory_order_relaxed);
  }
};

class LoadConsumer {
 public:
  struct Setup {
    // If it is set, the MessageStamp gives the latency, and messages of other runs are foreign.
    std::optional<std::uint32_t> run;
    bool measures_message_time = false;  // Without `run`, the message's time gives the latency.
    SubscriptionCheck* check = nullptr;  // needs `run`; null: sequences are not checked
    std::uint32_t poll_ms = 50;          // how soon a pause and the end are noticed
    // The consumer fails if no consumer of the run receives anything for this long.
    std::optional<std::uint32_t> idle_timeout_ms;
  };

  // `goal` and the check must outlive the consumer.
  static Result<std::unique_ptr<LoadConsumer>> open(std::shared_ptr<client::Client> client,
                                                    client::ConsumerOptions options,
                                                    ConsumeGoal& goal, const Setup& setup);

  // Consumes until the goal is reached, and waits until every ack is confirmed. Call it once.
  void run();

  // From when a message was due to its receipt.
  Recorder& latency() { return latency_; }
  std::optional<Error> error() const { return error_.get(); }

  // After run().
  std::uint64_t bytes() const { return bytes_; }  // of payloads
  std::uint64_t last_confirmed_ns() const { return last_confirmed_ns_; }

 private:
  LoadConsumer(std::shared_ptr<client::Client> client, client::Consumer consumer, ConsumeGoal& goal,
               const Setup& setup);
  Status consume();
  Status take(client::MessageBatch& batch);

  std::shared_ptr<client::Client> client_;
  client::Consumer consumer_;
  ConsumeGoal& goal_;
  Setup setup_;
  std::int64_t wall_minus_monotonic_us_;
  std::uint64_t bytes_ = 0;
  std::uint64_t last_confirmed_ns_ = 0;
  Recorder latency_;
  FirstError error_;
};

}  // namespace andyx::bench
