#include "server/broker/group/group_coordinators.h"

#include <utility>

#include "server/broker/calls/follow.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/log/partition_log.h"

namespace andyx::server {
namespace {

Result<NodeId> coordinator_in(const Image& image, std::uint32_t partition) {
  const PartitionRecord* record = image.find_partition(image.group_topic_id, partition);
  if (record != nullptr && record->main != 0) return record->main;
  return fail(ErrorCode::kNotMain, "there is currently no coordinator for this id",
              "Start the nodes that are offline.");
}

}  // namespace

std::shared_ptr<GroupCoordinator> GroupCoordinators::of(PartitionLog& partition) {
  std::shared_ptr<GroupCoordinator>& coordinator = coordinators_[partition.index()];
  if (!coordinator || coordinator->is_replaceable())
    coordinator = std::make_shared<GroupCoordinator>(partition);
  return coordinator;
}

void GroupCoordinators::short_tick() {
  for (const auto& entry : coordinators_) {
    // The copy keeps the coordinator alive, whatever its callbacks do.
    if (const auto coordinator = entry) coordinator->tick();
  }
}

void GroupCoordinators::main_lost(std::uint32_t partition, const Error& reason) {
  if (const auto coordinator = std::exchange(coordinators_[partition], nullptr))
    coordinator->close(reason);
}

OpenTransactions GroupCoordinators::open_transactions() const {
  OpenTransactions all;
  for (const auto& coordinator : coordinators_) {
    if (coordinator) all.add(coordinator->open_transactions());
  }
  return all;
}

void locate_coordinator(CoreLoop& here, std::uint32_t partition, Done<NodeId> done) {
  if (here.image().group_topic_id != 0) return done(coordinator_in(here.image(), partition));
  propose(here,
          TopicProposal{.name = group_topic_name(),
                        .partitions = kGroupPartitions,
                        .if_exists = IfExists::kAnswer},
          [&here, partition, done = std::move(done)](Status created) mutable {
            here.run_or_post(
                [&here, partition, created = std::move(created), done = std::move(done)]() mutable {
                  if (!created) return done(std::unexpected(std::move(created.error())));
                  done(coordinator_in(here.image(), partition));
                });
          });
}

}  // namespace andyx::server
