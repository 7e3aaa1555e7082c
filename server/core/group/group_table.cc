#include "server/core/group/group_table.h"

#include <algorithm>

#include "protocol/base/injected_fault.h"
#include "server/core/group/consumer_protocol.h"

namespace andyx::server {
namespace {

constexpr std::size_t kGroupBytes = 640;  // of a group without members and offsets
constexpr std::size_t kOffsetChangeBytes = limits::kMiB;
constexpr std::size_t kGroupPageBytes = limits::kMiB;
// The view of one group shows this much of its assignments.
constexpr std::size_t kShownAssignmentBytes = limits::kMiB;
// A group without members and offsets remains visible for this long.
constexpr TimeUs kKeepEmptyGroupUs = TimeUs{600} * 1'000'000;

// Appends changes that each fit into a record.
void add_offset_changes(std::vector<GroupChange>& changes, GroupChange::Kind kind,
                        const GroupKey& key, std::vector<CommittedOffset> offsets) {
  std::size_t bytes = kOffsetChangeBytes;
  for (CommittedOffset& offset : offsets) {
    if (bytes >= kOffsetChangeBytes) {
      changes.push_back({.kind = kind, .key = key});
      bytes = 0;
    }
    bytes += stored_bytes(offset);
    changes.back().offsets.push_back(std::move(offset));
  }
}

GroupChange members_change(const GroupKey& key, const ClassicGroup& members) {
  GroupChange change{.kind = GroupChange::Kind::kClassicGroup, .key = key};
  change.classic.push_back(members.stored());
  return change;
}

// Returns the paths of the topics that the members subscribe to, or nothing if they are unknown.
std::optional<std::set<std::string>> subscribed_paths(const GroupKey& key,
                                                      const ClassicGroup& members) {
  const auto names = members.subscriptions();
  if (!names) return std::nullopt;
  std::set<std::string> paths;
  for (const std::string& name : *names) paths.insert(topic_path_in(key.name_space, name));
  return paths;
}

bool is_assigned(const GroupKey& key, const ClassicGroup& members, const std::string& path) {
  bool found = false;
  if (members.protocol_type() != kConsumerProtocolType) return false;
  members.for_each_member([&](const StoredMember& member) {
    found = found ||
            std::ranges::any_of(assigned_topics(member.assignment), [&](const AssignedTopic& each) {
              return topic_path_in(key.name_space, each.topic) == path;
            });
  });
  return found;
}

// Adds the members to `view`, and returns about how many bytes they take.
std::size_t show_members(const ClassicGroup& members, GroupView& view) {
  std::size_t member_bytes = 0, assignment_bytes = 0;
  members.for_each_member([&](const StoredMember& member) {
    view.members.push_back(
        {member.member_id, member.instance_id, member.client_id, member.client_host, {}});
    member_bytes += stored_bytes(member);
    if (members.protocol_type() != kConsumerProtocolType) return;
    for (AssignedTopic& topic : assigned_topics(member.assignment)) {
      const std::size_t bytes = 32 + topic.topic.size() + 4 * topic.partitions.size();
      if (assignment_bytes + bytes > kShownAssignmentBytes) return;
      assignment_bytes += bytes;
      view.members.back().assigned.push_back(std::move(topic));
    }
  });
  return member_bytes + assignment_bytes;
}

// Returns the offsets on topics that still exist, without their metadata.
std::vector<CommittedOffset> show_offsets(const OffsetStore& store, TopicId only,
                                          const TopicPaths& paths) {
  std::vector<CommittedOffset> shown;
  TopicId topic = 0;
  bool exists = false;
  for (const CommittedOffset* offset : store.list(only)) {
    if (std::exchange(topic, offset->of.topic) != offset->of.topic)
      exists = paths(topic).has_value();
    if (exists)
      shown.push_back({offset->of, offset->offset, offset->leader_epoch, {}, offset->committed_us});
  }
  return shown;
}

}  // namespace

GroupError check_group_id(const std::string& id) {
  return id.empty() || id.size() > limits::kMaxGroupIdBytes ? GroupError::kInvalidGroupId
                                                            : GroupError::kNone;
}

// ---- Bookkeeping ----

std::size_t GroupTable::room_bytes() const {
  return options_.max_bytes - std::min(options_.max_bytes, bytes_);
}

ClassicGroup::Context GroupTable::context(GroupTime now) {
  return {now, options_.initial_delay_ms, room_bytes(), results_};
}

GroupTable::Groups::iterator GroupTable::find_or_add(const GroupKey& key) {
  const auto [group, added] = groups_.try_emplace(key);
  if (added) recount(group);
  return group;
}

void GroupTable::erase(Groups::iterator group) {
  bytes_ -= group->second.counted_bytes;
  changed_groups_.erase(group->first);
  groups_.erase(group);
}

void GroupTable::recount(Groups::iterator group) {
  auto& [key, state] = *group;
  const std::size_t bytes = kGroupBytes + key.name_space.size() + key.id.size() +
                            state.members.protocol_type().size() + state.members.bytes() +
                            state.offsets.bytes();
  bytes_ = bytes_ - std::exchange(state.counted_bytes, bytes) + bytes;
}

void GroupTable::members_changed(Groups::iterator group) {
  ClassicGroup& members = group->second.members;
  recount(group);
  if (members.take_changed()) changed_groups_.insert(group->first);
  next_deadline_ms_ = std::min(next_deadline_ms_, members.next_deadline_ms());
}

// ---- The log ----

void GroupTable::restore(GroupChange change) {
  const auto group = find_or_add(change.key);
  switch (change.kind) {
    case GroupChange::Kind::kOffsetsCommitted:
      for (const CommittedOffset& offset : change.offsets) group->second.offsets.put(offset);
      break;
    case GroupChange::Kind::kOffsetsDeleted:
      for (const CommittedOffset& offset : change.offsets) group->second.offsets.erase(offset.of);
      break;
    case GroupChange::Kind::kClassicGroup:
      group->second.members = ClassicGroup(std::move(change.classic.front()));
      break;
    case GroupChange::Kind::kGroupDeleted:
      return erase(group);
  }
  recount(group);
}

// The members come last, because a group may have been deleted and created again.
std::vector<GroupChange> GroupTable::take_changes() {
  std::vector<GroupChange> changes = std::exchange(changes_, {});
  for (const GroupKey& key : std::exchange(changed_groups_, {}))
    changes.push_back(members_change(key, groups_.at(key).members));
  return changes;
}

std::vector<GroupChange> GroupTable::snapshot() const {
  std::vector<GroupChange> changes;
  for (const auto& [key, group] : groups_) {
    changes.push_back(members_change(key, group.members));
    if (injected(InjectedFault::kGroupSnapshotLacksOffsets)) continue;
    add_offset_changes(changes, GroupChange::Kind::kOffsetsCommitted, key,
                       fetch(key, std::nullopt));
  }
  return changes;
}

// ---- Members ----

void GroupTable::join(const GroupKey& key, GroupTicket ticket, GroupJoinRequest request,
                      GroupTime now) {
  if (const GroupError error = check_group_id(key.id); error != GroupError::kNone) {
    results_.joins.emplace_back(ticket, GroupJoinResult{.error = error});
    return;
  }
  const bool existed = groups_.contains(key);
  const auto group = find_or_add(key);
  group->second.members.join(ticket, std::move(request), context(now));
  members_changed(group);
  if (!existed && group->second.members.unused()) erase(group);
}

void GroupTable::sync(const GroupKey& key, GroupTicket ticket, GroupSyncRequest request,
                      GroupTime now) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) {
    results_.syncs.emplace_back(ticket, GroupSyncResult{.error = GroupError::kUnknownMember});
    return;
  }
  group->second.members.sync(ticket, std::move(request), context(now));
  members_changed(group);
}

