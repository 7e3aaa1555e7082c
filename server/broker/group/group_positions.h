// How far the Kafka groups have read each topic. Lists, metrics and soft retention share one copy,
// which is updated on demand with the changes since its last update. An update lacks the
// coordinators that are unavailable, so only latest() and if_known() can justify a deletion.
//
// Thread: any core loop (`here`). One object serves the node.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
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
  using GroupsDone = std::move_only_function<void(KnownGroups)>;

  // These three call `done` on `here`, possibly immediately. This result includes every commit that
  // was confirmed before the call, so it is an error if a coordinator is missing.
  void latest(CoreLoop& here, Done<KnownGroups> done);
  // Returns a result that is at most a second old, or else one with `missing` coordinators whose
  // query ended within that time.
  void recent(CoreLoop& here, GroupsDone done);
  // Does the same for a caller that another node is waiting for, and therefore counts a coordinator
  // as missing after half of limits::kNodeGatherMs.
  void promptly(CoreLoop& here, GroupsDone done);
  // Returns a complete result that is a few seconds old at most, or null while there is none. Never
  // waits, but starts a query for later calls.
  KnownGroups if_known(CoreLoop& here);

 private:
  enum class Wait : std::uint8_t { kLatest, kRecent, kPromptly };
  struct Waiter {
    CoreLoop* loop;
    GroupsDone done;
    Wait wait;
  };
  struct Update {
    std::vector<Waiter> waiters, later;  // `later` needs an update that has not started yet
    KnownGroups interim;                 // for promptly(), once the update has taken too long
  };

  KnownGroups not_older_than(CoreLoop& here, std::uint64_t max_age_ms);
  void await(CoreLoop& here, Wait wait, GroupsDone done);
  void start(CoreLoop& here, const std::shared_ptr<Update>& update);
  KnownGroups publish(CoreLoop& here, std::uint64_t queried_ns, CoordinatorSet missing);
  void report_interim(Update& update, const KnownGroups& groups);
  void finish(CoreLoop& here, const std::shared_ptr<Update>& update, const KnownGroups& groups);

  std::mutex mutex_;
  KnownGroups known_;    // the last complete result
  KnownGroups partial_;  // the last result, if it is incomplete
  std::uint64_t finished_ns_ = 0;
  std::weak_ptr<Update> update_;  // owned by the query in flight
  // Only that query uses these.
  GroupIndex index_;
  std::array<GroupCursor, kGroupPartitions> cursors_{};
  MemoryCharge memory_;
};

}  // namespace andyx::server
