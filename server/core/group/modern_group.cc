#include "server/core/group/modern_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>
#include <vector>

#include "protocol/base/injected_fault.h"
#include "server/core/group/assignors.h"
#include "server/core/group/group_limits.h"

namespace andyx::server {
namespace {

// The memory for one partition in a target, among the owned ones, and in the index of those.
constexpr std::size_t kAssignedPartitionBytes = 64;
// A change that would remove more members is stored as the whole group, which is sure to fit.
constexpr std::size_t kMaxRemovedInChange = 256;
constexpr std::string_view kShareAssignor = "simple";

HeartbeatResult too_large(std::string message) {
  return {.error = GroupError::kGroupTooLarge, .message = std::move(message)};
}

}  // namespace

ModernGroup::ModernGroup(GroupType type, std::int32_t epoch, TimeUs emptied_us)
    : type_(type),
      epoch_(std::max(epoch, 1)),
      assignment_epoch_(epoch_),
      assignor_(type == GroupType::kShare ? kShareAssignor : kUniformAssignor),
      emptied_us_(emptied_us) {}

std::size_t ModernGroup::bytes() const {
  const std::size_t partitions = type_ == GroupType::kShare ? 0 : subscriptions_.partitions();
  return member_bytes_ + subscriptions_.bytes() +
         kAssignedPartitionBytes * std::max(partitions, owned_.size());
}

// ---- The log ----

void ModernGroup::restore(StoredModernGroup change) {
  if (!change.is_partial) *this = ModernGroup(change.type, 0, 0);
  epoch_ = change.epoch;
  assignment_epoch_ = change.assignment_epoch;
  assignor_ = std::move(change.assignor);
  emptied_us_ = change.emptied_us;
  topics_hash_ = change.topics_hash;
  for (const StoredName& id : change.removed) {
    if (members_.contains(id.text)) extract(id.text);
  }
  for (const StoredConsumer& stored : change.members) {
    if (members_.contains(stored.member.member_id)) extract(stored.member.member_id);
  }
  for (GroupSubscription& stored : change.subscriptions) subscriptions_.restore(std::move(stored));
  for (StoredConsumer& stored : change.members) {
    if (injected(InjectedFault::kGroupOwnersNotStored)) {
      stored.owned = stored.revoking = {};
      stored.owned_since = {};
    }
    // The subscription is missing only if an earlier change was lost. The member will join again.
    if (subscriptions_.entries().contains(stored.subscription)) insert({std::move(stored)});
  }
  subscriptions_.drop_unused();
  changed_ = false;
  is_stored_ = true;
}

StoredModernGroup ModernGroup::header() const {
  return {.type = type_,
          .epoch = epoch_,
          .assignment_epoch = assignment_epoch_,
          .assignor = assignor_,
          .emptied_us = emptied_us_,
          .topics_hash = topics_hash_};
}

StoredModernGroup ModernGroup::stored() const {
  StoredModernGroup group = header();
  for (const auto& [id, entry] : subscriptions_.entries())
    group.subscriptions.push_back(entry.stored);
  for (const auto& [id, member] : members_) group.members.push_back(member.stored);
  return group;
}

StoredModernGroup ModernGroup::take_change() {
  StoredModernGroup change = header();
  change.is_partial = true;
  change.subscriptions = subscriptions_.take_changed();
  for (const std::string& id : std::exchange(changed_members_, {})) {
    if (const Member* member = find(id))
      change.members.push_back(member->stored);
    else
      change.removed.push_back({id});
  }
  changed_ = false;
  const bool was_stored = std::exchange(is_stored_, true);
  if (!was_stored || change.removed.size() > kMaxRemovedInChange) return stored();
  return change;
}

void ModernGroup::mark_changed(const Member& member) {
  changed_ = true;
  changed_members_.insert(member.id());
}

// ---- Members ----

ModernGroup::Member* ModernGroup::find(const std::string& member_id) {
  const auto found = members_.find(member_id);
  return found == members_.end() ? nullptr : &found->second;
}

ModernGroup::Member* ModernGroup::find_instance(const std::string& instance_id) {
  const auto found = static_members_.find(instance_id);
  return found == static_members_.end() ? nullptr : find(found->second);
}

ModernGroup::Member& ModernGroup::insert(Member member) {
  const StoredConsumer& stored = member.stored;
  member_bytes_ += stored_bytes(stored);
  subscriptions_.add_member(stored.subscription);
  owned_.insert(stored.owned.begin(), stored.owned.end());
  if (!stored.member.instance_id.empty()) static_members_[stored.member.instance_id] = member.id();
  if (member.is_classic()) ++classic_members_;
  for (const GroupProtocol& protocol : stored.member.protocols) ++supporters_[protocol.name];
  std::string id = member.id();
  const auto [at, added] = members_.emplace(std::move(id), std::move(member));
  assert(added);
  return at->second;
}

ModernGroup::Member ModernGroup::extract(const std::string& member_id) {
  Member member = std::move(members_.extract(member_id).mapped());
  const StoredConsumer& stored = member.stored;
  member_bytes_ -= stored_bytes(stored);
  subscriptions_.remove_member(stored.subscription);
  for (const PartitionKey key : stored.owned) owned_.erase(key);
  static_members_.erase(stored.member.instance_id);
  if (member.is_classic()) --classic_members_;
  for (const GroupProtocol& protocol : stored.member.protocols) {
    if (--supporters_[protocol.name] == 0) supporters_.erase(protocol.name);
  }
  return member;
}

void ModernGroup::remove(const std::string& member_id, GroupTime now) {
  mark_changed(extract(member_id));
  subscriptions_.drop_unused();
  raise_epoch();
  if (!members_.empty()) return;
  emptied_us_ = now.wall_us;
  assignment_epoch_ = epoch_;
}

// Adds a member, or gives `before` a new description and possibly a new id, with which it keeps its
// partitions. Only a member that exists may keep its subscription by omitting it.
ModernGroup::Member& ModernGroup::put(StoredConsumer wanted,
                                      std::optional<GroupSubscription> subscription, Member* before,
                                      const Context& context) {
  const std::uint32_t id =
      subscription ? subscriptions_.put(std::move(*subscription)) : before->stored.subscription;
  const bool needs_assignment = before == nullptr || before->stored.subscription != id ||
                                before->stored.assignor != wanted.assignor;
  Member* member = before;
  if (needs_assignment || before->stored.member != wanted.member ||
      before->stored.rack_id != wanted.rack_id) {
    Member updated;
    if (before != nullptr) {
      mark_changed(*before);
      updated = extract(before->id());
    }
    updated.stored.member = std::move(wanted.member);
    updated.stored.rack_id = std::move(wanted.rack_id);
    updated.stored.assignor = std::move(wanted.assignor);
    updated.stored.subscription = id;
    member = &insert(std::move(updated));
    mark_changed(*member);
    subscriptions_.drop_unused();
  }
  changed_ = changed_ || subscriptions_.has_changed();
  heard(*member, context.now);
  follow_topics(context, needs_assignment);
  return *member;
}

GroupError ModernGroup::check_member(const MemberIdentity& identity) const {
  if (!identity.instance_id.empty()) {
    const auto found = static_members_.find(identity.instance_id);
    if (found == static_members_.end()) return GroupError::kUnknownMember;
    if (found->second != identity.member_id) return GroupError::kFencedInstance;
  }
  return members_.contains(identity.member_id) ? GroupError::kNone : GroupError::kUnknownMember;
}

ModernGroup::Rejection ModernGroup::check_limits(const StoredConsumer& wanted,
                                                 const GroupSubscription* subscription,
                                                 const Member* before,
                                                 const Context& context) const {
  if (before == nullptr && members_.size() >= limits::kMaxGroupMembers) {
    return too_large(
        fmt::format("A group cannot have more than {} members.", limits::kMaxGroupMembers));
  }
  std::size_t needed = stored_bytes(wanted);
  std::size_t freed = before == nullptr ? 0 : stored_bytes(before->stored);
  std::size_t partitions = subscriptions_.partitions();
  const auto* const same = subscription == nullptr ? nullptr : subscriptions_.find(*subscription);
  if (subscription != nullptr &&
      (same == nullptr || same->stored.matches != subscription->matches)) {
    const std::uint32_t replaced = before == nullptr ? 0 : before->stored.subscription;
    partitions = subscriptions_.partitions_with(*subscription, replaced, context.key.name_space,
                                                context.catalog);
    needed += stored_bytes(*subscription);
    if (same != nullptr) freed += stored_bytes(same->stored);
  }
  if (partitions > limits::kMaxGroupPartitions) {
    return too_large(
        fmt::format("The topics of a group cannot have more than {} partitions in total.",
                    limits::kMaxGroupPartitions));
  }

  std::size_t grown = needed - std::min(needed, freed);
  if (member_bytes_ + subscriptions_.bytes() + grown > limits::kMaxFragmentedGroupMemberBytes) {
    return too_large(
        fmt::format("The members of a group and their subscriptions cannot take more "
                    "than {} bytes.",
                    limits::kMaxFragmentedGroupMemberBytes));
  }
  if (type_ == GroupType::kConsumer && partitions > subscriptions_.partitions())
    grown += kAssignedPartitionBytes * (partitions - subscriptions_.partitions());
  if (grown <= context.room_bytes) return std::nullopt;
  return too_large("The members of this tenant's groups have reached their memory limit.");
}

GroupError ModernGroup::leave(const MemberIdentity& identity, GroupTime now) {
  MemberIdentity leaving = identity;
  if (const Member* instance = find_instance(identity.instance_id);
      identity.member_id.empty() && instance != nullptr)
    leaving.member_id = instance->id();
  const GroupError error = check_member(leaving);
  if (error == GroupError::kNone) remove(leaving.member_id, now);
  return error;
}

GroupError ModernGroup::check_commit(const GroupCommitRequest& request) const {
  if (type_ == GroupType::kShare) return GroupError::kUnknownGroup;
  if (request.generation < 0 && members_.empty()) return GroupError::kNone;
  if (const GroupError error = check_member(request.member); error != GroupError::kNone)
    return error;
  const Member& member = members_.at(request.member.member_id);
  const StoredConsumer& stored = member.stored;
  if (member.is_away()) return GroupError::kStaleEpoch;
  if (request.generation == stored.epoch || injected(InjectedFault::kGroupStaleEpochCommits))
    return GroupError::kNone;
  const auto has_owned_since = [&](const CommittedOffset& offset) {
    const auto at = std::ranges::lower_bound(stored.owned, partition_key(offset.of));
    return at != stored.owned.end() && *at == partition_key(offset.of) &&
           stored.owned_since[static_cast<std::size_t>(at - stored.owned.begin())] <=
               request.generation;
  };
  if (request.generation < stored.epoch && std::ranges::all_of(request.offsets, has_owned_since))
    return GroupError::kNone;
  return member.is_classic() ? GroupError::kIllegalGeneration : GroupError::kStaleEpoch;
}

// Most clients commit by name, also while they revoke a deleted topic. The member is granted the
// new topic only after that, and the new topic has a higher id.
PartitionSet ModernGroup::find_recreated(const GroupCommitRequest& request,
                                         const GroupCatalog& catalog) const {
  const auto member = members_.find(request.member.member_id);
  if (member == members_.end()) return {};
  const PartitionSet& owned = member->second.stored.owned;
  PartitionSet foreign;
  for (const CommittedOffset& offset : request.offsets) {
    if (!has_partition(owned, partition_key(offset.of)))
      foreign.push_back(partition_key(offset.of));
  }
  if (foreign.empty()) return {};
  const auto deleted = std::ranges::find_if(
      owned, [&](PartitionKey key) { return !catalog.find_topic(partition_of(key).topic); });
  if (deleted == owned.end()) return {};
  std::erase_if(foreign, [&](PartitionKey key) { return key < *deleted; });
  make_set(foreign);
  return foreign;
}

// ---- Time ----

void ModernGroup::heard(Member& member, GroupTime now) {
  member.expires_ms =
      now.steady_ms + static_cast<std::uint64_t>(member.stored.member.session_timeout_ms);
  next_deadline_ms_ = std::min(next_deadline_ms_, member.expires_ms);
}

void ModernGroup::await_rebalance(Member& member, GroupTime now) {
  if (injected(InjectedFault::kGroupRevocationNeverEnds)) return;
  member.rebalanced_by_ms = std::min(
      member.rebalanced_by_ms,
      now.steady_ms + static_cast<std::uint64_t>(member.stored.member.rebalance_timeout_ms));
  next_deadline_ms_ = std::min(next_deadline_ms_, member.rebalanced_by_ms);
}

void ModernGroup::tick(GroupTime now) {
  if (now.steady_ms < next_deadline_ms_) return;
  next_deadline_ms_ = kNoGroupDeadline;
  std::vector<std::string> expired;
  for (const auto& [id, member] : members_) {
    const std::uint64_t deadline_ms = std::min(member.expires_ms, member.rebalanced_by_ms);
    if (deadline_ms <= now.steady_ms)
      expired.push_back(id);
    else
      next_deadline_ms_ = std::min(next_deadline_ms_, deadline_ms);
  }
  for (const std::string& id : expired) remove(id, now);
}

void ModernGroup::restart_timers(GroupTime now) {
  for (auto& [id, member] : members_) {
    heard(member, now);
    member.rebalanced_by_ms = kNoGroupDeadline;
    if (!member.stored.revoking.empty()) await_rebalance(member, now);
  }
}

// ---- Descriptions ----

PartitionSet ModernGroup::assignment_of(const StoredConsumer& member) const {
  if (type_ == GroupType::kConsumer) return assigned_to(member);
  return all_partitions(subscriptions_.at(member.subscription).topics);
}

GroupState ModernGroup::state() const {
  if (members_.empty()) return GroupState::kEmpty;
  if (type_ == GroupType::kShare) return GroupState::kStable;
  if (assignment_epoch_ != epoch_) return GroupState::kAssigning;
  const auto is_settled = [this](const auto& each) {
    const Member& member = each.second;
    return member.is_away() ||
           (has_target(member) && (member.is_classic() || member.stored.epoch == epoch_));
  };
  return std::ranges::all_of(members_, is_settled) ? GroupState::kStable : GroupState::kReconciling;
}

DescribedModernGroup ModernGroup::describe() const {
  DescribedModernGroup described{.state = state(), .group = stored()};
  if (type_ == GroupType::kShare) {
    for (const auto& [id, entry] : subscriptions_.entries()) described.topics[id] = entry.topics;
  }
  return described;
}

}  // namespace andyx::server