GroupError GroupTable::heartbeat(const GroupKey& key, const MemberIdentity& member,
                                 std::int32_t generation, GroupTime now) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) return GroupError::kUnknownMember;
  return group->second.members.heartbeat(member, generation, now);
}

GroupOutcome GroupTable::leave(const GroupKey& key, std::span<const MemberIdentity> members,
                               GroupTime now) {
  GroupOutcome outcome{.items = std::vector(members.size(), GroupError::kUnknownMember)};
  const auto group = groups_.find(key);
  if (group == groups_.end()) return outcome;
  for (std::size_t i = 0; i < members.size(); ++i)
    outcome.items[i] = group->second.members.leave(members[i], context(now));
  members_changed(group);
  return outcome;
}

// ---- Offsets ----

GroupOutcome GroupTable::commit(const GroupKey& key, GroupCommitRequest request, GroupTime now) {
  // Like Kafka, this accepts an empty group id, which old clients without a group use.
  if (key.id.size() > limits::kMaxGroupIdBytes) return {.error = GroupError::kInvalidGroupId};
  const bool existed = groups_.contains(key);
  if (!existed && request.generation >= 0) return {.error = GroupError::kIllegalGeneration};
  const auto group = find_or_add(key);
  auto& [members, offsets, counted_bytes] = group->second;
  GroupOutcome outcome{.error = members.check_commit(request.member, request.generation, now)};
  if (outcome.error != GroupError::kNone) return outcome;

  std::vector<CommittedOffset> accepted;
  for (CommittedOffset& offset : request.offsets) {
    outcome.items.push_back(offsets.check(offset, room_bytes()));
    if (outcome.items.back() != GroupError::kNone) continue;
    offset.committed_us = now.wall_us;
    offsets.put(offset);
    recount(group);
    accepted.push_back(std::move(offset));
  }
  if (!existed && accepted.empty()) erase(group);
  add_offset_changes(changes_, GroupChange::Kind::kOffsetsCommitted, key, std::move(accepted));
  return outcome;
}

