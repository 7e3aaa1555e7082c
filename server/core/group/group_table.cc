#include "server/core/group/group_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>

#include "protocol/base/injected_fault.h"
#include "server/core/group/assignors.h"
#include "server/core/group/consumer_protocol.h"

namespace andyx::server {
namespace {

constexpr std::size_t kModernGroupBytes = 512;  // in addition to group_bytes()
constexpr std::size_t kProducerBytes = 160;
constexpr std::size_t kMaxDeletedGroupsRemembered = 1'024;

// Returns the memory of a group without members and offsets.
std::size_t group_bytes(const GroupKey& key) {
  return 900 + 2 * (key.name_space.size() + key.id.size());
}

GroupChange members_change(const GroupKey& key, StoredGroup members) {
  GroupChange change{.kind = GroupChange::Kind::kClassicGroup, .key = key};
  change.classic.push_back(std::move(members));
  return change;
}

GroupChange members_change(const GroupKey& key, StoredModernGroup members) {
  GroupChange change{.kind = GroupChange::Kind::kModernGroup, .key = key};
  change.modern.push_back(std::move(members));
  return change;
}

// A subscriber of a modern group is assigned a partition as soon as the assignor has run.
std::vector<SubscribedTopic> consumed_topics(const ModernGroup& members) {
  std::vector<SubscribedTopic> topics;
  for (const auto& [id, entry] : members.subscriptions().entries())
    topics.insert(topics.end(), entry.topics.begin(), entry.topics.end());
  return topics;
}

// The leader may not know all partitions yet, so each topic ends with its last assigned one.
std::vector<SubscribedTopic> consumed_topics(const GroupKey& key, const ClassicGroup& members,
                                             const GroupCatalog& catalog) {
  std::vector<SubscribedTopic> topics;
  members.for_each_member([&](const StoredMember& member) {
    for (const AssignedTopic& assigned : assigned_topics(member.assignment)) {
      const auto topic = catalog.find_topic(topic_path_in(key.name_space, assigned.topic));
      if (!topic || assigned.partitions.empty()) continue;
      const auto last = static_cast<std::uint32_t>(std::ranges::max(assigned.partitions));
      if (last < topic->partitions) topics.push_back({topic->id, last + 1});
    }
  });
  return topics;
}

// Returns what is wrong with the request, or nothing.
std::string find_heartbeat_mistake(const GroupKey& key, const MemberHeartbeat& request) {
  const bool shares = request.type == GroupType::kShare;
  if (key.id.empty() || request.member.member_id.empty())
    return "The group id and the member id must not be empty.";
  if (std::max({key.id.size(), request.member.member_id.size(), request.member.instance_id.size(),
                request.rack_id ? request.rack_id->size() : 0}) > limits::kMaxGroupIdBytes) {
    return fmt::format("The id of a group, member, instance or rack cannot exceed {} bytes.",
                       limits::kMaxGroupIdBytes);
  }
  if (request.epoch < (shares ? kLeaveEpoch : kStaticLeaveEpoch))
    return fmt::format("The member epoch {} is invalid.", request.epoch);
  if (request.epoch != 0) return {};
  if (!request.topics && !request.pattern) return "A member that joins must specify its topics.";
  if (shares || (request.rebalance_timeout_ms >= 0 && request.owned && request.owned->empty()))
    return {};
  return "A member that joins must specify its rebalance timeout and an empty list of partitions.";
}

HeartbeatResult check_heartbeat_request(const GroupKey& key, const MemberHeartbeat& request) {
  if (std::string mistake = find_heartbeat_mistake(key, request); !mistake.empty())
    return {.error = GroupError::kInvalidRequest, .message = std::move(mistake)};
  if (!request.assignor || request.assignor == kUniformAssignor ||
      request.assignor == kRangeAssignor)
    return {};
  return {.error = GroupError::kUnsupportedAssignor,
          .message = "group.remote.assignor must be uniform or range."};
}

}  // namespace

GroupError check_group_id(const std::string& id) {
  return id.empty() || id.size() > limits::kMaxGroupIdBytes ? GroupError::kInvalidGroupId
                                                            : GroupError::kNone;
}

// ---- Bookkeeping ----

std::size_t GroupTable::bytes() const {
  return stored_.total() + live_.total() + kProducerBytes * producers_.size();
}

void GroupTable::report_usage(std::vector<LimitUse>& uses) const {
  stored_.report(LimitKind::kGroupOffsets, uses);
  live_.report(LimitKind::kGroupMembers, uses);
}

bool GroupTable::has_room_for(const GroupKey& key) const {
  return groups_.contains(key) ||
         stored_.room(tenant_in(key.name_space)) >= group_bytes(key) + kModernGroupBytes;
}

ClassicGroup::Context GroupTable::context(const GroupKey& key, GroupTime now) {
  return {now, options_.initial_delay_ms, live_.room(tenant_in(key.name_space)), results_};
}

GroupTable::Groups::iterator GroupTable::find_or_add(const GroupKey& key) {
  const auto [group, added] = groups_.try_emplace(key);
  if (added) touch(group);
  return group;
}

void GroupTable::erase(Groups::iterator group) {
  if (group->second.type() != GroupType::kShare) {
    tombstones_.add({.key = group->first,
                     .partitions = group->second.offsets.partitions(),
                     .is_group_deleted = true});
  }
  ++deletions_;
  deleted_.push_back(group->first);
  if (deleted_.size() > kMaxDeletedGroupsRemembered) deleted_.pop_front();
  discard(group);
}

// Does not tell the readers of changes, so it suits a group that a rejected request has added.
void GroupTable::discard(Groups::iterator group) {
  const auto& [key, state] = *group;
  stored_.change(tenant_in(key.name_space), state.stored_bytes, 0);
  live_.change(tenant_in(key.name_space), state.live_bytes, 0);
  pending_.change(tenant_in(key.name_space), state.pending_bytes, 0);
  changed_groups_.erase(key);
  in_use_.erase(key);
  by_version_.erase(state.version);
  by_due_.erase({state.due_us, state.version});
  groups_.erase(group);
}

// Returns whether the size of the members has changed.
bool GroupTable::recount(Groups::iterator group) {
  auto& [key, state] = *group;
  const std::size_t stored = group_bytes(key) + state.classic.protocol_type().size() +
                             (state.modern ? kModernGroupBytes : 0) +
                             state.offsets.committed_bytes() + state.history.bytes();
  const std::size_t live = state.classic.bytes() + (state.modern ? state.modern->bytes() : 0) +
                           state.offsets.pending_bytes();
  stored_.change(tenant_in(key.name_space), std::exchange(state.stored_bytes, stored), stored);
  live_.change(tenant_in(key.name_space), state.live_bytes, live);
  const std::size_t pending = state.offsets.pending_bytes();
  pending_.change(tenant_in(key.name_space), std::exchange(state.pending_bytes, pending), pending);
  return std::exchange(state.live_bytes, live) != live;
}

// Notes a change for the ledgers, for readers and for the expiry.
void GroupTable::touch(Groups::iterator group) {
  recount(group);
  auto& [key, state] = *group;
  by_version_.erase(state.version);
  by_due_.erase({state.due_us, state.version});
  state.version = ++version_;
  state.future_times = {};
  by_version_.emplace_hint(by_version_.end(), state.version, group);
  // It waits for the next pass, or groups that change all the time would keep this one from ending.
  set_due(state, is_expiring_ ? pass_began_us_ + 1 : 0);
  if (state.unused())
    in_use_.erase(key);
  else
    in_use_.insert(key);
  assert(by_version_.size() == groups_.size());
}

void GroupTable::topics_changed() {
  for (auto next = in_use_.begin(); next != in_use_.end();) touch(groups_.find(*next++));
}

void GroupTable::members_changed(Groups::iterator group, GroupTime now) {
  Group& state = group->second;
  if (auto classic = state.modern ? state.modern->downgraded() : std::nullopt) {
    make_classic(group, std::move(*classic));
    state.classic.restart_timers(now);
  }
  if (state.modern ? state.modern->has_change() : state.classic.take_changed()) {
    changed_groups_.insert(group->first);
    note_assignments(group, now);
  }
  if (recount(group) || changed_groups_.contains(group->first)) touch(group);
  next_deadline_ms_ = std::min(next_deadline_ms_, state.modern ? state.modern->next_deadline_ms()
                                                               : state.classic.next_deadline_ms());
}

void GroupTable::note_assignments(Groups::iterator group, GroupTime now) {
  auto& [key, state] = *group;
  if (state.type() == GroupType::kConsumer && !state.unused()) {
    state.history.note_topics(consumed_topics(*state.modern), now.wall_us);
    if (state.modern->member_count() == 1) {
      state.modern->for_each_member([&history = state.history, now](const StoredConsumer& only) {
        history.note_only_member(only.member.member_id, now.wall_us);
      });
    }
  } else if (catalog_ && state.classic.state() == GroupState::kStable &&
             state.classic.protocol_type() == kConsumerProtocolType) {
    state.history.note_topics(consumed_topics(key, state.classic, *catalog_), now.wall_us);
    if (state.classic.member_count() == 1) {
      state.classic.for_each_member([&history = state.history, now](const StoredMember& only) {
        history.note_only_member(only.member_id, now.wall_us);
      });
    }
  }
  if (state.history.has_change()) changed_groups_.insert(key);
}

void GroupTable::make_classic(Groups::iterator group, StoredGroup classic) {
  group->second.classic = ClassicGroup(std::move(classic));
  group->second.modern.reset();
  changed_groups_.insert(group->first);
}

ModernGroup::Context GroupTable::modern_context(const GroupKey& key, GroupTime now) const {
  assert(catalog_);
  return {now, live_.room(tenant_in(key.name_space)), key, *catalog_};
}

// ---- The log ----

void GroupTable::restore(GroupChange change) {
  using Kind = GroupChange::Kind;
  if (tombstones_.restore(change)) return;
  if (change.kind == Kind::kTransactionCommitted || change.kind == Kind::kTransactionAborted) {
    apply_marker(change);
    return;
  }
  const auto group = find_or_add(change.key);
  Group& state = group->second;
  state.history.restore(std::move(change.first_assignments));
  switch (change.kind) {
    case Kind::kOffsetsCommitted:
      for (const CommittedOffset& offset : change.offsets) state.offsets.put(offset);
      break;
    case Kind::kOffsetsPending:
      for (const CommittedOffset& offset : change.offsets)
        put_pending(group, change.transaction, offset);
      break;
    case Kind::kOffsetsDeleted:
      remove_offsets(group, change.offsets);
      break;
    case Kind::kClassicGroup:
      state.classic = ClassicGroup(std::move(change.classic.front()));
      state.modern.reset();
      break;
    case Kind::kModernGroup:
      state.classic = {};
      if (!state.modern)
        state.modern = std::make_unique<ModernGroup>(change.modern.front().type, 0, 0);
      state.modern->restore(std::move(change.modern.front()));
      break;
    case Kind::kGroupDeleted:
      return erase(group);
    case Kind::kTransactionCommitted:
    case Kind::kTransactionAborted:
    case Kind::kOffsetsTombstone:
    case Kind::kGroupTombstone:
      break;
  }
  touch(group);
}

// The members come last, because a group may have been deleted and created again.
std::vector<GroupChange> GroupTable::take_changes() {
  std::vector<GroupChange> changes = std::exchange(changes_, {});
  for (const GroupKey& key : std::exchange(changed_groups_, {})) {
    Group& group = groups_.at(key);
    changes.push_back(group.modern ? members_change(key, group.modern->take_change())
                                   : members_change(key, group.classic.stored()));
    changes.back().first_assignments = group.history.take_change();
  }
  return changes;
}

std::vector<GroupChange> GroupTable::snapshot() const {
  std::optional<GroupKey> next;
  return snapshot_part(next, SIZE_MAX);
}

// The pending offsets come first, because a marker between the parts can commit them.
std::vector<GroupChange> GroupTable::snapshot_part(std::optional<GroupKey>& next,
                                                   std::size_t max_bytes) const {
  std::vector<GroupChange> changes;
  if (!next) snapshot_producers(changes);
  auto at = next ? groups_.lower_bound(*next) : groups_.begin();
  for (std::size_t bytes = 0; at != groups_.end() && bytes < max_bytes; ++at) {
    const auto& [key, group] = *at;
    changes.push_back(group.modern ? members_change(key, group.modern->stored())
                                   : members_change(key, group.classic.stored()));
    changes.back().first_assignments = group.history.first_assignments();
    if (!injected(InjectedFault::kGroupSnapshotLacksOffsets))
      add_offset_changes(changes, {.key = key}, fetch(key, std::nullopt));
    bytes += group.stored_bytes + group.live_bytes;
  }
  next = at == groups_.end() ? std::nullopt : std::optional(at->first);
  // The tombstones come last, because replaying a deletion between the parts may not find what it
  // has deleted.
  if (!next) tombstones_.snapshot(changes);
  return changes;
}

// ---- Classic members ----

void GroupTable::join(const GroupKey& key, GroupTicket ticket, GroupJoinRequest request,
                      GroupTime now) {
  if (const GroupError error = check_group_id(key.id); error != GroupError::kNone) {
    results_.joins.emplace_back(ticket, GroupJoinResult{.error = error});
    return;
  }
  if (!has_room_for(key)) {
    results_.joins.emplace_back(ticket, GroupJoinResult{.error = GroupError::kGroupTooLarge});
    return;
  }
  const bool existed = groups_.contains(key);
  const auto group = find_or_add(key);
  Group& state = group->second;
  if (state.type() == GroupType::kConsumer && state.unused())
    make_classic(group, {.generation = state.modern->epoch(), .emptied_us = state.emptied_us()});
  if (state.modern) {
    results_.joins.emplace_back(
        ticket, state.modern->join_classic(std::move(request), modern_context(key, now)));
  } else {
    state.classic.join(ticket, std::move(request), context(key, now));
  }
  members_changed(group, now);
  if (!existed && state.unused()) discard(group);
}

void GroupTable::sync(const GroupKey& key, GroupTicket ticket, GroupSyncRequest request,
                      GroupTime now) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) {
    results_.syncs.emplace_back(ticket, GroupSyncResult{.error = GroupError::kUnknownMember});
    return;
  }
  if (const auto& modern = group->second.modern) {
    results_.syncs.emplace_back(ticket, modern->sync_classic(request, modern_context(key, now)));
  } else {
    ClassicGroup::Context running = context(key, now);
    running.room_bytes = live_.room_with_reserve(tenant_in(key.name_space));
    group->second.classic.sync(ticket, std::move(request), running);
  }
  members_changed(group, now);
}

