// Proves that this node is still the main of a partition, for responses that would be wrong if it
// had been replaced. The lease cannot show that, because the controller can elect another main
// before it ends.
//
// The usual proof is a catch-up with the metadata, which writes nothing and is shared by all
// partitions of the loop. If that is slow or fails, the in-sync set commits a record instead.
//
// Thread: its loop, which owns it.
#pragma once

#include <cstddef>
#include <list>
#include <memory>

#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;
class PartitionLog;

class MainProofs {
 public:
  explicit MainProofs(CoreLoop& loop) : loop_(loop) {}

  // Returns false if the partition has no other replica that could be elected.
  static bool is_needed(const PartitionLog& partition);

  // Calls `done` once it is certain that no other main had been elected when this call began, and
  // the partition still serves. Otherwise, it fails with kNotMain or the error of the record, after
  // about 2 seconds at most.
  // `done` is called from within this call only if no proof is needed.
  void prove(PartitionLog& partition, StatusDone done);
  // Does the same, but only by a record, even if there is no other replica.
  void prove_by_record(PartitionLog& partition, StatusDone done);

  // Drops the calls that wait, after all loops have stopped.
  void release() {
    gathering_.reset();
    rounds_.clear();
  }

 private:
  struct Round;
  using RoundPtr = std::shared_ptr<Round>;

  RoundPtr add_round();
  void limit_time(const RoundPtr& round);
  void start(const RoundPtr& round);
  void commit_records(const RoundPtr& round);
  void finish(const RoundPtr& round, std::size_t index, const Status& proof);
  void finish_all(const RoundPtr& round, bool is_proved);

  CoreLoop& loop_;
  RoundPtr gathering_;          // the calls of this turn of the loop
  std::list<RoundPtr> rounds_;  // Each call belongs to an admitted request.
};

}  // namespace andyx::server
