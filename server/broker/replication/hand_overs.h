// Finishes the batches that were in flight when this node stopped being a partition's main.
//
// The new main usually has these batches. If they failed as "maybe stored", a producer without
// idempotence would store them again. This node therefore asks the new main how much of the old log
// it has committed, acknowledges the batches in that part, and fails only the others.
//
// Thread: the loop's. Owned by the loop, because a move can remove the partition from this node.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"

namespace andyx::server {

class CoreLoop;
class ReplicatedLogs;

// Returns the offset at which the messages of `epoch` end in the committed log, or 0 if it has
// none. Fails with kNotMain until this node is the main in a later epoch and has committed the log
// that it was elected with. Call it on the partition's loop.
Result<Offset> committed_end_of_epoch(ReplicatedLogs& logs, PartitionId partition, MainEpoch epoch);

class HandOvers {
 public:
  // The log of a main that has stepped down.
  struct Log {
    TopicId topic = 0;
    std::uint32_t partition = 0;
    MainEpoch last_epoch = 0;  // of its last message

    auto operator<=>(const Log&) const = default;
  };
  // `committed` is false if the batch was discarded or its outcome is unknown.
  using Finished = std::move_only_function<void(bool committed)>;

  HandOvers(CoreLoop& loop, ReplicatedLogs& logs) : loop_(loop), logs_(logs) {}

  // Calls `finished` for the batch that ends at `end`, within about ten seconds and never from
  // within this call.
  void add(const Log& log, Offset end, Finished finished);
  // Calls `release` when the new main has committed the log up to `end`, or after about ten
  // seconds.
  void keep_until_taken_over(const Log& log, Offset end, std::function<void()> release);
  bool idle() const { return waiting_.empty(); }
  // Drops the callbacks. Call it after the loop has stopped.
  void release() { waiting_.clear(); }

 private:
  struct Batch {
    Offset end = 0;
    Finished finished;
  };
  struct Waiting {
    std::uint64_t since_ms = 0;
    std::vector<Batch> batches;
  };

  void ask_later(const Log& log);
  void ask(const Log& log);
  void received(const Log& log, const Result<Offset>& committed_end);
  bool can_commit(const Log& log) const;

  CoreLoop& loop_;
  ReplicatedLogs& logs_;
  // Each entry has one timer or request. The memory for writes bounds the batches.
  std::map<Log, Waiting> waiting_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

}  // namespace andyx::server
