#include "server/core/replication/comparison.h"

#include <algorithm>
#include <cassert>

#include "protocol/base/injected_fault.h"

namespace andyx::server {
namespace {

enum class Standing : std::uint8_t {
  kUnknown,     // it has not fetched both logs
  kNotAhead,    // in either log
  kSuperior,    // it is ahead in one log, and not behind in the other
  kCatchingUp,  // it is ahead in one log, and behind in the other
};

Standing standing_of(const ComparedReplica& replica) {
  if (!replica.messages || !replica.internal) return Standing::kUnknown;
  const auto [least, most] = std::minmax(*replica.messages, *replica.internal);
  if (!is_ahead(most)) return Standing::kNotAhead;
  return least == Recency::kBehind ? Standing::kCatchingUp : Standing::kSuperior;
}

bool has_later_epoch(const ComparedReplica& replica) {
  return replica.messages == Recency::kLaterEpoch || replica.internal == Recency::kLaterEpoch;
}

bool is_member_of(const ReplicationRecord& record, NodeId node) {
  return record.is_in_sync(node) || record.is_eligible(node);
}

// Each node is 0 if there is none of its kind.
struct MemberFindings {
  bool is_complete = false;                          // a member is not ahead of the main
  NodeId superior = 0, catching_up = 0, silent = 0;  // these are online
  NodeId doubtful = 0;               // it is superior, but damaged or of a later epoch
  NodeId offline = 0, given_up = 0;  // these are offline
};

MemberFindings examine_members(const ComparisonInput& input) {
  MemberFindings found;
  for (const ComparedReplica& replica : input.others) {
    if (!is_member_of(input.record, replica.node)) continue;
    const Standing standing = standing_of(replica);
    if (standing == Standing::kNotAhead)
      found.is_complete = true;
    else if (!input.record.find(replica.node)->alive)
      (replica.is_given_up ? found.given_up : found.offline) = replica.node;
    else if (standing == Standing::kUnknown)
      found.silent = replica.node;
    else if (standing == Standing::kCatchingUp)
      found.catching_up = replica.node;
    else if (has_later_epoch(replica) || replica.is_damaged)
      found.doubtful = replica.node;
    else if (found.superior == 0 || input.record.is_in_sync(replica.node))
      found.superior = replica.node;
  }
  return found;
}

// Chooses the best log that is left after the members have been given up. Because of the synced
// epoch, a log of a later epoch lacks no committed record that the main has.
ComparisonVerdict judge_without_members(const ComparisonInput& input, NodeId awaited) {
  using enum ComparisonVerdict::Kind;
  ComparisonVerdict verdict{kServeUnverified, awaited};
  for (const ComparedReplica& replica : input.others) {
    const ReplicaMember& member = *input.record.find(replica.node);
    const Standing standing = standing_of(replica);
    if (!member.alive || member.observer || replica.is_damaged || standing <= Standing::kNotAhead)
      continue;
    if (standing == Standing::kCatchingUp) return {kWait, replica.node};
    if (verdict.kind != kForceElection || has_later_epoch(replica))
      verdict = {kForceElection, replica.node};
  }
  return verdict;
}

}  // namespace

Recency recency_of(LogEnd other, LogEnd own) {
  if (other.last_epoch == own.last_epoch && other.offset == own.offset) return Recency::kEqual;
  const MainEpoch others = std::max(other.last_epoch, other.synced_epoch);
  const MainEpoch ours = std::max(own.last_epoch, own.synced_epoch);
  if (others != ours && others != 0 && ours != 0)
    return others > ours ? Recency::kLaterEpoch : Recency::kBehind;
  if (other.offset == own.offset) return Recency::kEqual;
  return other.offset > own.offset ? Recency::kLonger : Recency::kBehind;
}

bool has_other_member(const ReplicationRecord& record) {
  return std::ranges::any_of(record.replicas, [&](const ReplicaMember& member) {
    return member.node != record.main && is_member_of(record, member.node);
  });
}

ComparisonVerdict judge_comparison(const ComparisonInput& input) {
  using enum ComparisonVerdict::Kind;
  assert(input.others.size() + 1 == input.record.replicas.size());
  if (!has_other_member(input.record) || injected(InjectedFault::kTrustsOwnDisk)) return {kServe};
  const MemberFindings found = examine_members(input);
  const bool is_complete = found.is_complete || input.stopped_cleanly;
  const bool is_patient = input.waited_ms < input.patience_ms;
  if (is_complete && !is_patient) return {kServe};
  // A member that is ahead can also have messages that were acknowledged with acks main.
  if (found.superior != 0) return {kHandOver, found.superior};
  // A snapshot can have a later epoch too, in records that were truncated after it was taken.
  // Another member may still show that the main is complete.
  if (found.doubtful != 0 && !is_complete) {
    if (found.silent != 0 && is_patient) return {kWait, found.silent};
    return {kHandOver, found.doubtful};
  }
  if (found.catching_up != 0) return {kWait, found.catching_up};
  if (is_complete) return {found.silent != 0 || input.is_damaged ? kWait : kServe, found.silent};

  if (found.silent == 0 && injected(InjectedFault::kIgnoresOfflineMembers)) return {kServe};
  const NodeId missing = found.silent != 0 ? found.silent : found.offline;
  const NodeId awaited = missing != 0 ? missing : found.given_up;
  assert(awaited != 0);
  if (is_patient || (missing != 0 && !input.accepts_loss)) return {kWait, awaited};
  return judge_without_members(input, awaited);
}

}  // namespace andyx::server
