// How a ModernGroup computes its members' targets, and moves each member towards its target.
#include <algorithm>
#include <cassert>
#include <limits>
#include <utility>
#include <vector>

#include "protocol/base/injected_fault.h"
#include "server/core/group/assignors.h"
#include "server/core/group/group_limits.h"
#include "server/core/group/modern_group.h"
#include "server/core/group/rack_assignment.h"

namespace andyx::server {
namespace {

// How long a revocation waits for the member to confirm that it has the partition.
constexpr std::uint64_t kConfirmationTimeoutMs = 10'000;
// After an assignment, the next one waits a millisecond for this many steps of the assignor. A
// large group whose members all join at once therefore cannot occupy its event loop.
constexpr std::size_t kAssignorStepsPerMs = 1'000;
constexpr std::uint64_t kMaxAssignmentDelayMs = 1'000;

// A client that has not reported its partitions may own any.
bool may_own_any(const PartitionSet* owned, const PartitionSet& partitions) {
  return owned == nullptr || without(partitions, *owned).size() < partitions.size();
}

}  // namespace

// ---- Targets ----

void ModernGroup::raise_epoch() {
  epoch_ = epoch_ == std::numeric_limits<std::int32_t>::max() ? 1 : epoch_ + 1;
  if (type_ == GroupType::kShare) assignment_epoch_ = epoch_;
  changed_ = true;
}

// Starts an epoch if the members or their topics have changed, and computes the targets for it.
void ModernGroup::follow_topics(const Context& context, bool members_changed) {
  const std::uint64_t hash = subscriptions_.resolve(context.key.name_space, context.catalog);
  if (std::exchange(topics_hash_, hash) != hash || members_changed) raise_epoch();
  if (assignment_epoch_ != epoch_ && context.now.steady_ms >= next_assignment_ms_ &&
      subscriptions_.partitions() <= limits::kMaxGroupPartitions)
    assign(context.now, context.catalog);
}

std::string_view ModernGroup::select_assignor() const {
  std::size_t for_range = 0, for_uniform = 0;
  for (const auto& [id, member] : members_) {
    if (member.stored.assignor == kRangeAssignor) ++for_range;
    if (member.stored.assignor == kUniformAssignor) ++for_uniform;
  }
  return for_range > for_uniform ? kRangeAssignor : kUniformAssignor;
}

void ModernGroup::assign(GroupTime now, const GroupCatalog& catalog) {
  // Static members are ordered by instance id, so they keep their ranges when they restart.
  std::vector<Member*> members;
  members.reserve(members_.size());
  for (const auto& [instance_id, id] : static_members_) members.push_back(&members_.at(id));
  for (auto& [id, member] : members_) {
    if (member.stored.member.instance_id.empty()) members.push_back(&member);
  }
  AssignorInput input;
  std::map<std::uint32_t, std::size_t> indexes;
  for (const auto& [id, entry] : subscriptions_.entries()) {
    indexes[id] = input.subscriptions.size();
    input.subscriptions.push_back(&entry.topics);
  }
  for (const Member* member : members)
    input.members.push_back({indexes.at(member->stored.subscription), &member->stored.target});

  assignor_ = select_assignor();
  std::vector<PartitionSet> targets =
      assignor_ == kRangeAssignor ? assign_range(input) : assign_uniform(input);
  if (assignor_ == kUniformAssignor) {
    std::vector<std::string_view> racks(members.size());
    for (std::size_t i = 0; i < members.size(); ++i) racks[i] = members[i]->stored.rack_id;
    prefer_local_partitions(targets, racks,
                            std::bind_front(&GroupCatalog::has_replica_in, &catalog));
  }
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (members[i]->stored.target == targets[i]) continue;
    members[i]->stored.target = std::move(targets[i]);
    mark_changed(*members[i]);
  }
  assignment_epoch_ = epoch_;
  changed_ = true;
  const std::size_t steps = members.size() + subscriptions_.partitions() * indexes.size();
  next_assignment_ms_ =
      now.steady_ms + std::min<std::uint64_t>(steps / kAssignorStepsPerMs, kMaxAssignmentDelayMs);
}

// ---- Reconciliation ----