std::vector<CommittedOffset> GroupTable::fetch(
    const GroupKey& key, const std::optional<std::vector<TopicPartition>>& wanted) const {
  std::vector<CommittedOffset> found;
  const auto group = groups_.find(key);
  if (group == groups_.end()) return found;
  const OffsetStore& offsets = group->second.offsets;
  if (!wanted) {
    for (const CommittedOffset* offset : offsets.list()) found.push_back(*offset);
    return found;
  }
  for (const TopicPartition partition : std::set(wanted->begin(), wanted->end())) {
    if (const CommittedOffset* offset = offsets.find(partition)) found.push_back(*offset);
  }
  return found;
}

GroupOutcome GroupTable::delete_offsets(const GroupKey& key,
                                        std::span<const TopicPartition> partitions,
                                        const TopicPaths& paths) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) return {.error = GroupError::kUnknownGroup};
  const auto subscribed = subscribed_paths(key, group->second.members);
  if (!subscribed) return {.error = GroupError::kNotEmpty};

  GroupOutcome outcome;
  std::vector<CommittedOffset> deleted;
  for (const TopicPartition partition : partitions) {
    const auto path = paths(partition.topic);
    const bool in_use = path && subscribed->contains(*path);
    outcome.items.push_back(in_use ? GroupError::kSubscribedToTopic : GroupError::kNone);
    if (!in_use && group->second.offsets.erase(partition)) deleted.push_back({.of = partition});
  }
  recount(group);
  add_offset_changes(changes_, GroupChange::Kind::kOffsetsDeleted, key, std::move(deleted));
  return outcome;
}

// ---- Administration ----

GroupError GroupTable::delete_group(const GroupKey& key) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) return GroupError::kUnknownGroup;
  if (group->second.members.state() != GroupState::kEmpty) return GroupError::kNotEmpty;
  changes_.push_back({.kind = GroupChange::Kind::kGroupDeleted, .key = key});
  erase(group);
  return GroupError::kNone;
}

