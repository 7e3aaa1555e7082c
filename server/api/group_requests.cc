#include "server/api/group_requests.h"

#include <memory>
#include <string>
#include <utility>

#include "server/api/share_groups.h"
#include "server/broker/assembly/coordinator_routing.h"
#include "server/broker/calls/follow.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/group/group_coordinators.h"
#include "server/broker/group/image_catalog.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

GroupKey group_key_of(const Admission& admitted) {
  return {std::string(admitted.resource().path), std::string(admitted.resource().name)};
}

// Only requests that can create groups or members wait for the request quota. If the commits of a
// member waited, its heartbeats would queue behind them, and it would lose its partitions. Its
// fetches are throttled instead.
enum class GroupQuota : std::uint8_t { kExempt, kCounts, kWaits };

// Calls `work(coordinator, key, done)` on the coordinator's loop.
template <typename T, typename Work>
void on_group_coordinator(const Admission& admitted, GroupUse use, Done<T> done, Work work,
                          GroupQuota quota = GroupQuota::kExempt) {
  GroupKey key = group_key_of(admitted);
  const std::uint32_t partition = group_partition(key, kGroupPartitions);
  auto run = [key = std::move(key), image = admitted.loop().image_pointer(), done = std::move(done),
              work = std::move(work)](Result<GroupCoordinator*> found) mutable {
    if (!found) return done(std::unexpected(std::move(found.error())));
    GroupTable& table = (*found)->table();
    if (table.catalog() == nullptr || table.catalog()->position() < image->position)
      table.set_catalog(std::make_shared<const ImageCatalog>(std::move(image)));
    work(**found, key, std::move(done));
  };
  auto start = [&loop = admitted.loop(), partition, use, run = std::move(run)]() mutable {
    with_group_coordinator(loop, partition, use, std::move(run));
  };
  if (quota == GroupQuota::kExempt) return start();
  admitted.session().usage().take_group_request(admitted.resource().path,
                                                quota == GroupQuota::kWaits, std::move(start));
}

// Responds with the result of `work(coordinator, key)`.
template <typename T, typename Work>
void ask_group_coordinator(const Admission& admitted, GroupUse use, Done<T> done, Work work,
                           GroupQuota quota = GroupQuota::kExempt) {
  on_group_coordinator<T>(
      admitted, use, std::move(done),
      [use, work = std::move(work)](GroupCoordinator& coordinator, const GroupKey& key,
                                    Done<T> then) mutable {
        coordinator.respond<T>(use, work(coordinator, key), std::move(then));
      },
      quota);
}

}  // namespace

void find_group_coordinator(Admitted<Action::kGroupDescribe> admitted, Done<NodeId> done) {
  locate_coordinator(admitted.loop(), group_partition(group_key_of(admitted), kGroupPartitions),
                     std::move(done));
}