// `owned` is what the client reports that it consumes, or null if it has not reported that.
void ModernGroup::reconcile(Member& member, const PartitionSet* owned, GroupTime now) {
  StoredConsumer& stored = member.stored;
  const bool was_revoking = !stored.revoking.empty();
  if (was_revoking) {
    if (may_own_any(owned, stored.revoking)) return;
    release(member, PartitionSet(stored.revoking));
  }
  PartitionSet unwanted = without(stored.owned, stored.target);
  if (!unwanted.empty() && injected(InjectedFault::kGroupRevokesEverything))
    unwanted = stored.owned;
  const bool waits = awaits_confirmation(member, unwanted, now);
  if (!waits) member.rebalanced_by_ms = kNoGroupDeadline;
  if (!waits && (unwanted.empty() || !may_own_any(owned, unwanted))) {
    release(member, unwanted);
    set_epoch(member, assignment_epoch_);
    return grant(member);
  }
  // A new epoch rejects late commits for the partitions that it has just released. Each revocation
  // stems from a later assignment, so the group's epoch remains available for the end of this one.
  if (was_revoking && stored.epoch < assignment_epoch_) set_epoch(member, stored.epoch + 1);
  await_rebalance(member, now);
  if (waits) return;
  stored.revoking = std::move(unwanted);
  mark_changed(member);
}

// If a client does not report a partition that it has never confirmed, it may be about to start
// consuming it. So the revocation waits for the confirmation, but not for long, because a client
// never confirms a topic that it cannot find.
bool ModernGroup::awaits_confirmation(Member& member, const PartitionSet& unwanted, GroupTime now) {
  if (member.is_classic() || !may_own_any(&member.stored.unconfirmed, unwanted)) {
    member.confirmed_by_ms = kNoGroupDeadline;
    return false;
  }
  member.confirmed_by_ms = std::min(member.confirmed_by_ms, now.steady_ms + kConfirmationTimeoutMs);
  if (now.steady_ms < member.confirmed_by_ms) return true;
  member.confirmed_by_ms = kNoGroupDeadline;
  return false;
}

void ModernGroup::set_unconfirmed(Member& member, PartitionSet partitions) {
  if (member.stored.unconfirmed == partitions) return;
  member.stored.unconfirmed = std::move(partitions);
  mark_changed(member);
}

void ModernGroup::release(Member& member, const PartitionSet& partitions) {
  if (partitions.empty()) return;
  StoredConsumer& stored = member.stored;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < stored.owned.size(); ++i) {
    if (has_partition(partitions, stored.owned[i])) {
      owned_.erase(stored.owned[i]);
      continue;
    }
    stored.owned[kept] = stored.owned[i];
    stored.owned_since[kept++] = stored.owned_since[i];
  }
  stored.owned.resize(kept);
  stored.owned_since.resize(kept);
  stored.revoking.clear();
  stored.unconfirmed = without(stored.unconfirmed, partitions);
  member.rebalanced_by_ms = kNoGroupDeadline;
  mark_changed(member);
}

// Partitions of topics that are no longer subscribed count against the limit until they are free.
bool ModernGroup::is_grantable(PartitionKey key) const {
  return (!owned_.contains(key) || injected(InjectedFault::kGroupGrantsBeforeRevoked)) &&
         owned_.size() < limits::kMaxGroupPartitions;
}

// Requires that the member owns nothing outside its target.
void ModernGroup::grant(Member& member) {
  StoredConsumer& stored = member.stored;
  if (has_target(member)) return;
  PartitionSet owned;
  std::vector<std::int32_t> since;
  std::size_t kept = 0;
  for (const PartitionKey key : stored.target) {
    const bool is_kept = kept < stored.owned.size() && stored.owned[kept] == key;
    if (!is_kept && !is_grantable(key)) continue;
    owned_.insert(key);
    owned.push_back(key);
    since.push_back(is_kept ? stored.owned_since[kept++] : stored.epoch);
  }
  assert(kept == stored.owned.size());
  if (owned.size() == kept) return;
  stored.owned = std::move(owned);
  stored.owned_since = std::move(since);
  mark_changed(member);
}

void ModernGroup::set_epoch(Member& member, std::int32_t epoch) {
  if (member.stored.epoch == epoch) return;
  member.stored.previous_epoch = std::exchange(member.stored.epoch, epoch);
  mark_changed(member);
}

bool ModernGroup::has_target(const Member& member) {
  return member.stored.owned == member.stored.target && member.stored.revoking.empty();
}

}  // namespace andyx::server