std::optional<StoredGroup> GroupTable::describe(const GroupKey& key) const {
  const auto group = groups_.find(key);
  if (group == groups_.end()) return std::nullopt;
  StoredGroup described = group->second.members.stored();
  described.members.clear();
  group->second.members.for_each_member(
      [&](const StoredMember& member) { described.members.push_back(member); });
  return described;
}

GroupPage GroupTable::list(const GroupQuery& query, const GroupKey& after,
                           const TopicPaths& paths) const {
  GroupPage page;
  const std::string topic_path = query.topic == 0 ? "" : paths(query.topic).value_or("");
  std::size_t bytes = 0;
  for (auto at = groups_.upper_bound(after); at != groups_.end(); ++at) {
    const auto& [key, group] = *at;
    if (!query.name_space.empty() && key.name_space != query.name_space) continue;
    std::vector<CommittedOffset> offsets;
    if (query.offsets || query.topic != 0)
      offsets = show_offsets(group.offsets, query.topic, paths);
    if (query.topic != 0 && offsets.empty() && !is_assigned(key, group.members, topic_path))
      continue;
    if (bytes >= kGroupPageBytes) {
      page.more = true;
      break;
    }
    GroupView view{.key = key,
                   .state = group.members.state(),
                   .protocol_type = group.members.protocol_type(),
                   .protocol = group.members.protocol(),
                   .generation = group.members.generation(),
                   .member_count = static_cast<std::uint32_t>(group.members.member_count())};
    if (query.members) bytes += show_members(group.members, view);
    if (query.offsets) view.offsets = std::move(offsets);
    bytes += 128 + key.name_space.size() + key.id.size() + view.protocol_type.size() +
             view.protocol.size() + 48 * view.offsets.size();
    page.groups.push_back(std::move(view));
  }
  return page;
}

// ---- Time ----

void GroupTable::restart_timers(GroupTime now) {
  for (auto& [key, group] : groups_) group.members.restart_timers(now);
  next_deadline_ms_ = 0;
}

void GroupTable::tick(GroupTime now) {
  if (now.steady_ms < next_deadline_ms_) return;
  next_deadline_ms_ = kNoGroupDeadline;
  for (auto group = groups_.begin(); group != groups_.end(); ++group) {
    if (group->second.members.unused()) continue;
    group->second.members.tick(context(now));
    members_changed(group);
  }
}

void GroupTable::expire_offsets(Groups::iterator group, GroupTime now, const TopicPaths& paths) {
  auto& [members, offsets, counted_bytes] = group->second;
  if (offsets.empty()) return;
  const auto subscribed = subscribed_paths(group->first, members);
  // During a rebalance, members may be missing whose subscriptions count.
  const bool is_settled =
      members.state() == GroupState::kEmpty || members.state() == GroupState::kStable;
  std::vector<CommittedOffset> expired;
  TopicId topic = 0;
  std::optional<std::string> path;
  for (const CommittedOffset* offset : offsets.list()) {
    if (std::exchange(topic, offset->of.topic) != offset->of.topic) path = paths(topic);
    const TimeUs idle_us = now.wall_us - std::max(offset->committed_us, members.emptied_us());
    if (!path || (idle_us >= options_.offsets_retention_us && is_settled && subscribed &&
                  !subscribed->contains(*path)))
      expired.push_back({.of = offset->of});
  }
  for (const CommittedOffset& offset : expired) offsets.erase(offset.of);
  recount(group);
  add_offset_changes(changes_, GroupChange::Kind::kOffsetsDeleted, group->first,
                     std::move(expired));
}

void GroupTable::expire(GroupTime now, const TopicPaths& paths) {
  for (auto next = groups_.begin(); next != groups_.end();) {
    const auto group = next++;
    expire_offsets(group, now, paths);
    const ClassicGroup& members = group->second.members;
    if (members.unused() && group->second.offsets.empty() &&
        now.wall_us - members.emptied_us() >= kKeepEmptyGroupUs)
      delete_group(group->first);
  }
}

}  // namespace andyx::server
