// The callers' side of a producer: routes each message to a partition and fills a batch for each of
// them. Sealed batches wait here until the client's thread takes them. Counts what is not answered,
// and makes callers wait while that is too much. While the server is behind, batches stay open and
// get larger: they would only wait elsewhere. Thread-safe.
#pragma once

#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "andyx/producer.h"
#include "clients/cpp/src/partition_turns.h"
#include "clients/cpp/src/sealed_batch.h"
#include "clients/cpp/src/send_window.h"
#include "protocol/batch/batch_builder.h"
#include "protocol/batch/partitioner.h"
#include "protocol/net/threads.h"

namespace andyx::client {

class BatchAccumulator {
 public:
  // The producer. Called on the threads of callers, with the mutex held: must not call back.
  class Owner {
   public:
    virtual void batches_ready() = 0;   // the first one since take_ready()
    virtual void linger_begins() = 0;   // linger_is_over() is to follow after linger_ms()
    virtual void look_soon() = 0;       // look() is to follow after kLookMs
    virtual bool may_wait() const = 0;  // this thread, for answers

   protected:
    ~Owner() = default;
  };

  BatchAccumulator(const ProducerOptions& options, std::string topic, Owner& owner);

  // ---- Callers ----
  enum class WhenFull { kWait, kRefuse };
  Status add(const OutMessage& message, SendCallback&& callback, WhenFull when_full);
  // Seals the open batches for a caller that waits for its acknowledgement. With the automatic
  // linger, they stay open while other batches are in flight, so that concurrent callers share
  // them.
  void seal_for_waiter();
  // Seals everything and waits until it is answered. The first error since the last flush().
  Status flush();
  std::uint32_t partitions() const;
  ProducerStats stats() const;
  bool closed() const;

  // ---- The client's thread ----
  // Partitions that came into being, whose first batches get `first`.
  void grow(std::size_t partitions, const batch::ProducerStamp& first, std::uint32_t random);
  void set_max_message_bytes(std::uint64_t bytes);  // of the topic; 0: not known
  void set_partitioner(batch::Partitioner partitioner);
  // Returns how long a linger that begins now lasts.
  std::uint32_t linger_ms() const;
  void linger_is_over();
  static constexpr std::uint32_t kLookMs = 10;
  void look();          // whether batches that wait may go meanwhile
  void main_is_away();  // of a partition with unanswered batches
  std::vector<SealedBatch> take_ready();
  // The batches of a partition that are here, and later ones, are stamped from `next` on.
  void restamp(std::uint32_t partition, batch::ProducerStamp next);
  // Nothing is accepted any more. Batches are still to be taken and answered.
  void close(const Error& reason);
  void fail_for_good(const Error& reason);  // the same, and flush() says why
  // Messages were stored or have failed; buffered bytes are counted by batch_answered() only.
  void messages_answered(const BatchOutcome& outcome);
  // A batch that was taken is answered. `in_order`: how many batches of the partition are answered
  // now without a gap and were not before.
  void batch_answered(const BatchOutcome& outcome, std::size_t charged_bytes,
                      std::int64_t sealed_us, std::uint64_t in_order, std::uint64_t resent);

 private:
  // Of one partition.
  struct Slot {
    batch::BatchBuilder builder;
    batch::ProducerStamp stamp;  // of the next batch
    TimeUs first_time_us = 0;
    std::size_t charged_bytes = 0;    // of the batch that is filled
    std::size_t decide_at_bytes = 0;  // until it has so many, it only fills
    std::size_t buffered_bytes = 0;   // of everything that is not answered
    SealedBatch::Callbacks callbacks;
    std::uint64_t sealed = 0, answered = 0;  // batches; answered without a gap
    bool unsealed = false;                   // it is in unsealed_
    bool ripe = false;                       // it is in ripe_
    bool overdue = false;                    // it would have gone; fills until it can be sent
    std::int64_t waits_since_us = 0;         // for an answer, since the last one
  };

  // With the mutex.
  bool add_plain(const OutMessage& message, TimeUs time_us, SendCallback& callback);
  Status add_and_decide(std::unique_lock<std::mutex>& lock, const OutMessage& message,
                        TimeUs time_us, SendCallback& callback, WhenFull when_full);
  void charge(Slot& slot, std::size_t bytes, SendCallback& callback);
  void advance_turn(const Slot& slot, const OutMessage& message);
  Status admit(std::unique_lock<std::mutex>& lock, WhenFull when_full);
  bool is_full() const { return stats_.buffered_bytes >= options_.buffer_bytes; }
  bool is_ahead() const;
  std::size_t full_bytes() const;
  bool can_send(const Slot& slot) const {
    return slot.sealed - slot.answered < options_.max_in_flight_batches;
  }
  Result<std::uint32_t> partition_for(const OutMessage& message);
  std::uint32_t next_in_turn();
  bool is_automatic() const { return options_.linger_ms == kAutomaticLinger; }
  void end_linger();
  void seal(std::uint32_t partition);
  void seal_unsealed();
  void let_go(std::uint32_t partition);
  void look_soon();
  void ripen(std::uint32_t partition);
  void ripen_unsealed();
  void seal_ripe();
  void count(const BatchOutcome& outcome);

  const ProducerOptions& options_;
  const std::string topic_;  // the full path
  Owner& owner_;

  mutable std::mutex mutex_;
  net::Condition changed_;
  std::uint64_t settled_batches_ = 0;
  std::vector<Slot> slots_;              // their number only grows
  std::vector<SealedBatch> ready_;       // not yet taken
  PartitionTurns turns_;                 // of messages without a key
  std::vector<std::uint32_t> unsealed_;  // partitions that may have an open batch
  SendWindow window_;
  std::deque<std::uint32_t> ripe_;  // partitions whose batches go as soon as the window has room
  bool looks_ = false;
  std::size_t open_batches_ = 0, open_bytes_ = 0;
  std::size_t batches_in_flight_ = 0;  // sealed and not answered, of all partitions
  bool lingers_ = false;
  std::optional<Error> closed_;
  std::optional<Error> failed_;       // for good: fenced, or its place cannot be had again
  std::optional<Error> first_error_;  // since the last flush
  ProducerStats stats_;
  std::size_t waiters_ = 0;
  static constexpr std::uint64_t kAnySize = ~std::uint64_t{0};
  std::uint64_t max_message_bytes_ = kAnySize;
  batch::Partitioner partitioner_ = batch::Partitioner::kXxh3;
};

}  // namespace andyx::client
