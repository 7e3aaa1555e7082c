#include "server/core/replication/main_core.h"

#include <algorithm>
#include <cassert>
#include <string>

#include "common_generated.h"
#include "protocol/base/count_text.h"
#include "protocol/base/injected_fault.h"

namespace andyx::server {
using protocol::Acks;

namespace {

// A batch that arrives this soon after a commit probably has a producer that waited for it.
constexpr std::uint64_t kQuickSuccessionMs = 1;
constexpr std::uint32_t kQuickBatchesBeforeHolding = 4;

LogEnd log_end_of(const FetchEntry& entry) {
  return {entry.last_epoch, entry.fetch_offset, entry.synced_epoch};
}

}  // namespace

MainCore::MainCore(NodeId self, const ReplicationRecord& record, LocalCopy& copy,
                   std::uint64_t heard_ms, std::uint64_t now_ms, MainOptions options)
    : self_(self),
      epoch_(record.main_epoch),
      copy_(copy),
      options_(options),
      record_(record),
      election_end_(copy.end),
      sent_end_(copy.end),
      heard_ms_(heard_ms) {
  assert(record.main == self);
  adopt_peers(now_ms);
  if (!copy_.is_unconfirmed) adopt_log();
  advance_committed(now_ms);
  if (injected(InjectedFault::kServesBeforeElectionEnd)) serving_ = true;
}

// Keeps what is known of a replica as long as it lives.
void MainCore::adopt_peers(std::uint64_t now_ms) {
  std::vector<Peer> before = std::exchange(peers_, {});
  for (const ReplicaMember& member : record_.replicas) {
    if (member.node == self_) continue;
    const auto known = std::ranges::find(before, member.node, &Peer::node);
    if (known != before.end() && known->incarnation == member.incarnation) {
      peers_.push_back(std::move(*known));
      before.erase(known);
      continue;
    }
    // Somebody new has as long to catch up as somebody who falls behind.
    peers_.push_back({.node = member.node,
                      .incarnation = member.incarnation,
                      .first_version = record_.is_in_sync(member.node) ? 0 : record_.version,
                      .caught_up_ms = now_ms,
                      .probe_ms = now_ms,
                      .probe_end = copy_.end});
  }
  for (Peer& gone : before) {
    if (!gone.parked) continue;
    answer(gone, gone.parked->entry, {.refusal = FetchRefusal::kStaleIncarnation});
  }
}

void MainCore::confirm(std::uint64_t now_ms) {
  assert(copy_.is_unconfirmed && !resigned_);
  copy_.confirm();
  adopt_log();
  advance_committed(now_ms);
  change_set(now_ms);
}

// An ordinary failover needs no synced epoch, because no epoch lies between its own and that of the
// last record. Neither does a log that is known to be committed.
void MainCore::adopt_log() {
  assert(copy_.end == election_end_);
  if (injected(InjectedFault::kSkipsSyncedEpoch)) return;
  needed_epoch_ = copy_.synced_epoch();
  const MainEpoch last_epoch = copy_.epochs.last_epoch();
  if (copy_.committed >= copy_.end || std::max(last_epoch, needed_epoch_) + 1 >= epoch_) return;
  needed_epoch_ = epoch_;
  actions_.emplace_back(StoreSyncedEpoch{{epoch_, last_epoch, copy_.end}});
}

void MainCore::epoch_synced(std::uint64_t now_ms) {
  if (resigned_) return;
  for (Peer& peer : peers_) {  // The lag of a follower that has the whole log begins only now.
    if (peer.matched && peer.durable >= copy_.end) peer.caught_up_ms = now_ms;
  }
  advance_committed(now_ms);
  wake_parked(now_ms, false);
}

// A record of this epoch proves the same as the synced epoch, unless it is truncated later.
bool MainCore::lacks_synced_epoch(Offset durable, MainEpoch synced_epoch) const {
  return durable <= election_end_ && synced_epoch < needed_epoch_;
}

bool MainCore::is_behind(const Peer& peer) const {
  return peer.durable < copy_.end || peer.synced_epoch < copy_.synced_epoch();
}

void MainCore::give_up_waiting(NodeId replica) {
  assert(copy_.end == election_end_ && replica != self_);
  given_up_ = replica;
  unverified_end_ = log_end();
}

std::optional<Recency> MainCore::recency_of(NodeId replica) const {
  const Peer* peer = find_peer(replica);
  return peer != nullptr ? peer->recency : std::nullopt;
}

Status MainCore::may_append(Acks level, std::uint64_t now_ms) const {
  if (copy_.is_unconfirmed)
    return fail(ErrorCode::kNotMain, "the main is still comparing its log with other replicas");
  if (resigned_)
    return fail(ErrorCode::kNotMain, "main epoch " + std::to_string(epoch_) + " has ended");
  if (spent_)
    return fail(ErrorCode::kNotMain,
                "main epoch " + std::to_string(epoch_) +
                    " accepts no more writes after a rejected one; the next epoch will");
  if (needed(level, now_ms) == Acks::quorum && counted_members() < record_.min_in_sync)
    return fail(ErrorCode::kNotInSync,
                count_text(record_.in_sync.size(), "replica is", "replicas are") +
                    " in sync, but min-in-sync is " + std::to_string(record_.min_in_sync));
  return {};
}

// While this node hears nothing of the controller another one may become main: only what the whole
// in-sync set holds is sure to be kept then.
Acks MainCore::needed(Acks level, std::uint64_t now_ms) const {
  return heard_controller(now_ms) ? level : Acks::quorum;
}

void MainCore::appended(Offset end, Acks level, std::uint64_t token, std::uint64_t now_ms) {
  assert(!resigned_ && !spent_ && !copy_.is_unconfirmed && end > copy_.end);
  assert(sent_end_ <= copy_.end);  // no follower has other records at these offsets
  // A parked fetch reports nothing while the log is idle, so a follower's lag begins only now.
  for (Peer& peer : peers_) {
    if (peer.matched && peer.durable >= copy_.end) peer.caught_up_ms = now_ms;
  }
  const bool is_quick =
      copy_.committed == copy_.end && now_ms - committed_ms_ <= kQuickSuccessionMs;
  quick_batches_ = is_quick ? std::min(quick_batches_ + 1, kQuickBatchesBeforeHolding) : 0;
  holds_commit_notice_ = false;
  copy_.epochs.record(epoch_, copy_.end);
  copy_.end = end;
  level = needed(level, now_ms);
  if (level == Acks::none) actions_.emplace_back(AnswerProducer{token, ErrorCode::kOk});
  if (level == Acks::main) main_waiters_.push(end, token);
  if (level == Acks::quorum) quorum_waiters_.push(end, token);
  wake_parked(now_ms, false);
}

void MainCore::duplicate(Offset end, Acks level, std::uint64_t token, std::uint64_t now_ms) {
  assert(end <= copy_.end);
  // Nothing is stored by this request, but its original may be: never "not stored".
  level = needed(level, now_ms);
  const bool too_few =
      level == Acks::quorum && end > copy_.committed && counted_members() < record_.min_in_sync;
  if (resigned_ || too_few) {
    actions_.emplace_back(AnswerProducer{token, ErrorCode::kTimedOut});
    return;
  }
  if (level == Acks::none || injected(InjectedFault::kDuplicateAnsweredEarly)) {
    actions_.emplace_back(AnswerProducer{token, ErrorCode::kOk});
    return;
  }
  (level == Acks::main ? main_waiters_ : quorum_waiters_).push(end, token);
  answer_main_waiters(now_ms);
  answer_waiters(quorum_waiters_, copy_.committed);
}

void MainCore::durable(Offset end, std::uint64_t now_ms) {
  assert(end <= copy_.end);
  if (end <= copy_.durable) return;
  copy_.durable = end;
  if (resigned_) return;
  answer_main_waiters(now_ms);
  advance_committed(now_ms);
}

void MainCore::append_refused(Offset from, std::uint64_t now_ms) {
  if (resigned_ || from >= copy_.end) return;
  assert(from >= copy_.durable);
  const bool sent = sent_end_ > from;
  const ErrorCode error = sent ? ErrorCode::kTimedOut : ErrorCode::kDiskFull;
  fail_waiters(main_waiters_, from, error);
  fail_waiters(quorum_waiters_, from, error);
  copy_.end = from;
  copy_.epochs.truncate(from);
  election_end_ = std::min(election_end_, from);
  if (copy_.synced_epoch() != 0) epoch_synced(now_ms);  // The row applies again.
  if (!sent || spent_ || injected(InjectedFault::kReusesSentOffsets)) return;
  spent_ = true;
  ask_for_new_epoch(now_ms);
}

void MainCore::ask_for_new_epoch(std::uint64_t now_ms) {
  asked_ms_ = now_ms;
  actions_.emplace_back(AskForNewEpoch{});
}

void MainCore::start_advanced(Offset start, std::uint64_t now_ms) {
  assert(start <= copy_.committed);
  if (start <= copy_.start) return;
  copy_.start = start;
  copy_.epochs.trim(start);
  wake_parked(now_ms, false);  // otherwise a failover would bring the deleted messages back
}

void MainCore::image_moved(const ReplicationRecord& record, std::uint64_t now_ms) {
  if (resigned_ || record.main_epoch < epoch_ || record.version < record_.version) return;
  if (record.main_epoch > epoch_) return resign();
  // In a version that this node has skipped, a replica may have been removed, which deletes its
  // data, before it was added again. Without an incarnation, adopt_peers() forgets its progress.
  for (Peer& peer : peers_) {
    if (record.version > record_.version + 1 && !record.is_in_sync(peer.node)) peer.incarnation = 0;
  }
  record_ = record;
  // Whatever was proposed for an earlier version has come to pass by now, or never will.
  if (pending_ && pending_->version < record_.version) {
    pending_.reset();
    joiners_.clear();
  }
  adopt_peers(now_ms);
  advance_committed(now_ms);
  // What waits for more copies than there are may wait for ever (2).
  if (counted_members() < record_.min_in_sync)
    fail_waiters(
        quorum_waiters_, 0,
        injected(InjectedFault::kInFlightNotStored) ? ErrorCode::kNotInSync : ErrorCode::kTimedOut);
  change_set(now_ms);
}

void MainCore::resign() {
  resigned_ = true;
  pending_.reset();
  const ErrorCode error =
      injected(InjectedFault::kAcksAfterEpoch) ? ErrorCode::kOk : ErrorCode::kTimedOut;
  fail_waiters(main_waiters_, 0, error);
  fail_waiters(quorum_waiters_, 0, error);
  for (Peer& peer : peers_) {
    if (peer.parked) answer(peer, peer.parked->entry, {.refusal = FetchRefusal::kWrongEpoch});
  }
}

void MainCore::controller_answered(std::uint64_t asked_ms) {
  heard_ms_ = std::max(heard_ms_, asked_ms);
}

// From when it was asked: the controller counts from when it was asked, too, or later.
bool MainCore::heard_controller(std::uint64_t now_ms) const {
  return !record_.replicated() || now_ms < heard_ms_ + options_.session_ms ||
         injected(InjectedFault::kAcksWhenCutOff);
}

void MainCore::tick(std::uint64_t now_ms) {
  if (resigned_) return;
  holds_commit_notice_ = false;
  wake_parked(now_ms, true);
  change_set(now_ms);
  if (spent_ && now_ms - asked_ms_ >= options_.proposal_retry_ms) ask_for_new_epoch(now_ms);
}

void MainCore::answer_waiters(Waiters& waiters, Offset reached) {
  waiters.pop(reached, [&](std::uint64_t token) {
    actions_.emplace_back(AnswerProducer{token, ErrorCode::kOk});
  });
}

// What is needed at the moment of answering: a process that was stopped wakes up stale (5).
void MainCore::answer_main_waiters(std::uint64_t now_ms) {
  if (heard_controller(now_ms)) return answer_waiters(main_waiters_, copy_.durable);
  main_waiters_.pop(copy_.durable,
                    [&](std::uint64_t token) { quorum_waiters_.push(copy_.durable, token); });
}

void MainCore::fail_waiters(Waiters& waiters, Offset from, ErrorCode error) {
  waiters.fail_from(
      from, [&](std::uint64_t token) { actions_.emplace_back(AnswerProducer{token, error}); });
}

// ---- The in-sync set ----
// What is committed, and who has to hold it: the in-sync set and its changes.

// Only what the metadata says counts towards min-in-sync (2).
std::size_t MainCore::counted_members() const {
  return record_.in_sync.size() +
         (injected(InjectedFault::kGrowBeforeMetadata) ? joiners_.size() : 0);
}

// Everybody who may be in the set as the controller knows it: the set that the image shows, and
// whoever was proposed since (3).
bool MainCore::required(NodeId node) const {
  if (injected(InjectedFault::kShrinkBeforeMetadata) && pending_ &&
      std::ranges::find(pending_->in_sync, node, &SetProposal::Member::node) ==
          pending_->in_sync.end())
    return false;
  if (record_.is_in_sync(node) || node == admitted_) return true;
  return std::ranges::find(joiners_, node) != joiners_.end() &&
         !injected(InjectedFault::kJoinerNotRequired);
}

// An eligible replica can be elected, so nothing is committed until the controller has released it.
bool MainCore::has_eligible() const {
  return !record_.eligible.empty() && !injected(InjectedFault::kEligibleForEver);
}

bool MainCore::waits_for(NodeId replica) const {
  return required(replica) || counted_members() < record_.min_in_sync;
}

void MainCore::advance_committed(std::uint64_t now_ms) {
  if (resigned_ || copy_.is_unconfirmed) return;
  if ((counted_members() < record_.min_in_sync || has_eligible()) &&
      !injected(InjectedFault::kCommitBelowMinInSync))
    return;
  Offset committed = copy_.durable;
  bool lacks_row = copy_.synced_epoch() < needed_epoch_;
  for (const Peer& peer : peers_) {
    if (!required(peer.node)) continue;
    if (!peer.matched && !injected(InjectedFault::kUnmatchedCounts)) return;
    committed = std::min(committed, peer.durable);
    lacks_row = lacks_row || peer.synced_epoch < needed_epoch_;
  }
  // A part of the inherited log can look older than a snapshot that lacks this part. A record of
  // this epoch replaces the rows only if it is committed too, because it could else be truncated.
  const bool is_unproved = committed < election_end_ || (committed == election_end_ && lacks_row);
  if (committed > copy_.committed && !is_unproved) {
    copy_.committed = committed;
    committed_moved(now_ms);
  }
  if (!serving_ && copy_.committed >= election_end_ && record_.is_in_sync(self_)) {
    serving_ = true;
    actions_.emplace_back(ServingBegins{});
  }
}

void MainCore::committed_moved(std::uint64_t now_ms) {
  committed_ms_ = now_ms;
  holds_commit_notice_ = options_.holds_commit_notices && copy_.committed == copy_.end &&
                         quick_batches_ == kQuickBatchesBeforeHolding;
  actions_.emplace_back(CommittedMoved{copy_.committed});
  answer_waiters(quorum_waiters_, copy_.committed);
  wake_parked(now_ms, false);
}

std::uint64_t MainCore::lag_ms(const Peer& peer, std::uint64_t now_ms) const {
  return now_ms > peer.caught_up_ms && is_behind(peer) ? now_ms - peer.caught_up_ms : 0;
}

bool MainCore::must_leave(NodeId node, std::uint64_t now_ms) const {
  const Peer* peer = find_peer(node);
  const ReplicaMember* member = record_.find(node);
  if (peer == nullptr || member == nullptr || member->observer || !member->alive) return true;
  // The writes have already waited for the verdict on an unreachable node. After an election, they
  // wait for its first fetch only until another replica can take its place.
  const auto can_replace = [this](const Peer& other) {
    const ReplicaMember& replica = *record_.find(other.node);
    return other.matched && replica.alive && !replica.observer && !replica.is_unreachable;
  };
  if (member->is_unreachable && !peer->matched && std::ranges::any_of(peers_, can_replace))
    return true;
  const std::uint64_t limit_ms = options_.max_lag_ms / (member->is_unreachable ? 3 : 1);
  return (peer->matched ? lag_ms(*peer, now_ms) : now_ms - peer->caught_up_ms) > limit_ms;
}

// A slow or unstable node is left out only if the rest of the set still has min-in-sync members,
// two disks, and two zones if that node would add the second.
bool MainCore::can_spare(const ReplicaMember& member, const std::vector<NodeId>& set) const {
  if (!member.delays_commits || member.node == self_) return false;
  const std::uint32_t own_zone = record_.find(self_)->zone;
  std::uint32_t others = 0;
  bool keeps_zones = member.zone == own_zone;
  for (const NodeId node : set) {
    if (node == member.node) continue;
    ++others;
    keeps_zones = keeps_zones || record_.find(node)->zone != own_zone;
  }
  return others >= std::max(record_.min_in_sync, 2U) && keeps_zones;
}

// Has it kept up, for long enough? Where copies are missing nothing is waited for.
bool MainCore::may_join(Peer& peer, std::uint64_t now_ms) {
  const ReplicaMember* member = record_.find(peer.node);
  // Under steady writes, even a follower that keeps up shows a lag of up to four round trips: a
  // record waits one for the next fetch, is confirmed after another, and the lag spans two probes.
  const std::uint64_t transit_ms = std::min(4 * peer.round_trip_ms, options_.max_lag_ms / 3);
  const bool keeps_up = member != nullptr && member->alive && !member->observer &&
                        !keeps_out(*member) && peer.matched &&
                        lag_ms(peer, now_ms) <= options_.join_lag_ms + transit_ms;
  if (!keeps_up) {
    peer.joinable_since_ms.reset();
    return false;
  }
  if (!peer.joinable_since_ms) peer.joinable_since_ms = now_ms;
  return record_.in_sync.size() < record_.min_in_sync ||
         (peer.has_caught_up && now_ms - *peer.joinable_since_ms >= options_.join_after_ms);
}

// It has to hold all that was ever committed. The new main does not know how much that is until its
// log end at election is committed, but it is not more than that (4).
bool MainCore::holds_enough(const Peer& peer) const {
  const Offset needed = injected(InjectedFault::kJoinsBelowElectionEnd)
                            ? copy_.committed
                            : std::max(copy_.committed, election_end_);
  return peer.durable >= needed && !lacks_synced_epoch(peer.durable, peer.synced_epoch);
}

// An unconfirmed main must propose nothing, because the eligible replicas would then be forgotten.
void MainCore::change_set(std::uint64_t now_ms) {
  if (resigned_ || copy_.is_unconfirmed) return;
  if (pending_) {
    pursue_pending(now_ms);
    if (!injected(InjectedFault::kTwoPendingChanges)) return;
  }
  std::vector<NodeId> members;
  for (const NodeId node : record_.in_sync) {
    if (node == self_ || !must_leave(node, now_ms)) members.push_back(node);
  }
  for (const ReplicaMember& member : record_.replicas) {
    if (can_spare(member, members)) std::erase(members, member.node);
  }
  const bool releases_eligible = has_eligible() && members.size() >= record_.min_in_sync;
  if (members.size() < record_.in_sync.size() || releases_eligible) {
    admitted_ = 0;
    propose(members, now_ms);
    return advance_committed(now_ms);
  }
  admit(now_ms);
  const Peer* joiner = find_peer(admitted_);
  if (joiner == nullptr || !holds_enough(*joiner)) return;
  joiners_.push_back(admitted_);
  members.push_back(std::exchange(admitted_, 0));
  propose(members, now_ms);
}

// While writes go on, a replica that keeps up is still always a moment behind what is committed
// without it. So commits wait for it first; when it holds all, it is proposed.
void MainCore::admit(std::uint64_t now_ms) {
  const NodeId before = std::exchange(admitted_, 0);
  for (Peer& peer : peers_) {
    if (record_.is_in_sync(peer.node) || std::ranges::find(joiners_, peer.node) != joiners_.end())
      continue;
    // All are looked at, for the time that they have kept up.
    if (may_join(peer, now_ms) && (admitted_ == 0 || peer.node == before)) admitted_ = peer.node;
  }
  if (before != 0 && admitted_ != before) advance_committed(now_ms);
}

// Its outcome is not known. A joiner that cannot join any more would hold up every commit: so the
// set as it is is proposed for the same version, and one of the two comes to pass.
void MainCore::pursue_pending(std::uint64_t now_ms) {
  for (const NodeId joiner : joiners_) {
    const Peer* peer = find_peer(joiner);
    const auto named = std::ranges::find(pending_->in_sync, joiner, &SetProposal::Member::node);
    if (named == pending_->in_sync.end()) continue;  // withdrawn already
    const bool as_proposed = peer != nullptr && peer->incarnation == named->incarnation;
    if (as_proposed && !must_leave(joiner, now_ms)) continue;
    return propose(record_.in_sync, now_ms);
  }
  if (now_ms - proposed_ms_ < options_.proposal_retry_ms) return;
  std::vector<NodeId> members;  // who has restarted meanwhile is proposed in its new life
  for (const SetProposal::Member& member : pending_->in_sync) members.push_back(member.node);
  propose(members, now_ms);
}

void MainCore::propose(const std::vector<NodeId>& members, std::uint64_t now_ms) {
  SetProposal proposal{
      .main = self_, .main_epoch = epoch_, .version = record_.version, .in_sync = {}};
  for (const NodeId node : members)
    proposal.in_sync.push_back({.node = node, .incarnation = record_.find(node)->incarnation});
  if (injected(InjectedFault::kTwoPendingChanges))
    std::erase_if(joiners_,
                  [&](NodeId node) { return std::ranges::find(members, node) == members.end(); });
  pending_ = std::move(proposal);
  proposed_ms_ = now_ms;
  actions_.emplace_back(ProposeSet{*pending_});
}

// ---- Fetches of replicas ----
// The fetches of replicas: do the logs match, what is new, who waits.

MainCore::Peer* MainCore::find_peer(NodeId node) {
  const auto found = std::ranges::find(peers_, node, &Peer::node);
  return found == peers_.end() ? nullptr : &*found;
}

const MainCore::Peer* MainCore::find_peer(NodeId node) const {
  const auto found = std::ranges::find(peers_, node, &Peer::node);
  return found == peers_.end() ? nullptr : &*found;
}

std::optional<Offset> MainCore::durable_of(NodeId replica) const {
  const Peer* peer = find_peer(replica);
  return peer != nullptr && peer->matched ? std::optional(peer->durable) : std::nullopt;
}

std::optional<FetchRefusal> MainCore::refusal_of(const FetchEntry& entry) const {
  if (resigned_ || entry.main_epoch != epoch_) return FetchRefusal::kWrongEpoch;
  const Peer* peer = find_peer(entry.replica);
  if (peer == nullptr || (entry.version != 0 && entry.version < peer->first_version))
    return FetchRefusal::kUnknownReplica;
  if (peer->incarnation != entry.incarnation && !injected(InjectedFault::kStaleIncarnationCounts))
    return FetchRefusal::kStaleIncarnation;
  if (entry.durable > entry.fetch_offset || entry.last_epoch > epoch_ ||
      (entry.progress_only && entry.durable > copy_.end))
    return FetchRefusal::kMalformed;
  return std::nullopt;
}

bool MainCore::is_stale(const FetchEntry& entry) const {
  return refusal_of(entry) || entry.request <= find_peer(entry.replica)->last_request;
}

bool MainCore::is_more_recent(Peer& peer, const FetchEntry& entry) {
  const Recency recency = server::recency_of(log_end_of(entry), log_end());
  if (is_ahead(recency) && injected(InjectedFault::kTruncatesRecentLog)) return false;
  if (std::exchange(peer.recency, recency) != recency) actions_.emplace_back(RecencyChanged{});
  return is_ahead(recency);
}

void MainCore::compare_late(const FetchEntry& entry) {
  given_up_ = 0;
  FetchAnswer unused;
  if (entry.fetch_offset == 0 || entry.last_epoch == 0 || match(entry, unused) ||
      !is_ahead(server::recency_of(log_end_of(entry), unverified_end_)))
    return;
  actions_.emplace_back(RecordsDiscarded{entry.last_epoch,
                                         std::min(unverified_end_.offset, entry.fetch_offset - 1),
                                         entry.fetch_offset});
}

// Are the logs the same below the replica's end? If not, `answer` says what the replica needs to
// find out up to where they are.
bool MainCore::match(const FetchEntry& entry, FetchAnswer& answer) const {
  answer.kind = FetchAnswer::Kind::kReset;
  if (entry.fetch_offset < copy_.start) return false;
  if (entry.last_epoch == 0) {
    // It holds nothing. Further on than here it would lack what is still kept here.
    if (entry.fetch_offset > copy_.start) return false;
    answer.kind = FetchAnswer::Kind::kMatched;
    return true;
  }
  const auto known = copy_.epochs.end_of(entry.last_epoch, copy_.end);
  if (!known) {
    // The table has a size limit. A follower that is copying the records before it still matches.
    if (!find_peer(entry.replica)->matched ||
        entry.fetch_offset > copy_.epochs.end_through(entry.last_epoch, copy_.end))
      return false;
    answer.kind = FetchAnswer::Kind::kMatched;
    return true;
  }
  const bool matched = known->epoch == entry.last_epoch && entry.fetch_offset <= known->end;
  answer.kind = matched ? FetchAnswer::Kind::kMatched : FetchAnswer::Kind::kDiverged;
  answer.epoch = known->epoch;
  answer.epoch_end = known->end;
  return matched;
}

void MainCore::fetch(const FetchEntry& entry, std::uint64_t deadline_ms, std::uint64_t now_ms) {
  Peer nobody{.node = entry.replica};
  if (const auto refusal = refusal_of(entry)) {
    if (!entry.progress_only) answer(nobody, entry, {.refusal = *refusal});
    return;
  }
  Peer& peer = *find_peer(entry.replica);
  if (entry.progress_only) {
    if (peer.matched || injected(InjectedFault::kUnmatchedCounts))
      reached(peer, entry.durable, entry.synced_epoch, now_ms);
    return;
  }
  if (entry.request <= peer.last_request) return;  // overtaken by a newer one
  peer.last_request = entry.request;
  peer.parked.reset();
  if (entry.replica == given_up_) compare_late(entry);
  if (copy_.is_unconfirmed && is_more_recent(peer, entry))
    return answer(peer, entry, {.refusal = FetchRefusal::kMoreRecent});
  FetchAnswer why;
  if (!match(entry, why)) {
    if (injected(InjectedFault::kUnmatchedCounts))
      reached(peer, std::min(entry.durable, copy_.end), 0, now_ms);
    answer(peer, entry, why);
    return;
  }
  peer.matched = true;
  if (const auto since_ms = std::exchange(peer.responded_ms, std::nullopt))
    peer.round_trip_ms = now_ms - *since_ms;
  reached(peer, entry.durable, entry.synced_epoch, now_ms);
  if (!answer_if_news(peer, entry, deadline_ms <= now_ms, now_ms))
    peer.parked = Parked{.entry = entry, .deadline_ms = deadline_ms};
}

// The entry by value: it may be the one that is parked.
void MainCore::answer(Peer& peer, FetchEntry entry, FetchAnswer answer) {
  // A follower that knows a later epoch would drop the rejection, and wait for its timeout.
  answer.main_epoch = answer.kind == FetchAnswer::Kind::kRefused ? entry.main_epoch : epoch_;
  answer.incarnation = entry.incarnation;
  answer.request = entry.request;
  answer.start = copy_.start;
  answer.durable = copy_.durable;
  answer.committed = copy_.committed;
  answer.marks = copy_.marks;
  peer.told_committed = copy_.committed;
  peer.told_start = copy_.start;
  peer.parked.reset();
  actions_.emplace_back(AnswerFetch{.replica = entry.replica, .answer = answer});
}

// Of an entry that matches.
bool MainCore::answer_if_news(Peer& peer, const FetchEntry& entry, bool at_any_rate,
                              std::uint64_t now_ms) {
  const bool news = entry.fetch_offset < copy_.end || peer.told_start < copy_.start ||
                    std::max(peer.told_synced_epoch, peer.synced_epoch) < copy_.synced_epoch() ||
                    (peer.told_committed < copy_.committed && !holds_commit_notice_);
  if (!news && !at_any_rate) return false;
  sent_end_ = std::max(sent_end_, copy_.end);
  peer.responded_ms = now_ms;
  peer.told_synced_epoch = copy_.synced_epoch();
  answer(peer, entry,
         {.kind = FetchAnswer::Kind::kMatched,
          .from = entry.fetch_offset,
          .to = copy_.end,
          .synced_epoch = copy_.synced_epoch()});
  return true;
}

void MainCore::respond_to_parked(std::uint64_t now_ms) {
  holds_commit_notice_ = false;
  for (Peer& peer : peers_) peer.told_start = 0;
  wake_parked(now_ms, false);
}

void MainCore::wake_parked(std::uint64_t now_ms, bool deadlines) {
  for (Peer& peer : peers_) {
    if (!peer.parked) continue;
    const Parked parked = *peer.parked;
    answer_if_news(peer, parked.entry, deadlines && parked.deadline_ms <= now_ms, now_ms);
  }
}

// The replica holds everything below `durable` as durably as it can.
void MainCore::reached(Peer& peer, Offset durable, MainEpoch synced_epoch, std::uint64_t now_ms) {
  assert(peer.matched);  // otherwise, its offsets may refer to other records
  peer.durable = std::max(peer.durable, durable);
  if (durable == election_end_) peer.synced_epoch = std::max(peer.synced_epoch, synced_epoch);
  const bool awaits_row = peer.durable >= copy_.end && is_behind(peer);
  if (!is_behind(peer)) peer.caught_up_ms = now_ms;
  if (peer.durable >= peer.probe_end && !awaits_row) {
    peer.has_caught_up = true;
    peer.caught_up_ms = std::max(peer.caught_up_ms, peer.probe_ms);
    peer.probe_ms = now_ms;
    peer.probe_end = copy_.end;
  }
  advance_committed(now_ms);
  if (peer.node == admitted_) change_set(now_ms);
}

}  // namespace andyx::server
