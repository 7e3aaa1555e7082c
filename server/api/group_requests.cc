#include "server/api/group_requests.h"

#include <memory>
#include <string>
#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/follow.h"
#include "server/broker/group/group_coordinator.h"

namespace andyx::server {
namespace {

GroupKey group_key_of(const Admission& admitted) {
  return {std::string(admitted.resource().path), std::string(admitted.resource().name)};
}

// Calls `work(coordinator, key, done)` on the coordinator's loop.
template <typename T, typename Work>
void on_group_coordinator(const Admission& admitted, GroupUse use, Done<T> done, Work work) {
  GroupKey key = group_key_of(admitted);
  const std::uint32_t partition = group_partition(key, kGroupPartitions);
  with_group_coordinator(admitted.loop(), partition, use,
                         [key = std::move(key), done = std::move(done),
                          work = std::move(work)](Result<GroupCoordinator*> found) mutable {
                           if (!found) return done(std::unexpected(std::move(found.error())));
                           work(**found, key, std::move(done));
                         });
}

// Responds with the result of `work(coordinator, key)`.
template <typename T, typename Work>
void ask_group_coordinator(const Admission& admitted, GroupUse use, Done<T> done, Work work) {
  on_group_coordinator<T>(admitted, use, std::move(done),
                          [use, work = std::move(work)](GroupCoordinator& coordinator,
                                                        const GroupKey& key, Done<T> then) mutable {
                            coordinator.respond<T>(use, work(coordinator, key), std::move(then));
                          });
}

Result<NodeId> coordinator_in(const Image& image, std::uint32_t partition) {
  const PartitionRecord* record = image.find_partition(image.group_topic_id, partition);
  if (record != nullptr && record->main != 0) return record->main;
  return fail(ErrorCode::kNotMain, "the group currently has no coordinator",
              "Start the nodes that are offline.");
}

}  // namespace

void find_group_coordinator(Admitted<Action::kGroupDescribe> admitted, Done<NodeId> done) {
  CoreLoop& here = admitted.loop();
  const std::uint32_t partition = group_partition(group_key_of(admitted), kGroupPartitions);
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

void join_group(Admitted<Action::kGroupConsume> admitted, GroupJoinRequest request,
                Done<GroupJoinResult> done) {
  on_group_coordinator<GroupJoinResult>(
      admitted, GroupUse::kWrite, std::move(done),
      [request = std::move(request)](GroupCoordinator& coordinator, const GroupKey& key,
                                     Done<GroupJoinResult> then) mutable {
        coordinator.join(key, std::move(request), std::move(then));
      });
}

void sync_group(Admitted<Action::kGroupConsume> admitted, GroupSyncRequest request,
                Done<GroupSyncResult> done) {
  on_group_coordinator<GroupSyncResult>(
      admitted, GroupUse::kWrite, std::move(done),
      [request = std::move(request)](GroupCoordinator& coordinator, const GroupKey& key,
                                     Done<GroupSyncResult> then) mutable {
        coordinator.sync(key, std::move(request), std::move(then));
      });
}

void send_group_heartbeat(Admitted<Action::kGroupConsume> admitted, MemberIdentity member,
                          std::int32_t generation, Done<GroupError> done) {
  ask_group_coordinator<GroupError>(
      admitted, GroupUse::kRead, std::move(done),
      [member = std::move(member), generation](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().heartbeat(key, member, generation, coordinator.now());
      });
}

void leave_group(Admitted<Action::kGroupConsume> admitted, std::vector<MemberIdentity> members,
                 Done<GroupOutcome> done) {
  ask_group_coordinator<GroupOutcome>(
      admitted, GroupUse::kWrite, std::move(done),
      [members = std::move(members)](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().leave(key, members, coordinator.now());
      });
}

void commit_group_offsets(Admitted<Action::kGroupConsume> admitted, GroupCommitRequest request,
                          Done<GroupOutcome> done) {
  ask_group_coordinator<GroupOutcome>(
      admitted, GroupUse::kWrite, std::move(done),
      [request = std::move(request)](GroupCoordinator& coordinator, const GroupKey& key) mutable {
        return coordinator.table().commit(key, std::move(request), coordinator.now());
      });
}

void fetch_group_offsets(Admitted<Action::kGroupDescribe> admitted,
                         std::optional<std::vector<TopicPartition>> wanted,
                         Done<std::vector<CommittedOffset>> done) {
  ask_group_coordinator<std::vector<CommittedOffset>>(
      admitted, GroupUse::kReadLatest, std::move(done),
      [wanted = std::move(wanted)](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().fetch(key, wanted);
      });
}

void delete_group_offsets(Admitted<Action::kGroupDelete> admitted,
                          std::vector<TopicPartition> partitions, Done<GroupOutcome> done) {
  ask_group_coordinator<GroupOutcome>(
      admitted, GroupUse::kWrite, std::move(done),
      [partitions = std::move(partitions)](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().delete_offsets(key, partitions, coordinator.topic_paths());
      });
}

void describe_group(Admitted<Action::kGroupDescribe> admitted,
                    Done<std::optional<StoredGroup>> done) {
  ask_group_coordinator<std::optional<StoredGroup>>(
      admitted, GroupUse::kRead, std::move(done),
      [](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().describe(key);
      });
}

void delete_group(Admitted<Action::kGroupDelete> admitted, Done<GroupError> done) {
  ask_group_coordinator<GroupError>(admitted, GroupUse::kWrite, std::move(done),
                                    [](GroupCoordinator& coordinator, const GroupKey& key) {
                                      return coordinator.table().delete_group(key);
                                    });
}

}  // namespace andyx::server
