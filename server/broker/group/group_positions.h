// How far the Kafka groups have read each topic. Lists, metrics and soft retention share one copy,
// which is updated on demand with the changes since its last update. An update fails if a
// coordinator is unavailable.
//
// Thread: any core loop (`here`). One object serves the node.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "server/base/memory_budget.h"
#include "server/broker/group/group_index.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

using KnownGroups = std::shared_ptr<const GroupsByTopic>;

class GroupPositions {
 public:
  // These call `done` on `here`, possibly immediately. The first result includes every commit that
  // was confirmed before the call, and the second is at most a second old.
  void latest(CoreLoop& here, Done<KnownGroups> done);
  void recent(CoreLoop& here, Done<KnownGroups> done);
  // Returns a result that is a few seconds old at most, or null while there is none. Never waits,
  // but starts a query for later calls.
  KnownGroups if_known(CoreLoop& here);

 private:
  struct Waiter {
    CoreLoop* loop;
    Done<KnownGroups> done;
  };
  struct Update {
    std::vector<Waiter> waiters, later;  // `later` needs an update that has not started yet
  };

  KnownGroups not_older_than(CoreLoop& here, std::uint64_t max_age_ms);
  void await(CoreLoop& here, bool needs_latest, Done<KnownGroups> done);
  void start(CoreLoop& here, const std::shared_ptr<Update>& update);
  void finish(CoreLoop& here, const std::shared_ptr<Update>& update,
              const Result<KnownGroups>& groups);

  std::mutex mutex_;
  KnownGroups known_;
  std::weak_ptr<Update> update_;  // owned by the query in flight
  // Only that query uses these.
  GroupIndex index_;
  std::array<GroupCursor, kGroupPartitions> cursors_{};
  MemoryCharge memory_;
};

}  // namespace andyx::server