GroupError GroupTable::heartbeat(const GroupKey& key, const MemberIdentity& member,
                                 std::int32_t generation, GroupTime now) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) return GroupError::kUnknownMember;
  const auto& modern = group->second.modern;
  if (!modern) return group->second.classic.heartbeat(member, generation, now);
  const GroupError error = modern->heartbeat_classic(member, generation, modern_context(key, now));
  members_changed(group, now);
  return error;
}

GroupOutcome GroupTable::leave(const GroupKey& key, std::span<const MemberIdentity> members,
                               GroupTime now) {
  GroupOutcome outcome{.items = std::vector(members.size(), GroupError::kUnknownMember)};
  const auto group = groups_.find(key);
  if (group == groups_.end()) return outcome;
  Group& state = group->second;
  for (std::size_t i = 0; i < members.size(); ++i) {
    outcome.items[i] = state.modern ? state.modern->leave(members[i], now)
                                    : state.classic.leave(members[i], context(key, now));
  }
  members_changed(group, now);
  return outcome;
}

// ---- Members of modern groups ----

HeartbeatResult GroupTable::heartbeat(const GroupKey& key, const MemberHeartbeat& request,
                                      GroupTime now) {
  if (HeartbeatResult checked = check_heartbeat_request(key, request);
      checked.error != GroupError::kNone)
    return checked;
  const ModernGroup::Context in = modern_context(key, now);
  const auto group = groups_.find(key);
  const bool exists = group != groups_.end();
  if (exists && group->second.type() == request.type) {
    HeartbeatResult result = group->second.modern->heartbeat(request, in);
    members_changed(group, now);
    return result;
  }
  if (exists && (group->second.modern || request.type == GroupType::kShare)) {
    return {.error = GroupError::kUnknownGroup,
            .message =
                fmt::format("This id belongs to a {} group, not to a {} group.",
                            group_type_name(group->second.type()), group_type_name(request.type))};
  }
  if (request.epoch != 0) {
    return {.error = GroupError::kUnknownMember,
            .message = "The member is not in the group, and must join it again."};
  }
  if (!has_room_for(key)) {
    return {.error = GroupError::kGroupTooLarge,
            .message =
                "The groups of this tenant have reached their memory limit. Delete unused groups."};
  }

  // The group is created or changes its protocol only if it accepts the member.
  std::expected<ModernGroup, HeartbeatResult> created(std::in_place, request.type, 0, 0);
  if (exists) created = ModernGroup::upgraded(group->second.classic, in);
  if (!created) return std::move(created.error());
  HeartbeatResult result = created->heartbeat(request, in);
  if (result.error != GroupError::kNone || !result.pattern_to_match.empty()) return result;
  const auto added = find_or_add(key);
  added->second.classic = {};
  added->second.modern = std::make_unique<ModernGroup>(std::move(*created));
  members_changed(added, now);
  return result;
}

