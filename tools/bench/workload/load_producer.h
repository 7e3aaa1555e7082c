// One producer of any load: builds its messages, and measures how long after they were due they are
// acknowledged. One LoadSender sends, responses arrive on the client's thread, and any thread may
// read the counts.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "protocol/base/first_error.h"
#include "tools/bench/options.h"
#include "tools/bench/workload/due_queue.h"
#include "tools/bench/workload/payloads.h"
#include "tools/bench/workload/recorder.h"

namespace andyx::bench {

class LoadProducer {
 public:
  struct Setup {
    std::string topic;
    std::optional<std::uint32_t> run;  // If it is set, payloads start with a MessageStamp.
    // A tracked producer selects the partition of each message, numbers it and measures its
    // latency. Otherwise, the client selects the partitions and each batch has one latency, which
    // is much cheaper. The remaining members apply only to a tracked producer.
    bool is_tracked = false;
    std::uint32_t topic_index = 0;
    std::uint32_t producer_index = 0;  // within the topic
    KeyDistributor key_distributor = KeyDistributor::kNoKey;
  };

  // Copies the payloads. Their keys must outlive the producer.
  static Result<std::unique_ptr<LoadProducer>> open(std::shared_ptr<client::Client> client,
                                                    const Options& options,
                                                    const Payloads& payloads, Setup setup);

  // Sends the next message. Blocks while the client's buffer is full.
  Status send(std::uint64_t due_ns) { return producer_->send(next_message(due_ns)); }
  // Sends the next message without blocking, so that a callback may call it.
  Status try_send(std::uint64_t due_ns, client::SendCallback callback) {
    return producer_->try_send(next_message(due_ns), std::move(callback));
  }
  // Waits until every message has a response.
  Status flush() { return producer_->flush(); }

  const Setup& setup() const { return setup_; }
  std::uint32_t partitions() const { return producer_->partitions(); }
  std::uint64_t acked() const { return acked_.load(std::memory_order_relaxed); }
  std::uint64_t failed() const { return failed_.load(std::memory_order_relaxed); }
  std::optional<Error> error() const { return error_.get(); }
  // From when it was due to its acknowledgement. With --one-at-a-time, the sender adds the values.
  Recorder& latency() { return latency_; }

  // After flush().
  std::uint64_t last_ack_ns() const { return last_ack_ns_; }
  std::size_t tracked_partitions() const { return tracked_.size(); }
  std::uint64_t acked_in(std::uint32_t partition) const { return tracked_[partition]->acked; }

 private:
  struct TrackedPartition {
    std::uint64_t next_sequence = 0;  // the sending thread
    DueQueue due;
    std::uint64_t acked = 0;  // the client's thread
  };

  LoadProducer(const Payloads& payloads, Setup setup);
  const client::OutMessage& next_message(std::uint64_t due_ns);
  void track_next_message(std::uint64_t due_ns);
  void on_batch(const client::BatchOutcome& outcome);

  Setup setup_;
  bool one_at_a_time_ = false;
  std::span<const std::string> keys_;
  std::vector<std::string> payloads_;  // stamped in place
  std::vector<std::unique_ptr<TrackedPartition>> tracked_;
  client::OutMessage message_;
  std::uint64_t index_ = 0;  // of the next tracked message
  std::uint64_t random_;
  std::int64_t wall_minus_monotonic_us_;
  std::atomic<std::uint64_t> acked_ = 0, failed_ = 0;
  std::uint64_t last_ack_ns_ = 0;
  Recorder latency_;
  FirstError error_;
  // Last, so that they end before what their callbacks use.
  std::shared_ptr<client::Client> client_;
  std::optional<client::Producer> producer_;
};

}  // namespace andyx::bench
