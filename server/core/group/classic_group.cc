#include "server/core/group/classic_group.h"

#include <algorithm>
#include <cassert>
#include <vector>

#include "protocol/base/injected_fault.h"
#include "server/core/group/consumer_protocol.h"
#include "server/core/group/group_limits.h"

namespace andyx::server {
namespace {

constexpr std::size_t kPromiseBytes = 96;

}  // namespace

bool offers_protocol(const StoredMember& member, const std::string& protocol) {
  return std::ranges::find(member.protocols, protocol, &GroupProtocol::name) !=
         member.protocols.end();
}

StoredMember take_joining_member(GroupJoinRequest& request) {
  const bool is_new = request.member.member_id.empty();
  StoredMember member{.member_id = is_new ? request.new_member_id : request.member.member_id,
                      .instance_id = request.member.instance_id,
                      .client_id = std::move(request.client_id),
                      .client_host = std::move(request.client_host),
                      .session_timeout_ms = request.session_timeout_ms,
                      .rebalance_timeout_ms = request.rebalance_timeout_ms > 0
                                                  ? request.rebalance_timeout_ms
                                                  : request.session_timeout_ms};
  for (GroupProtocol& protocol : request.protocols) {
    if (member.protocols.size() > limits::kMaxGroupProtocols) break;
    if (!offers_protocol(member, protocol.name)) member.protocols.push_back(std::move(protocol));
  }
  return member;
}

GroupError check_joining_member(const StoredMember& member) {
  if (member.session_timeout_ms < limits::kMinSessionTimeoutMs ||
      member.session_timeout_ms > limits::kMaxSessionTimeoutMs)
    return GroupError::kInvalidSessionTimeout;
  if (member.protocols.size() > limits::kMaxGroupProtocols ||
      member.member_id.size() > limits::kMaxGroupIdBytes ||
      member.instance_id.size() > limits::kMaxGroupIdBytes)
    return GroupError::kGroupTooLarge;
  return GroupError::kNone;
}

const std::string& protocol_metadata(const StoredMember& member, const std::string& protocol) {
  static const std::string none;
  const auto found = std::ranges::find(member.protocols, protocol, &GroupProtocol::name);
  return found == member.protocols.end() ? none : found->metadata;
}

ClassicGroup::ClassicGroup(StoredGroup stored)
    : state_(stored.state),
      generation_(stored.generation),
      protocol_type_(std::move(stored.protocol_type)),
      protocol_(std::move(stored.protocol)),
      leader_(std::move(stored.leader)),
      emptied_us_(stored.emptied_us) {
  for (StoredMember& member : stored.members) insert({.stored = std::move(member)});
}

StoredGroup ClassicGroup::stored() const {
  StoredGroup group{.state = state_,
                    .generation = generation_,
                    .protocol_type = protocol_type_,
                    .protocol = protocol_,
                    .leader = leader_,
                    .emptied_us = emptied_us_};
  if (injected(InjectedFault::kGroupMembersNotStored)) return group;
  for (const auto& [id, member] : members_) {
    if (!member.is_new) group.members.push_back(member.stored);
  }
  return group;
}

// ---- Members ----

ClassicGroup::Member& ClassicGroup::insert(Member member) {
  const StoredMember& stored = member.stored;
  member_bytes_ += stored_bytes(stored);
  assignment_bytes_ += stored.assignment.size();
  for (const GroupProtocol& protocol : stored.protocols) ++supporters_[protocol.name];
  if (!stored.instance_id.empty()) static_members_[stored.instance_id] = stored.member_id;
  std::string id = stored.member_id;
  const auto [at, added] = members_.emplace(std::move(id), std::move(member));
  assert(added);
  return at->second;
}

ClassicGroup::Member ClassicGroup::extract(const std::string& member_id) {
  Member member = std::move(members_.extract(member_id).mapped());
  const StoredMember& stored = member.stored;
  member_bytes_ -= stored_bytes(stored);
  assignment_bytes_ -= stored.assignment.size();
  for (const GroupProtocol& protocol : stored.protocols) {
    if (--supporters_[protocol.name] == 0) supporters_.erase(protocol.name);
  }
  static_members_.erase(stored.instance_id);
  return member;
}

void ClassicGroup::remove(const std::string& member_id, const Context& context) {
  Member member = extract(member_id);
  reject_waiting(member, GroupError::kUnknownMember, context);
  changed_ = changed_ || !member.is_new;
}

template <typename Predicate>
bool ClassicGroup::remove_if(Predicate predicate, const Context& context) {
  std::vector<std::string> ids;
  for (const auto& [id, member] : members_) {
    if (predicate(member)) ids.push_back(id);
  }
  for (const std::string& id : ids) remove(id, context);
  return !ids.empty();
}

void ClassicGroup::forget_promise(const std::string& member_id) {
  if (promised_.erase(member_id) > 0) member_bytes_ -= kPromiseBytes + member_id.size();
}

void ClassicGroup::reject_waiting(Member& member, GroupError error, const Context& context) {
  if (member.waits()) member.heard(context.now);
  if (const auto ticket = std::exchange(member.join, std::nullopt)) {
    context.results.joins.emplace_back(
        *ticket, GroupJoinResult{.error = error, .member_id = member.stored.member_id});
  }
  if (const auto ticket = std::exchange(member.sync, std::nullopt))
    context.results.syncs.emplace_back(*ticket, GroupSyncResult{.error = error});
}

GroupError ClassicGroup::check_member(const MemberIdentity& identity) const {
  if (!identity.instance_id.empty()) {
    const auto found = static_members_.find(identity.instance_id);
    if (found == static_members_.end()) return GroupError::kUnknownMember;
    if (found->second != identity.member_id) return GroupError::kFencedInstance;
  }
  return members_.contains(identity.member_id) ? GroupError::kNone : GroupError::kUnknownMember;
}

GroupError ClassicGroup::check_generation(const MemberIdentity& identity,
                                          std::int32_t generation) const {
  if (const GroupError error = check_member(identity); error != GroupError::kNone) return error;
  return generation == generation_ ? GroupError::kNone : GroupError::kIllegalGeneration;
}

// ---- Joining ----

// Returns the member that the joining client is or replaces, or null if it is an additional one.
ClassicGroup::Member* ClassicGroup::find_joining(const MemberIdentity& identity) {
  const auto instance = static_members_.find(identity.instance_id);
  const auto found =
      members_.find(instance == static_members_.end() ? identity.member_id : instance->second);
  return found == members_.end() ? nullptr : &found->second;
}

GroupError ClassicGroup::check_join(const GroupJoinRequest& request, const StoredMember& wanted,
                                    const Member* before, const Context& context) const {
  if (const GroupError error = check_joining_member(wanted); error != GroupError::kNone)
    return error;

  const MemberIdentity& identity = request.member;
  const bool is_promised = identity.instance_id.empty() && promised_.contains(identity.member_id);
  if (!identity.member_id.empty() && !is_promised) {
    if (const GroupError error = check_member(identity); error != GroupError::kNone) return error;
  }

  const std::size_t others = members_.size() - (before == nullptr ? 0 : 1);
  const auto all_others_offer = [&](const GroupProtocol& protocol) {
    const auto found = supporters_.find(protocol.name);
    const std::size_t all = found == supporters_.end() ? 0 : found->second;
    return all - (before != nullptr && offers_protocol(before->stored, protocol.name) ? 1 : 0) ==
           others;
  };
  if (request.protocol_type.empty() ||
      (!members_.empty() && request.protocol_type != protocol_type_) ||
      std::ranges::none_of(wanted.protocols, all_others_offer))
    return GroupError::kInconsistentProtocol;

  const std::size_t freed = before == nullptr ? 0 : stored_bytes(before->stored);
  const std::size_t needed = stored_bytes(wanted);
  const std::size_t grown = needed - std::min(needed, freed);
  if (others >= limits::kMaxGroupMembers ||
      request.protocol_type.size() > limits::kMaxGroupIdBytes || grown > context.room_bytes ||
      member_bytes_ + grown > limits::kMaxFragmentedGroupMemberBytes)
    return GroupError::kGroupTooLarge;
  return GroupError::kNone;
}

void ClassicGroup::join(GroupTicket ticket, GroupJoinRequest request, const Context& context) {
  StoredMember wanted = take_joining_member(request);
  Member* const before = find_joining(request.member);
  if (const GroupError error = check_join(request, wanted, before, context);
      error != GroupError::kNone) {
    context.results.joins.emplace_back(
        ticket, GroupJoinResult{.error = error, .member_id = request.member.member_id});
    return;
  }
  const bool has_id = !request.member.member_id.empty();
  if (before != nullptr && has_id) return join_again(ticket, *before, std::move(wanted), context);
  if (before != nullptr)
    return replace_static(ticket, *before, std::move(wanted), request.can_skip_assignment, context);
  if (!has_id && wanted.instance_id.empty() && request.requires_member_id) {
    promised_[wanted.member_id] =
        context.now.steady_ms + static_cast<std::uint64_t>(wanted.session_timeout_ms);
    member_bytes_ += kPromiseBytes + wanted.member_id.size();
    context.results.joins.emplace_back(
        ticket,
        GroupJoinResult{.error = GroupError::kMemberIdRequired, .member_id = wanted.member_id});
    return;
  }
  protocol_type_ = std::move(request.protocol_type);
  join_new(ticket, std::move(wanted), context);
}

void ClassicGroup::join_new(GroupTicket ticket, StoredMember wanted, const Context& context) {
  forget_promise(wanted.member_id);
  if (context.initial_delay_ms > 0 && (state_ == GroupState::kEmpty || delayed_until_ms_))
    delayed_until_ms_ = context.now.steady_ms + context.initial_delay_ms;
  await_generation(ticket, insert({.stored = std::move(wanted), .is_new = true}), context);
}

void ClassicGroup::join_again(GroupTicket ticket, Member& member, StoredMember wanted,
                              const Context& context) {
  const bool same_protocols = member.stored.protocols == wanted.protocols;
  // The leader of a stable group joins to report that the topics have changed. Any other member
  // with the same metadata has only missed its result.
  const bool is_repeated =
      same_protocols && (state_ == GroupState::kCompletingRebalance ||
                         (state_ == GroupState::kStable && wanted.member_id != leader_));
  if (is_repeated) {
    member.heard(context.now);
    context.results.joins.emplace_back(ticket, join_result(member));
    return;
  }
  // This need not be stored yet, because a new coordinator would make the member join again.
  Member updated = extract(wanted.member_id);
  wanted.instance_id = std::move(updated.stored.instance_id);
  wanted.assignment = std::move(updated.stored.assignment);
  updated.stored = std::move(wanted);
  await_generation(ticket, insert(std::move(updated)), context);
}

// A static member has restarted. It gets a new member id, which fences its previous process.
void ClassicGroup::replace_static(GroupTicket ticket, Member& before, StoredMember wanted,
                                  bool can_skip_assignment, const Context& context) {
  const std::string previous_leader = leader_;
  const std::string previous_id = before.stored.member_id;
  Member previous = extract(previous_id);
  reject_waiting(previous, GroupError::kFencedInstance, context);
  wanted.assignment = std::move(previous.stored.assignment);
  Member& member = insert({.stored = std::move(wanted), .is_new = previous.is_new});
  if (leader_ == previous_id) leader_ = member.stored.member_id;
  changed_ = true;

  const bool keeps_assignment =
      state_ == GroupState::kStable && select_protocol() == protocol_ &&
      (protocol_type_ != kConsumerProtocolType ||
       subscribed_topics(protocol_metadata(previous.stored, protocol_)) ==
           subscribed_topics(protocol_metadata(member.stored, protocol_)));
  if (!keeps_assignment) return await_generation(ticket, member, context);

  member.heard(context.now);
  GroupJoinResult result = join_result(member);
  if (result.leader == result.member_id) {
    // A stable group would ignore a new assignment. A client that cannot be told to skip it must
    // not learn that it is the leader.
    result.skip_assignment = can_skip_assignment;
    if (!can_skip_assignment) {
      result.leader = previous_leader;
      result.members.clear();
    }
  }
  context.results.joins.emplace_back(ticket, std::move(result));
}

void ClassicGroup::await_generation(GroupTicket ticket, Member& member, const Context& context) {
  reject_waiting(member, GroupError::kRebalanceInProgress, context);
  prepare_rebalance(context);
  member.join = ticket;
  complete_join_if_ready(context);
}

// ---- Rebalancing ----

std::uint64_t ClassicGroup::rebalance_deadline_ms(GroupTime now) const {
  std::int32_t timeout_ms = 0;
  for (const auto& [id, member] : members_)
    timeout_ms = std::max(timeout_ms, member.stored.rebalance_timeout_ms);
  return now.steady_ms + static_cast<std::uint64_t>(timeout_ms);
}

void ClassicGroup::prepare_rebalance(const Context& context) {
  if (state_ == GroupState::kPreparingRebalance) return;
  for (auto& [id, member] : members_)
    reject_waiting(member, GroupError::kRebalanceInProgress, context);
  state_ = GroupState::kPreparingRebalance;
  phase_deadline_ms_ = rebalance_deadline_ms(context.now);
  changed_ = true;
}

void ClassicGroup::complete_join_if_ready(const Context& context) {
  if (state_ != GroupState::kPreparingRebalance || (delayed_until_ms_ && !members_.empty())) return;
  if (std::ranges::all_of(members_, [](const auto& each) { return each.second.join.has_value(); }))
    complete_join(context);
}

void ClassicGroup::complete_join(const Context& context) {
  delayed_until_ms_.reset();
  // A static member keeps its place until its session expires.
  remove_if([](const Member& member) { return !member.join && member.stored.instance_id.empty(); },
            context);
  phase_deadline_ms_ = rebalance_deadline_ms(context.now);
  const auto joined =
      std::ranges::find_if(members_, [](const auto& each) { return each.second.join.has_value(); });
  if (joined == members_.end() && !members_.empty()) return;  // nobody could be the leader

  generation_ = generation_ == std::numeric_limits<std::int32_t>::max() ? 1 : generation_ + 1;
  changed_ = true;
  if (members_.empty()) {
    state_ = GroupState::kEmpty;
    protocol_.clear();
    leader_.clear();
    emptied_us_ = context.now.wall_us;
    phase_deadline_ms_ = kNoGroupDeadline;
    return;
  }
  if (const auto leader = members_.find(leader_); leader == members_.end() || !leader->second.join)
    leader_ = joined->first;
  state_ = GroupState::kCompletingRebalance;
  protocol_ = select_protocol();
  assignment_bytes_ = 0;
  for (auto& [id, member] : members_) {
    member.is_new = false;
    member.stored.assignment.clear();
    if (const auto ticket = std::exchange(member.join, std::nullopt)) {
      member.heard(context.now);
      context.results.joins.emplace_back(*ticket, join_result(member));
    }
  }
}

// Each member votes for the first of its protocols that all members offer.
std::string ClassicGroup::select_protocol() const {
  std::map<std::string, std::size_t> votes;
  for (const auto& [id, member] : members_) {
    const auto& protocols = member.stored.protocols;
    const auto common = std::ranges::find_if(protocols, [this](const GroupProtocol& protocol) {
      return supporters_.at(protocol.name) == members_.size();
    });
    if (common != protocols.end()) ++votes[common->name];
  }
  assert(!votes.empty());
  return std::ranges::max_element(votes, {}, [](const auto& each) { return each.second; })->first;
}

GroupJoinResult ClassicGroup::join_result(const Member& member) const {
  GroupJoinResult result{.member_id = member.stored.member_id,
                         .generation = generation_,
                         .protocol_type = protocol_type_,
                         .protocol = protocol_,
                         .leader = leader_};
  if (result.member_id != leader_) return result;
  for (const auto& [id, each] : members_) {
    result.members.push_back({.identity = {id, each.stored.instance_id},
                              .metadata = protocol_metadata(each.stored, protocol_)});
  }
  return result;
}

GroupSyncResult ClassicGroup::sync_result(const Member& member) const {
  return {.protocol_type = protocol_type_,
          .protocol = protocol_,
          .assignment = member.stored.assignment};
}

GroupError ClassicGroup::check_sync(const GroupSyncRequest& request) const {
  const bool any_generation = injected(InjectedFault::kGroupStaleGenerationSyncs);
  if (const GroupError error =
          check_generation(request.member, any_generation ? generation_ : request.generation);
      error != GroupError::kNone)
    return error;
  if (state_ == GroupState::kPreparingRebalance) return GroupError::kRebalanceInProgress;
  if ((!request.protocol_type.empty() && request.protocol_type != protocol_type_) ||
      (!request.protocol.empty() && request.protocol != protocol_))
    return GroupError::kInconsistentProtocol;
  return GroupError::kNone;
}

void ClassicGroup::sync(GroupTicket ticket, GroupSyncRequest request, const Context& context) {
  if (const GroupError error = check_sync(request); error != GroupError::kNone) {
    context.results.syncs.emplace_back(ticket, GroupSyncResult{.error = error});
    return;
  }
  Member& member = members_.at(request.member.member_id);
  member.heard(context.now);
  if (state_ == GroupState::kStable) {
    context.results.syncs.emplace_back(ticket, sync_result(member));
    return;
  }
  reject_waiting(member, GroupError::kRebalanceInProgress, context);
  member.sync = ticket;
  if (request.member.member_id != leader_ || assign(request, context)) return;
  reject_waiting(member, GroupError::kGroupTooLarge, context);
  prepare_rebalance(context);
}

// Returns false, and changes nothing, if the leader's assignment is too large.
bool ClassicGroup::assign(GroupSyncRequest& request, const Context& context) {
  std::size_t bytes = 0;
  for (const auto& [id, assignment] : request.assignments) bytes += assignment.size();
  if (bytes > std::min(limits::kMaxGroupAssignmentBytes, context.room_bytes)) return false;

  for (auto& [id, assignment] : request.assignments) {
    if (const auto found = members_.find(id); found != members_.end())
      found->second.stored.assignment = std::move(assignment);
  }
  state_ = GroupState::kStable;
  phase_deadline_ms_ = kNoGroupDeadline;
  changed_ = true;
  for (auto& [id, member] : members_) {
    assignment_bytes_ += member.stored.assignment.size();
    if (const auto ticket = std::exchange(member.sync, std::nullopt)) {
      member.heard(context.now);
      context.results.syncs.emplace_back(*ticket, sync_result(member));
    }
  }
  return true;
}

// ---- Heartbeats, commits and leaving ----

GroupError ClassicGroup::heartbeat(const MemberIdentity& identity, std::int32_t generation,
                                   GroupTime now) {
  if (const GroupError error = check_generation(identity, generation); error != GroupError::kNone)
    return error;
  members_.at(identity.member_id).heard(now);
  return state_ == GroupState::kPreparingRebalance ? GroupError::kRebalanceInProgress
                                                   : GroupError::kNone;
}

GroupError ClassicGroup::check_commit(const MemberIdentity& identity, std::int32_t generation,
                                      GroupTime now) {
  if (generation < 0 && state_ == GroupState::kEmpty) return GroupError::kNone;
  if (injected(InjectedFault::kGroupStaleGenerationCommits)) generation = generation_;
  if (const GroupError error = check_generation(identity, generation); error != GroupError::kNone)
    return error;
  members_.at(identity.member_id).heard(now);
  return state_ == GroupState::kCompletingRebalance ? GroupError::kRebalanceInProgress
                                                    : GroupError::kNone;
}

GroupError ClassicGroup::leave(const MemberIdentity& identity, const Context& context) {
  if (promised_.contains(identity.member_id)) {
    forget_promise(identity.member_id);
    return GroupError::kNone;
  }
  MemberIdentity leaving = identity;
  if (const auto instance = static_members_.find(identity.instance_id);
      identity.member_id.empty() && instance != static_members_.end())
    leaving.member_id = instance->second;
  if (const GroupError error = check_member(leaving); error != GroupError::kNone) return error;
  remove(leaving.member_id, context);
  prepare_rebalance(context);
  complete_join_if_ready(context);
  return GroupError::kNone;
}

// ---- Time ----

void ClassicGroup::tick(const Context& context) {
  const std::uint64_t now_ms = context.now.steady_ms;
  std::vector<std::string> unused_ids;
  for (const auto& [id, until_ms] : promised_) {
    if (until_ms <= now_ms) unused_ids.push_back(id);
  }
  for (const std::string& id : unused_ids) forget_promise(id);

  // A leader that sends heartbeats but no assignment must not block the group.
  const bool sync_is_late =
      state_ == GroupState::kCompletingRebalance && phase_deadline_ms_ <= now_ms;
  const auto expired = [&](const Member& member) {
    return !member.waits() && (sync_is_late || member.expires_ms <= now_ms);
  };
  if (remove_if(expired, context)) prepare_rebalance(context);

  if (delayed_until_ms_ && *delayed_until_ms_ <= now_ms) delayed_until_ms_.reset();
  if (state_ == GroupState::kPreparingRebalance && phase_deadline_ms_ <= now_ms)
    complete_join(context);
  else
    complete_join_if_ready(context);
}

std::uint64_t ClassicGroup::next_deadline_ms() const {
  std::uint64_t next_ms =
      std::min(phase_deadline_ms_, delayed_until_ms_.value_or(kNoGroupDeadline));
  for (const auto& [id, until_ms] : promised_) next_ms = std::min(next_ms, until_ms);
  for (const auto& [id, member] : members_) {
    if (!member.waits()) next_ms = std::min(next_ms, member.expires_ms);
  }
  return next_ms;
}

void ClassicGroup::restart_timers(GroupTime now) {
  for (auto& [id, member] : members_) member.heard(now);
  if (state_ == GroupState::kPreparingRebalance || state_ == GroupState::kCompletingRebalance)
    phase_deadline_ms_ = rebalance_deadline_ms(now);
}

std::optional<std::set<std::string>> ClassicGroup::subscriptions() const {
  std::set<std::string> all;
  if (!members_.empty() && protocol_type_ != kConsumerProtocolType) return std::nullopt;
  for (const auto& [id, member] : members_) {
    for (const GroupProtocol& protocol : member.stored.protocols) {
      auto topics = subscribed_topics(protocol.metadata);
      if (!topics) return std::nullopt;
      all.merge(*topics);
    }
  }
  return all;
}

}  // namespace andyx::server
