// The group coordinators of one loop: one for each partition of the group topic whose main is on
// it.
//
// Thread: its loop. Owned by BrokerLoop.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "protocol/base/error.h"
#include "server/core/metadata/image.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;
class GroupCoordinator;
class PartitionLog;
struct OpenTransactions;
enum class GroupUse : std::uint8_t;

class GroupCoordinators {
 public:
  // Returns the coordinator of a partition of the group topic whose main is on this loop.
  std::shared_ptr<GroupCoordinator> of(PartitionLog& partition);

  void short_tick();
  void main_lost(std::uint32_t partition, const Error& reason);
  // Returns the open transactions of all coordinators on this loop.
  OpenTransactions open_transactions() const;
  // Drops the coordinators without responding, after the loop has stopped.
  void release() { coordinators_ = {}; }

 private:
  std::array<std::shared_ptr<GroupCoordinator>, kGroupPartitions> coordinators_;
};

// Returns the main of a partition of the group topic, and creates that topic on first use. `done`
// is called on `here`.
void locate_coordinator(CoreLoop& here, std::uint32_t partition, Done<NodeId> done);

}  // namespace andyx::server