void join_group(Admitted<Action::kGroupConsume> admitted, GroupJoinRequest request,
                Done<GroupJoinResult> done) {
  const GroupQuota quota =
      request.member.member_id.empty() ? GroupQuota::kWaits : GroupQuota::kCounts;
  on_group_coordinator<GroupJoinResult>(
      admitted, GroupUse::kWrite, std::move(done),
      [request = std::move(request)](GroupCoordinator& coordinator, const GroupKey& key,
                                     Done<GroupJoinResult> then) mutable {
        coordinator.join(key, std::move(request), std::move(then));
      },
      quota);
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

void send_member_heartbeat(Admitted<Action::kGroupConsume> admitted, MemberHeartbeat request,
                           Done<HeartbeatResult> done) {
  const GroupQuota quota = request.epoch == 0 ? GroupQuota::kWaits : GroupQuota::kExempt;
  ask_group_coordinator<HeartbeatResult>(
      admitted, GroupUse::kWrite, std::move(done),
      [request = std::move(request)](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().heartbeat(key, request, coordinator.now());
      },
      quota);
}

void commit_group_offsets(Admitted<Action::kGroupConsume> admitted, GroupCommitRequest request,
                          Done<GroupOutcome> done) {
  // A transaction has already waited, like every request of a producer.
  const GroupQuota quota = request.generation < 0 && request.transaction.number == 0
                               ? GroupQuota::kWaits
                               : GroupQuota::kCounts;
  ask_group_coordinator<GroupOutcome>(
      admitted, GroupUse::kWrite, std::move(done),
      [request = std::move(request)](GroupCoordinator& coordinator, const GroupKey& key) mutable {
        return coordinator.table().commit(key, std::move(request), coordinator.now());
      },
      quota);
}

void fetch_group_offsets(Admitted<Action::kGroupDescribe> admitted,
                         std::optional<std::vector<TopicPartition>> wanted, bool require_stable,
                         Done<std::vector<CommittedOffset>> done) {
  ask_group_coordinator<std::vector<CommittedOffset>>(
      admitted, GroupUse::kReadLatest, std::move(done),
      [wanted = std::move(wanted), require_stable](GroupCoordinator& coordinator,
                                                   const GroupKey& key) {
        return coordinator.table().fetch(key, wanted, require_stable);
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
      admitted, GroupUse::kDescribe, std::move(done),
      [](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().describe(key);
      });
}

void describe_modern_group(Admitted<Action::kGroupDescribe> admitted, GroupType type,
                           Done<std::optional<DescribedModernGroup>> done) {
  ask_group_coordinator<std::optional<DescribedModernGroup>>(
      admitted, GroupUse::kDescribe, std::move(done),
      [type](GroupCoordinator& coordinator, const GroupKey& key) {
        return coordinator.table().describe_modern(key, type);
      });
}

// Subscriptions can outlive their group if the second step fails, so a repeated request deletes
// them although the group is unknown.
void delete_group(Admitted<Action::kGroupDelete> admitted, Done<GroupError> done) {
  auto then = [&here = admitted.loop(), key = group_key_of(admitted),
               done = std::move(done)](Result<GroupError> deleted) mutable {
    if (!deleted || *deleted == GroupError::kNotEmpty) return done(std::move(deleted));
    delete_share_subscriptions(
        here, key.name_space, key.id,
        [error = *deleted, done = std::move(done)](const Result<bool>& had_any) mutable {
          if (!had_any) return done(std::unexpected(had_any.error()));
          done(*had_any ? GroupError::kNone : error);
        });
  };
  ask_group_coordinator<GroupError>(admitted, GroupUse::kWrite, std::move(then),
                                    [](GroupCoordinator& coordinator, const GroupKey& key) {
                                      return coordinator.table().delete_group(key);
                                    });
}

void check_share_group_empty(const Admission& admitted, bool create, Done<GroupError> done) {
  ask_group_coordinator<GroupError>(admitted, GroupUse::kReadLatest, std::move(done),
                                    [create](GroupCoordinator& coordinator, const GroupKey& key) {
                                      return coordinator.table().check_empty_share_group(
                                          key, create, coordinator.now());
                                    });
}

void configure_group(Admitted<Action::kGroupConfigSet> admitted,
                     std::vector<std::pair<std::string, std::string>> values, StatusDone done) {
  GroupKey key = group_key_of(admitted);
  auto after = group_config_values(admitted.image().group_configs, key);
  for (const auto& [name, value] : values) after[name] = value;
  const auto keys = group_setting_keys();
  std::erase_if(after, [&keys](const auto& each) {
    return each.second.empty() && std::ranges::count(keys, each.first, &GroupSettingKey::name) > 0;
  });
  Status valid = check_namespace(key.name_space);
  if (valid) valid = check_group_settings(after);
  if (!valid) return done(valid);
  propose(admitted.loop(),
          ConfigureGroupCommand{std::move(key.name_space), std::move(key.id), std::move(values)},
          std::move(done));
}

}  // namespace andyx::server