// ---- Administration ----

GroupError GroupTable::delete_group(const GroupKey& key) {
  const auto group = groups_.find(key);
  if (group == groups_.end()) return GroupError::kUnknownGroup;
  const Group& state = group->second;
  if (state.modern ? !state.unused() : state.classic.state() != GroupState::kEmpty)
    return GroupError::kNotEmpty;
  changes_.push_back({.kind = GroupChange::Kind::kGroupDeleted, .key = key});
  erase(group);
  return GroupError::kNone;
}

GroupError GroupTable::check_empty_share_group(const GroupKey& key, bool create, GroupTime now) {
  if (const GroupError error = check_group_id(key.id); error != GroupError::kNone) return error;
  if (const auto group = groups_.find(key); group != groups_.end()) {
    if (group->second.type() != GroupType::kShare) return GroupError::kUnknownGroup;
    return group->second.unused() ? GroupError::kNone : GroupError::kNotEmpty;
  }
  if (!create) return GroupError::kUnknownGroup;
  if (!has_room_for(key)) return GroupError::kGroupTooLarge;
  const auto added = find_or_add(key);
  added->second.modern = std::make_unique<ModernGroup>(GroupType::kShare, 0, now.wall_us);
  members_changed(added, now);
  return GroupError::kNone;
}

// ---- Time ----

void GroupTable::restart_timers(GroupTime now) {
  for (const GroupKey& key : in_use_) {
    Group& group = groups_.at(key);
    group.classic.restart_timers(now);
    if (group.modern) group.modern->restart_timers(now);
  }
  next_deadline_ms_ = 0;
}

void GroupTable::tick(GroupTime now) {
  if (now.steady_ms < next_deadline_ms_) return;
  next_deadline_ms_ = kNoGroupDeadline;
  for (auto next = in_use_.begin(); next != in_use_.end();) {
    const auto group = groups_.find(*next++);
    if (const auto& modern = group->second.modern)
      modern->tick(now);
    else
      group->second.classic.tick(context(group->first, now));
    members_changed(group, now);
  }
}

}  // namespace andyx::server
