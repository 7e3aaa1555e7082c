#include "raft/core/raft.h"

#include <algorithm>

#include "raft/core/describe.h"
#include "raft/core/injected_fault.h"
#include "raft/core/raft_say.h"

namespace andyx::raft {
namespace {

Config normalized(Config config) {
  if (config.max_uncommitted_bytes == 0) {
    config.max_uncommitted_bytes = kNoLimit;
  }
  if (config.max_applying_bytes == 0) {
    config.max_applying_bytes = std::max<std::uint64_t>(config.max_append_bytes, 1);
  }
  return config;
}

// Could a peer that works have sent this?
bool well_formed(const Message& message) {
  if (message.term > kMaxTerm || message.log_term > kMaxTerm) {
    return false;
  }
  if (message.type == MessageType::kSnapshot) {
    return message.snapshot != nullptr;
  }
  if (message.type == MessageType::kPropose) {
    return !message.entries.empty();
  }
  if (message.type != MessageType::kAppend) {
    return true;
  }
  EntryId previous{.term = message.log_term, .index = message.index};
  for (const Entry& entry : message.entries) {
    if (entry.index != previous.index + 1 || entry.term < previous.term ||
        (message.term != 0 && entry.term > message.term)) {
      return false;
    }
    previous = {.term = entry.term, .index = entry.index};
  }
  return true;
}

}  // namespace

Raft::Raft(const Config& config)
    : config_(normalized(config)),
      log_(*config.storage, *config.logger, config_.max_applying_bytes) {
  const LogStorage::InitialState initial = config.storage->initial_state();
  auto membership = restore_membership(initial.conf, log_.last_index(),
                                       config_.max_inflight_appends, config_.max_inflight_bytes);
  if (!membership) {
    config_.logger->panic("unable to restore config: " + membership.error());
  }
  switch_to(*std::move(membership));
  if (!initial.hard.empty()) {
    if (initial.hard.commit < log_.committed() || initial.hard.commit > log_.last_index()) {
      config_.logger->panic(concat(Hex{id()}, " state.commit ", initial.hard.commit,
                                   " is out of range [", log_.committed(), ", ", log_.last_index(),
                                   "]"));
    }
    log_.recover_committed(initial.hard.commit);
    term_ = initial.hard.term;
    vote_ = initial.hard.vote;
    restart_lease_ = config_.read_only == ReadOnly::kLease;
  }
  if (config.applied > 0) {
    log_.applied_to(config.applied, 0);
  }
  become_follower(term_, kNone);
  if (config_.logger->enabled(LogLevel::kInfo)) {
    std::string peers;
    for (const PeerId voter : membership_.config.voters.all()) {
      peers += concat(peers.empty() ? "" : ",", Hex{voter});
    }
    const EntryId last = log_.last();
    say(LogLevel::kInfo, "newRaft ", Hex{id()}, " [peers: [", peers, "], term: ", term_,
        ", commit: ", log_.committed(), ", applied: ", log_.applied(), ", lastindex: ", last.index,
        ", lastterm: ", last.term, "]");
  }
}

NodeStatus Raft::status() const {
  NodeStatus status{.id = id(),
                    .hard = hard_state(),
                    .soft = soft_state(),
                    .applied = log_.applied(),
                    .last_index = log_.last_index(),
                    .lead_transferee = transferee_,
                    .conf = membership_.config.state(),
                    .progress = {}};
  if (role_ == Role::kLeader) {
    for (const auto& [peer, progress] : membership_.progress) {
      status.progress.emplace(peer, view_of(progress));
    }
  }
  return status;
}

// A message of a higher term ends this one's; of a lower term it is ignored, or answered so that
// its sender learns of the higher.
StepResult Raft::step(Message message) {
  if (!well_formed(message)) {
    say(LogLevel::kWarn, Hex{id()}, " refused a malformed ", text(message.type), " from ",
        Hex{message.from});
    return std::unexpected(StepError::kMalformed);
  }
  if (message.term > term_) {
    if (!step_higher_term(message)) {
      return {};
    }
  } else if (message.term != 0 && message.term < term_) {
    step_lower_term(message);
    return {};
  }
  return step_in_term(message);
}

bool Raft::step_higher_term(const Message& message) {
  const bool asks_for_vote =
      message.type == MessageType::kVote || message.type == MessageType::kPreVote;
  if (asks_for_vote && !message.transfer && in_lease()) {
    // Heard from a leader within the minimum election timeout: neither the term nor the vote.
    if (config_.logger->enabled(LogLevel::kInfo)) {
      say(LogLevel::kInfo, Hex{id()}, " ", log_position(log_.last()), " ignored ",
          text(message.type), " from ", Hex{message.from}, " [logterm: ", message.log_term,
          ", index: ", message.index, "] at term ", term_,
          ": lease is not expired (remaining ticks: ", config_.election_ticks - election_elapsed_,
          ")");
    }
    return false;
  }
  if (message.type == MessageType::kPreVote ||
      (message.type == MessageType::kPreVoteReply && !message.reject)) {
    return true;  // terms that may never come
  }
  say(LogLevel::kInfo, Hex{id()}, " [term: ", term_, "] received a ", text(message.type),
      " message with higher term from ", Hex{message.from}, " [term: ", message.term, "]");
  const bool from_leader = message.type == MessageType::kAppend ||
                           message.type == MessageType::kHeartbeat ||
                           message.type == MessageType::kSnapshot;
  become_follower(message.term, from_leader ? message.from : kNone);
  return true;
}

void Raft::step_lower_term(Message& message) {
  const bool from_leader =
      message.type == MessageType::kHeartbeat || message.type == MessageType::kAppend;
  if ((config_.check_quorum || config_.pre_vote) && from_leader) {
    // With check-quorum or pre-vote a peer that has been away with a higher term cannot depose the
    // leader by asking for votes: this answer does it.
    send({.type = MessageType::kAppendReply, .to = message.from});
  } else if (message.type == MessageType::kPreVote) {
    // Without an answer, peers of which some use pre-vote could wait for each other for ever.
    if (config_.logger->enabled(LogLevel::kInfo)) {
      say(LogLevel::kInfo, Hex{id()}, " ", log_position(log_.last()), " rejected ",
          text(message.type), " from ", Hex{message.from}, " [logterm: ", message.log_term,
          ", index: ", message.index, "] at term ", term_);
    }
    send({.type = MessageType::kPreVoteReply, .to = message.from, .term = term_, .reject = true});
  } else if (message.type == MessageType::kStorageAppendReply) {
    if (message.index != 0) {
      // Later writes of this term may have overwritten these entries: see storage_append_done.
      say(LogLevel::kInfo, Hex{id()}, " [term: ", term_, "] ignored entry appends from a ",
          text(message.type), " message with lower term [term: ", message.term, "]");
    }
    if (message.snapshot) {
      applied_snapshot(*message.snapshot);  // what is committed holds in every term
    }
  } else if ((injected(InjectedFault::kMatchFromStaleReply) &&
              message.type == MessageType::kAppendReply) ||
             (injected(InjectedFault::kStaleVoteCounts) &&
              message.type == MessageType::kVoteReply)) {
    static_cast<void>(step_in_term(message));
  } else {
    say(LogLevel::kInfo, Hex{id()}, " [term: ", term_, "] ignored a ", text(message.type),
        " message with lower term from ", Hex{message.from}, " [term: ", message.term, "]");
  }
}

StepResult Raft::step_in_term(Message& message) {
  switch (message.type) {
    case MessageType::kHup:
      hup(config_.pre_vote ? Campaign::kPreElection : Campaign::kElection);
      return {};
    case MessageType::kStorageAppendReply:
      storage_append_done(message);
      return {};
    case MessageType::kStorageApplyReply:
      storage_apply_done(message);
      return {};
    case MessageType::kVote:
    case MessageType::kPreVote:
      consider_vote(message);
      return {};
    default:
      break;
  }
  switch (role_) {
    case Role::kFollower:
      return step_follower(message);
    case Role::kCandidate:
    case Role::kPreCandidate:
      return step_candidate(message);
    case Role::kLeader:
      return step_leader(message);
  }
  return {};
}

// The reply carries the term in which the write was asked for. In a later term it does not count
// (step_lower_term): the same entries may have been overwritten by another leader and written
// again, and the overwriting write may still be on its way to the disk. The writes of the later
// term confirm them.
void Raft::storage_append_done(const Message& message) {
  if (message.index != 0) {
    log_.unstable().stable_to(message.log_term, message.index);
  }
  if (message.snapshot) {
    applied_snapshot(*message.snapshot);
  }
}

void Raft::storage_apply_done(const Message& message) {
  if (message.entries.empty()) {
    return;
  }
  applied_to(message.entries.back().index, encoded_bytes(message.entries));
  uncommitted_bytes_ -= std::min(uncommitted_bytes_, payload_bytes(message.entries));
}

void Raft::applied_snapshot(const Snapshot& snapshot) {
  log_.unstable().stable_snapshot_to(snapshot.meta.index);
  applied_to(snapshot.meta.index, 0);
}

void Raft::applied_to(Index index, std::uint64_t bytes) {
  const Index applied = std::max(index, log_.applied());
  log_.applied_to(applied, bytes);
  if (!membership_.config.auto_leave || applied < pending_conf_index_ || role_ != Role::kLeader) {
    return;
  }
  // An empty change is never refused for its size; while a transfer is under way it is, and tried
  // again with the next entry that is applied.
  Message leave{.type = MessageType::kPropose};
  leave.entries.push_back({.type = EntryType::kConfChangeV2});
  if (step(std::move(leave))) {
    say(LogLevel::kInfo, "initiating automatic transition out of joint configuration ",
        membership_.config.text());
  } else {
    say(LogLevel::kDebug, "not initiating automatic transition out of joint configuration ",
        membership_.config.text(), ": ", text(StepError::kProposalDropped));
  }
}

// Votes and acknowledgements must not leave before what they stand for is durable; all rejections
// too, as they may follow from state that is not. Nor may a candidate ask: a grant for the log's
// end of now could come back after a crash that has cut it.
void Raft::send(Message message) {
  if (message.from == kNone) {
    message.from = id();
  }
  const bool election =
      message.type == MessageType::kVote || message.type == MessageType::kVoteReply ||
      message.type == MessageType::kPreVote || message.type == MessageType::kPreVoteReply;
  const bool forwarded =
      message.type == MessageType::kPropose || message.type == MessageType::kReadIndex;
  if (!election && !forwarded) {
    message.term = term_;
  }
  const bool asks = message.type == MessageType::kVote && config_.async_storage_writes;
  if (message.type == MessageType::kAppendReply || message.type == MessageType::kVoteReply ||
      message.type == MessageType::kPreVoteReply || (asks && !config_.as_etcd)) {
    messages_after_append_.push_back(std::move(message));
  } else {
    messages_.push_back(std::move(message));
  }
}

Progress* Raft::progress(PeerId peer) {
  const auto at = membership_.progress.find(peer);
  return at == membership_.progress.end() ? nullptr : &at->second;
}

Progress Raft::fresh_progress(Index next) const {
  return {next, config_.max_inflight_appends, config_.max_inflight_bytes};
}

// The leader acknowledges its own entries like a follower, once they are durable.
bool Raft::append_entries(std::vector<Entry>& entries) {
  const Index last = log_.last_index();
  for (std::size_t at = 0; at < entries.size(); at++) {
    entries[at].term = term_;
    entries[at].index = last + 1 + at;
  }
  if (!account_uncommitted(entries)) {
    say(LogLevel::kWarn, Hex{id()},
        " appending new entries to log would exceed uncommitted entry size limit; dropping "
        "proposal");
    return false;
  }
  log_.append(entries);
  send({.type = MessageType::kAppendReply, .to = id(), .index = last + entries.size()});
  return true;
}

std::string Raft::log_position(EntryId last) const {
  return concat("[logterm: ", last.term, ", index: ", last.index, ", vote: ", Hex{vote_}, "]");
}

// ---- Roles ----

void Raft::reset(Term term) {
  if (term_ != term) {
    term_ = term;
    vote_ = kNone;
  }
  leader_ = kNone;
  election_elapsed_ = 0;
  heartbeat_elapsed_ = 0;
  randomized_timeout_ = config_.election_ticks + config_.draw(config_.election_ticks);
  transferee_ = kNone;
  lease_void_ = false;
  votes_.clear();
  const Index last = log_.last_index();
  for (auto& [peer, progress] : membership_.progress) {
    const bool learner = progress.learner;
    progress = fresh_progress(last + 1);
    progress.learner = learner;
    progress.match = peer == id() ? last : 0;
  }
  pending_conf_index_ = 0;
  uncommitted_bytes_ = 0;
  reads_ = {};
  pending_reads_.clear();
}

void Raft::become_follower(Term term, PeerId leader) {
  reset(term);
  leader_ = leader;
  role_ = Role::kFollower;
  say(LogLevel::kInfo, Hex{id()}, " became follower at term ", term_);
}

void Raft::become_candidate() {
  reset(term_ + 1);
  vote_ = id();
  role_ = Role::kCandidate;
  say(LogLevel::kInfo, Hex{id()}, " became candidate at term ", term_);
}

// Changes neither term nor vote.
void Raft::become_pre_candidate() {
  votes_.clear();
  leader_ = kNone;
  role_ = Role::kPreCandidate;
  say(LogLevel::kInfo, Hex{id()}, " became pre-candidate at term ", term_);
}

void Raft::become_leader() {
  reset(term_);
  leader_ = id();
  role_ = Role::kLeader;
  if (Progress* own = progress(id())) {
    own->become_replicate();
    own->recent_active = true;
  }
  // There may be a conf change among what is not applied yet; looking for it could be expensive.
  pending_conf_index_ = log_.last_index();
  std::vector<Entry> empty(1);
  append_entries(empty);  // has no size: never refused
  say(LogLevel::kInfo, Hex{id()}, " became leader at term ", term_);
}

void Raft::step_down() {
  if (role_ == Role::kLeader) {
    say(LogLevel::kWarn, Hex{id()}, " steps down at term ", term_, ", as its host asks");
    become_follower(term_, kNone);
  }
}

void Raft::tick() {
  ticks_++;
  if (role_ == Role::kLeader) {
    tick_leader();
  } else {
    tick_election();
  }
}

void Raft::tick_election() {
  election_elapsed_++;
  if (election_elapsed_ >= config_.election_ticks) {
    restart_lease_ = false;
  }
  if (promotable() && election_elapsed_ >= randomized_timeout_) {
    election_elapsed_ = 0;
    static_cast<void>(step({.type = MessageType::kHup, .from = id()}));
  }
}

void Raft::tick_leader() {
  heartbeat_elapsed_++;
  election_elapsed_++;
  if (election_elapsed_ >= config_.election_ticks) {
    election_elapsed_ = 0;
    if (config_.check_quorum) {
      static_cast<void>(step({.type = MessageType::kCheckQuorum, .from = id()}));
    }
    if (role_ == Role::kLeader) {
      transferee_ = kNone;  // it had its time
    }
  }
  if (role_ == Role::kLeader && heartbeat_elapsed_ >= config_.heartbeat_ticks) {
    heartbeat_elapsed_ = 0;
    static_cast<void>(step({.type = MessageType::kBeat, .from = id()}));
  }
}

// ---- Elections ----

bool Raft::promotable() const {
  const auto own = membership_.progress.find(id());
  return own != membership_.progress.end() && !own->second.learner && !log_.unstable().snapshot();
}

bool Raft::in_lease() const {
  if (injected(InjectedFault::kVoteDespiteLease)) {
    return false;
  }
  return config_.check_quorum && (leader_ != kNone || restart_lease_) &&
         election_elapsed_ < config_.election_ticks;
}

// Reads in pages of what may be handed out at once.
bool Raft::unapplied_conf_changes() const {
  Index low = log_.applied() + 1;
  const Index high = log_.committed() + 1;
  while (low < high) {
    const auto page = log_.slice(low, high, log_.max_applying_bytes());
    if (!page || page->empty()) {
      config_.logger->panic(concat("error scanning unapplied entries [", low, ", ", high, ")"));
    }
    for (const Entry& entry : *page) {
      if (entry.type != EntryType::kNormal) {
        return true;
      }
    }
    low += page->size();
  }
  return false;
}

void Raft::hup(Campaign kind) {
  if (role_ == Role::kLeader) {
    say(LogLevel::kDebug, Hex{id()}, " ignoring MsgHup because already leader");
  } else if (!promotable()) {
    say(LogLevel::kWarn, Hex{id()}, " is unpromotable and can not campaign");
  } else if (unapplied_conf_changes()) {
    say(LogLevel::kWarn, Hex{id()}, " cannot campaign at term ", term_,
        " since there are still pending configuration changes to apply");
  } else {
    say(LogLevel::kInfo, Hex{id()}, " is starting a new election at term ", term_);
    campaign(kind);
  }
}

void Raft::campaign(Campaign kind) {
  const bool pre = kind == Campaign::kPreElection;
  if (pre) {
    become_pre_candidate();
  } else {
    become_candidate();
  }
  // A pre-vote asks for the next term without entering it.
  const Term term = pre ? term_ + 1 : term_;
  const MessageType ask = pre ? MessageType::kPreVote : MessageType::kVote;
  const MessageType answer = pre ? MessageType::kPreVoteReply : MessageType::kVoteReply;
  const EntryId last = log_.last();
  for (const PeerId voter : membership_.config.voters.all()) {
    if (voter == id()) {
      send({.type = answer, .to = voter, .term = term});  // counts once the vote is durable
      continue;
    }
    say(LogLevel::kInfo, Hex{id()}, " [logterm: ", last.term, ", index: ", last.index, "] sent ",
        text(ask), " request to ", Hex{voter}, " at term ", term_);
    send({.type = ask,
          .to = voter,
          .term = term,
          .log_term = last.term,
          .index = last.index,
          .transfer = kind == Campaign::kTransfer});
  }
}

// Learners vote too: one may have been promoted and not know it yet, and a majority may need it.
void Raft::consider_vote(const Message& message) {
  const bool pre = message.type == MessageType::kPreVote;
  const bool can_vote = vote_ == message.from || (vote_ == kNone && leader_ == kNone) ||
                        (pre && message.term > term_) ||
                        (injected(InjectedFault::kVoteTwice) && !pre);
  const EntryId theirs{.term = message.log_term, .index = message.index};
  const bool granted =
      can_vote && (log_.up_to_date(theirs) || injected(InjectedFault::kVoteForShorterLog));
  if (config_.logger->enabled(LogLevel::kInfo)) {
    say(LogLevel::kInfo, Hex{id()}, " ", log_position(log_.last()),
        granted ? " cast " : " rejected ", text(message.type), granted ? " for " : " from ",
        Hex{message.from}, " [logterm: ", theirs.term, ", index: ", theirs.index, "] at term ",
        term_);
  }
  // A granted pre-vote answers with the term it was asked for, or the candidate would ignore it.
  Message reply{.type = pre ? MessageType::kPreVoteReply : MessageType::kVoteReply,
                .to = message.from,
                .term = granted ? message.term : term_,
                .reject = !granted};
  if (!granted && !membership_.config.voters.contains(id()) && !config_.as_etcd) {
    reply.commit = log_.committed();  // see learn_commit
    reply.log_term = log_.term_or_zero(log_.committed());
  }
  send(std::move(reply));
  if (granted && !pre) {
    election_elapsed_ = 0;
    vote_ = message.from;
  }
}

StepResult Raft::step_candidate(Message& message) {
  const bool pre = role_ == Role::kPreCandidate;
  switch (message.type) {
    case MessageType::kPropose:
      say(LogLevel::kInfo, Hex{id()}, " no leader at term ", term_, "; dropping proposal");
      return std::unexpected(StepError::kProposalDropped);
    case MessageType::kAppend:
    case MessageType::kHeartbeat:
    case MessageType::kSnapshot:
      become_follower(message.term, message.from);
      return follow(message);
    case MessageType::kPreVoteReply:
    case MessageType::kVoteReply:
      // Late answers to the pre-vote of this term do not count as votes.
      if ((message.type == MessageType::kPreVoteReply) == pre) {
        count_vote(message);
      }
      return {};
    case MessageType::kTimeoutNow:
      say(LogLevel::kDebug, Hex{id()}, " [term ", term_, " state ", text(role_),
          "] ignored MsgTimeoutNow from ", Hex{message.from});
      return {};
    default:
      return {};
  }
}

// Changes of membership take effect when they are applied. A removed peer with a longer log refuses
// its vote to those who stay; if none of them knows that the removal is committed, they ask for its
// vote for ever, while it does not campaign any more. So it tells them what it knows to be
// committed. False: that holds a change of membership, to be applied before anything else.
bool Raft::learn_commit(const Message& refusal) {
  if (refusal.commit <= log_.committed() ||
      !log_.matches({.term = refusal.log_term, .index = refusal.commit})) {
    return true;
  }
  log_.commit_to(refusal.commit);
  if (!unapplied_conf_changes()) {
    return true;
  }
  become_follower(term_, kNone);
  return false;
}

void Raft::count_vote(const Message& message) {
  say(LogLevel::kInfo, Hex{id()}, " received ", text(message.type),
      message.reject ? " rejection" : "", " from ", Hex{message.from}, " at term ", term_);
  if (message.reject && !learn_commit(message)) {
    return;
  }
  votes_.try_emplace(message.from, !message.reject);
  std::uint64_t granted = 0;
  std::uint64_t rejected = 0;
  for (const auto& [peer, progress] : membership_.progress) {
    const auto cast = votes_.find(peer);
    if (cast != votes_.end() && !progress.learner) {
      (cast->second ? granted : rejected)++;
    }
  }
  say(LogLevel::kInfo, Hex{id()}, " has received ", granted, " ", text(message.type), " votes and ",
      rejected, " vote rejections");
  const auto cast_by = [this](PeerId voter) -> std::optional<bool> {
    const auto cast = votes_.find(voter);
    return cast == votes_.end() ? std::nullopt : std::optional(cast->second);
  };
  switch (vote_result(membership_.config.voters, cast_by)) {
    case VoteResult::kWon:
      if (role_ == Role::kCandidate && membership_.config.voters.contains(id()) &&
          !votes_.contains(id()) && !config_.as_etcd) {
        // The term is not durable here yet, which the own vote waits for. A leader that forgot its
        // term in a crash could be elected to it again and give its indexes to other entries.
        break;
      }
      if (role_ == Role::kPreCandidate) {
        campaign(Campaign::kElection);
      } else {
        become_leader();
        broadcast_append();
      }
      break;
    case VoteResult::kLost:
      become_follower(term_, kNone);
      break;
    case VoteResult::kPending:
      break;
  }
}

// ---- As leader ----

StepResult Raft::step_leader(Message& message) {
  switch (message.type) {
    case MessageType::kBeat:
      broadcast_heartbeat();
      return {};
    case MessageType::kCheckQuorum:
      check_quorum();
      return {};
    case MessageType::kPropose:
      return step_proposal(message);
    case MessageType::kReadIndex:
      step_read_index(message);
      return {};
    case MessageType::kForgetLeader:
      return {};
    default:
      break;
  }
  Progress* const from = progress(message.from);
  if (from == nullptr) {
    say(LogLevel::kDebug, Hex{id()}, " no progress available for ", Hex{message.from});
    return {};
  }
  switch (message.type) {
    case MessageType::kAppendReply:
      step_append_reply(message, *from);
      break;
    case MessageType::kHeartbeatReply:
      step_heartbeat_reply(message, *from);
      break;
    case MessageType::kSnapshotStatus:
      step_snapshot_status(message, *from);
      break;
    case MessageType::kUnreachable:
      // While appends are sent optimistically one was probably lost.
      if (from->state == ProgressState::kReplicate) {
        from->become_probe();
      }
      say(LogLevel::kDebug, Hex{id()}, " failed to send message to ", Hex{message.from},
          " because it is unreachable [", from->text(), "]");
      break;
    case MessageType::kTransferLeader:
      step_transfer(message, *from);
      break;
    default:
      break;
  }
  return {};
}

void Raft::check_quorum() {
  const auto active = [this](PeerId voter) -> std::optional<bool> {
    const auto at = membership_.progress.find(voter);
    return at != membership_.progress.end() && (voter == id() || at->second.recent_active);
  };
  if (vote_result(membership_.config.voters, active) != VoteResult::kWon) {
    say(LogLevel::kWarn, Hex{id()}, " stepped down to follower since quorum is not active");
    become_follower(term_, kNone);
  }
  for (auto& [peer, progress] : membership_.progress) {
    if (peer != id()) {
      progress.recent_active = false;
    }
  }
}

StepResult Raft::step_proposal(Message& message) {
  if (!known(id())) {
    return std::unexpected(StepError::kProposalDropped);  // removed while it led
  }
  if (transferee_ != kNone) {
    say(LogLevel::kDebug, Hex{id()}, " [term ", term_, "] transfer leadership to ",
        Hex{transferee_}, " is in progress; dropping proposal");
    return std::unexpected(StepError::kProposalDropped);
  }
  const Index before = pending_conf_index_;
  const Index last = log_.last_index();
  for (std::size_t at = 0; at < message.entries.size(); at++) {
    if (message.entries[at].type != EntryType::kNormal) {
      check_conf_change(message.entries[at], last + at + 1);
    }
  }
  if (!append_entries(message.entries)) {
    pending_conf_index_ = before;
    return std::unexpected(StepError::kProposalDropped);
  }
  broadcast_append();
  return {};
}

// One change at a time: a second one is accepted when the first is applied. What may not be is
// replaced by an empty entry, so that what was proposed with it keeps its place.
void Raft::check_conf_change(Entry& entry, Index index) {
  ConfChange change;
  const bool readable = decode(entry.type, entry.data.span(), change);
  const bool pending =
      pending_conf_index_ > log_.applied() && !injected(InjectedFault::kSecondConfChange);
  const bool joint = membership_.config.voters.joint();
  const bool leaves = change.changes.empty();
  std::string refusal;
  if (!readable) {
    refusal = "not readable";
  } else if (pending) {
    refusal = concat("possible unapplied conf change at index ", pending_conf_index_,
                     " (applied to ", log_.applied(), ")");
  } else if (joint && !leaves) {
    refusal = "must transition out of joint config first";
  } else if (!joint && leaves) {
    refusal = "not in joint state; refusing empty conf change";
  }
  if (!refusal.empty() && (config_.validate_conf_changes || !readable)) {
    say(LogLevel::kInfo, Hex{id()}, " ignoring conf change ", describe(change), " at config ",
        membership_.config.text(), ": ", refusal);
    entry = {};
  } else {
    pending_conf_index_ = index;
  }
}

// Empty payloads are never refused (a new leader's entry, leaving a joint configuration), and a
// single proposal of any size is accepted when nothing else is uncommitted.
bool Raft::account_uncommitted(std::span<const Entry> entries) {
  const std::uint64_t bytes = payload_bytes(entries);
  if (uncommitted_bytes_ > 0 && bytes > 0 &&
      (bytes > config_.max_uncommitted_bytes ||
       uncommitted_bytes_ > config_.max_uncommitted_bytes - bytes)) {
    return false;
  }
  uncommitted_bytes_ += bytes;
  return true;
}

void Raft::step_append_reply(const Message& message, Progress& from) {
  from.recent_active = true;
  ++from.responses;
  const bool taken = injected(InjectedFault::kMatchFromStaleReply) && message.term < term_;
  if (message.reject && !taken) {
    append_rejected(message, from);
  } else {
    append_accepted(message, from);
  }
}

// The follower has told the greatest index at which the logs may match and its term there. No index
// with a greater term in this log can match: skip them, so that there is at most one probe for each
// term, not one for each entry.
void Raft::append_rejected(const Message& message, Progress& from) {
  say(LogLevel::kDebug, Hex{id()}, " received MsgAppResp(rejected, hint: (index ",
      message.reject_hint, ", term ", message.log_term, ")) from ", Hex{message.from},
      " for index ", message.index);
  Index probe = message.reject_hint;
  if (message.log_term > 0) {
    probe = log_.find_conflict_by_term(probe, message.log_term).index;
  }
  if (from.decrease(message.index, probe)) {
    say(LogLevel::kDebug, Hex{id()}, " decreased progress of ", Hex{message.from}, " to [",
        from.text(), "]");
    if (from.state == ProgressState::kReplicate) {
      from.become_probe();
    }
    send_append(message.from, true);
  }
}

void Raft::append_accepted(const Message& message, Progress& from) {
  if (message.index > log_.last_index()) {
    say(LogLevel::kWarn, Hex{id()}, " ignored a MsgAppResp of ", Hex{message.from}, " for index ",
        message.index, " behind the log's end");
    return;
  }
  // An answer that tells nothing new can still end a probe.
  const bool probed = from.match == message.index && from.state == ProgressState::kProbe;
  if (!from.update(message.index) && !probed) {
    return;
  }
  switch (from.state) {
    case ProgressState::kProbe:
      from.become_replicate();
      break;
    case ProgressState::kSnapshot:
      // Whatever snapshot it has applied: from here on the log suffices.
      if (from.match + 1 >= log_.first_index()) {
        say(LogLevel::kDebug, Hex{id()},
            " recovered from needing snapshot, resumed sending replication messages to ",
            Hex{message.from}, " [", from.text(), "]");
        from.become_probe();
        from.become_replicate();
      }
      break;
    case ProgressState::kReplicate:
      from.inflights.free_through(message.index);
      break;
  }
  if (try_commit()) {
    release_pending_reads();
    broadcast_append();
  } else if (message.from != id() && from.can_bump_commit(log_.committed())) {
    send_append(message.from, true);
  }
  if (message.from != id()) {
    while (send_append(message.from, false)) {
      // as much as the window takes
    }
  }
  if (message.from == transferee_ && from.match == log_.last_index()) {
    say(LogLevel::kInfo, Hex{id()}, " sent MsgTimeoutNow to ", Hex{message.from},
        " after received MsgAppResp");
    send_timeout_now(message.from);
  }
}

void Raft::step_heartbeat_reply(const Message& message, Progress& from) {
  from.recent_active = true;
  ++from.responses;
  from.append_paused = false;
  from.lease_tick = std::max(from.lease_tick, std::min(message.tick, ticks_));
  // Also in a full window: if all of it was lost, an empty append finds out.
  if (from.match < log_.last_index() || from.state == ProgressState::kProbe) {
    send_append(message.from, true);
  }
  if (message.context != 0) {
    reads_.acknowledge(message.from, message.context);
    confirm_reads();
  }
}

void Raft::step_snapshot_status(const Message& message, Progress& from) {
  if (from.state != ProgressState::kSnapshot) {
    return;
  }
  if (message.reject) {
    from.pending_snapshot = 0;  // before probing: else from behind what never arrived
  }
  from.become_probe();
  say(LogLevel::kDebug, Hex{id()}, message.reject ? " snapshot failed" : " snapshot succeeded",
      ", resumed sending replication messages to ", Hex{message.from}, " [", from.text(), "]");
  // Wait: for the acknowledgement, or for a heartbeat interval before the next try.
  from.append_paused = true;
}

void Raft::step_transfer(const Message& message, const Progress& to) {
  if (to.learner) {
    say(LogLevel::kDebug, Hex{id()}, " is learner. Ignored transferring leadership");
    return;
  }
  const PeerId target = message.from;
  if (transferee_ == target) {
    say(LogLevel::kInfo, Hex{id()}, " [term ", term_, "] transfer leadership to ", Hex{target},
        " is in progress, ignores request to same node ", Hex{target});
    return;
  }
  if (transferee_ != kNone) {
    say(LogLevel::kInfo, Hex{id()}, " [term ", term_,
        "] abort previous transferring leadership to ", Hex{transferee_});
    transferee_ = kNone;
  }
  if (target == id()) {
    say(LogLevel::kDebug, Hex{id()}, " is already leader. Ignored transferring leadership to self");
    return;
  }
  say(LogLevel::kInfo, Hex{id()}, " [term ", term_, "] starts to transfer leadership to ",
      Hex{target});
  election_elapsed_ = 0;  // it has one election timeout
  transferee_ = target;
  if (to.match == log_.last_index()) {
    send_timeout_now(target);
    say(LogLevel::kInfo, Hex{id()}, " sends MsgTimeoutNow to ", Hex{target}, " immediately as ",
        Hex{target}, " already has up-to-date log");
  } else {
    send_append(target, true);
  }
}

bool Raft::try_commit() {
  const auto matched = [this](PeerId voter) -> std::optional<Index> {
    const auto at = membership_.progress.find(voter);
    return at == membership_.progress.end() ? std::nullopt : std::optional(at->second.match);
  };
  JointVoters voters = membership_.config.voters;
  if (injected(InjectedFault::kLearnerCounts)) {
    for (const PeerId learner : membership_.config.learners) {
      voters.incoming.insert(learner);
    }
  }
  return log_.try_commit({.term = term_, .index = committed_index(voters, matched)});
}

// ---- As follower ----

StepResult Raft::step_follower(Message& message) {
  switch (message.type) {
    case MessageType::kPropose:
      if (leader_ == kNone) {
        say(LogLevel::kInfo, Hex{id()}, " no leader at term ", term_, "; dropping proposal");
        return std::unexpected(StepError::kProposalDropped);
      }
      if (!config_.forward_proposals) {
        say(LogLevel::kInfo, Hex{id()}, " not forwarding to leader ", Hex{leader_}, " at term ",
            term_, "; dropping proposal");
        return std::unexpected(StepError::kProposalDropped);
      }
      message.to = leader_;
      send(std::move(message));
      return {};
    case MessageType::kAppend:
    case MessageType::kHeartbeat:
    case MessageType::kSnapshot:
      election_elapsed_ = 0;
      restart_lease_ = false;
      leader_ = message.from;
      return follow(message);
    case MessageType::kTransferLeader:
    case MessageType::kReadIndex:
      if (leader_ == kNone) {
        say(LogLevel::kInfo, Hex{id()}, " no leader at term ", term_, "; dropping ",
            message.type == MessageType::kReadIndex ? "index reading msg" : "leader transfer msg");
        return {};
      }
      message.to = leader_;
      send(std::move(message));
      return {};
    case MessageType::kReadIndexReply:
      read_states_.push_back({.index = message.index, .context = message.context});
      return {};
    case MessageType::kForgetLeader:
      if (config_.read_only == ReadOnly::kLease) {
        say(LogLevel::kError, "ignoring MsgForgetLeader due to ReadOnlyLeaseBased");
      } else if (leader_ != kNone) {
        say(LogLevel::kInfo, Hex{id()}, " forgetting leader ", Hex{leader_}, " at term ", term_);
        leader_ = kNone;
      }
      return {};
    case MessageType::kTimeoutNow:
      say(LogLevel::kInfo, Hex{id()}, " [term ", term_, "] received MsgTimeoutNow from ",
          Hex{message.from}, " and starts an election to get leadership.");
      // Without a pre-vote: this peer has not been away.
      hup(Campaign::kTransfer);
      return {};
    default:
      return {};
  }
}

StepResult Raft::follow(Message& message) {
  switch (message.type) {
    case MessageType::kAppend:
      return handle_append(message);
    case MessageType::kHeartbeat:
      return handle_heartbeat(message);
    default:
      handle_snapshot(message);
      return {};
  }
}

StepResult Raft::handle_append(const Message& message) {
  if (message.index < log_.committed()) {
    send({.type = MessageType::kAppendReply, .to = message.from, .index = log_.committed()});
    return {};
  }
  const auto appended = log_.try_append({.term = message.log_term, .index = message.index},
                                        message.entries, message.commit);
  if (appended) {
    send({.type = MessageType::kAppendReply, .to = message.from, .index = *appended});
    return {};
  }
  if (appended.error() == RaftLog::Refusal::kConflictsCommitted) {
    say(LogLevel::kError, Hex{id()}, " [committed: ", log_.committed(), "] refused a MsgApp of ",
        Hex{message.from}, " that conflicts with committed entries");
    return std::unexpected(StepError::kContradiction);
  }
  say(LogLevel::kDebug, Hex{id()}, " [logterm: ", log_.term_or_zero(message.index),
      ", index: ", message.index, "] rejected MsgApp [logterm: ", message.log_term,
      ", index: ", message.index, "] from ", Hex{message.from});
  // The hint: the greatest index at which the logs can match, as no entry of the leader up to there
  // has a term over log_term. See append_rejected for the other half.
  const EntryId hint =
      log_.find_conflict_by_term(std::min(message.index, log_.last_index()), message.log_term);
  send({.type = MessageType::kAppendReply,
        .to = message.from,
        .log_term = hint.term,
        .index = message.index,
        .reject = true,
        .reject_hint = hint.index});
  return {};
}

StepResult Raft::handle_heartbeat(const Message& message) {
  if (message.commit > log_.last_index()) {
    say(LogLevel::kError, Hex{id()}, " [lastindex: ", log_.last_index(),
        "] refused a heartbeat of ", Hex{message.from}, " that says ", message.commit,
        " is committed and stored here");
    return std::unexpected(StepError::kForgotten);
  }
  log_.commit_to(message.commit);
  send({.type = MessageType::kHeartbeatReply,
        .to = message.from,
        .context = message.context,
        .tick = message.tick});
  return {};
}

void Raft::handle_snapshot(const Message& message) {
  const SnapshotMeta& meta = message.snapshot->meta;
  const bool restored = restore(message.snapshot);
  say(LogLevel::kInfo, Hex{id()}, " [commit: ", log_.committed(), "] ",
      restored ? "restored" : "ignored", " snapshot [index: ", meta.index, ", term: ", meta.term,
      "]");
  send({.type = MessageType::kAppendReply,
        .to = message.from,
        .index = restored ? log_.last_index() : log_.committed()});
}

// False: not needed, or not for this peer.
bool Raft::restore(const SnapshotPtr& snapshot) {
  const SnapshotMeta& meta = snapshot->meta;
  if (meta.index <= log_.committed()) {
    return false;
  }
  const auto holds = [this](const std::vector<PeerId>& peers) {
    return std::ranges::find(peers, id()) != peers.end();
  };
  if (!holds(meta.conf.voters) && !holds(meta.conf.learners) && !holds(meta.conf.voters_outgoing)) {
    say(LogLevel::kWarn, Hex{id()},
        " attempted to restore snapshot but it is not in the ConfState ", describe(meta.conf),
        "; should never happen");
    return false;
  }
  if (log_.applying() > log_.applied() && !config_.as_etcd) {
    // The host is applying older entries. A membership change among them would be applied to the
    // snapshot's membership, which holds it already. The leader will send the snapshot again.
    say(LogLevel::kInfo, Hex{id()}, " ignored a snapshot while entries up to ", log_.applying(),
        " are being applied (applied: ", log_.applied(), ")");
    return false;
  }
  const bool have = injected(InjectedFault::kSnapshotKeepsDivergent)
                        ? meta.index <= log_.last_index()
                        : log_.matches({.term = meta.term, .index = meta.index});
  if (have) {
    const EntryId last = log_.last();
    say(LogLevel::kInfo, Hex{id()}, " [commit: ", log_.committed(), ", lastindex: ", last.index,
        ", lastterm: ", last.term, "] fast-forwarded commit to snapshot [index: ", meta.index,
        ", term: ", meta.term, "]");
    log_.commit_to(meta.index);
    return false;
  }
  auto membership = restore_membership(meta.conf, meta.index, config_.max_inflight_appends,
                                       config_.max_inflight_bytes);
  if (!membership) {
    config_.logger->panic("unable to restore config: " + membership.error());
  }
  log_.restore(snapshot);
  switch_to(*std::move(membership));
  const EntryId last = log_.last();
  say(LogLevel::kInfo, Hex{id()}, " [commit: ", log_.committed(), ", lastindex: ", last.index,
      ", lastterm: ", last.term, "] restored snapshot [index: ", meta.index, ", term: ", meta.term,
      "]");
  return true;
}

// ---- Sending ----

bool Raft::send_append(PeerId to, bool even_if_empty) {
  Progress& peer = membership_.progress.at(to);
  if (peer.paused()) {
    return false;
  }
  const Index previous = peer.next - 1;
  const auto previous_term = log_.term(previous);
  if (!previous_term) {
    return send_snapshot(to, peer);  // compacted
  }
  // With a full window an empty append keeps things going: if all of the window was lost, it is
  // rejected or acknowledged, and either empties it.
  std::vector<Entry> entries;
  if (peer.state != ProgressState::kReplicate || !peer.inflights.full()) {
    auto found = log_.entries(peer.next, config_.max_append_bytes);
    if (!found) {
      return even_if_empty && send_snapshot(to, peer);
    }
    entries = *std::move(found);
  }
  if (entries.empty() && !even_if_empty) {
    return false;
  }
  const std::size_t count = entries.size();
  const std::uint64_t bytes = payload_bytes(entries);
  send({.type = MessageType::kAppend,
        .to = to,
        .log_term = *previous_term,
        .index = previous,
        .commit = log_.committed(),
        .entries = std::move(entries)});
  peer.sent_entries(count, bytes);
  peer.sent_commit = log_.committed();
  return true;
}

bool Raft::send_snapshot(PeerId to, Progress& peer) {
  if (!peer.recent_active) {
    say(LogLevel::kDebug, "ignore sending snapshot to ", Hex{to},
        " since it is not recently active");
    return false;
  }
  const auto snapshot = log_.snapshot();
  if (!snapshot) {
    say(LogLevel::kDebug, Hex{id()}, " failed to send snapshot to ", Hex{to},
        " because snapshot is temporarily unavailable");
    return false;
  }
  const SnapshotMeta& meta = (*snapshot)->meta;
  if (meta.index == 0) {
    config_.logger->panic("need non-empty snapshot");
  }
  say(LogLevel::kDebug, Hex{id()}, " [firstindex: ", log_.first_index(),
      ", commit: ", log_.committed(), "] sent snapshot[index: ", meta.index, ", term: ", meta.term,
      "] to ", Hex{to}, " [", peer.text(), "]");
  peer.become_snapshot(meta.index);
  say(LogLevel::kDebug, Hex{id()}, " paused sending replication messages to ", Hex{to}, " [",
      peer.text(), "]");
  send({.type = MessageType::kSnapshot, .to = to, .snapshot = *snapshot});
  return true;
}

// The commit index is capped by what is known to match: the follower may have other entries there.
void Raft::send_heartbeat(PeerId to, Progress& peer, std::uint64_t round) {
  const Index commit = injected(InjectedFault::kHeartbeatCommitUnchecked)
                           ? log_.committed()
                           : std::min(peer.match, log_.committed());
  send({.type = MessageType::kHeartbeat,
        .to = to,
        .commit = commit,
        .context = round,
        .tick = ticks_});
  peer.sent_commit = commit;
}

void Raft::broadcast_append() {
  for (const auto& [peer, progress] : membership_.progress) {
    if (peer != id()) {
      send_append(peer, true);
    }
  }
}

void Raft::broadcast_heartbeat() {
  const std::uint64_t round = reads_.round();
  for (auto& [peer, progress] : membership_.progress) {
    if (peer != id()) {
      send_heartbeat(peer, progress, round);
    }
  }
}

void Raft::send_timeout_now(PeerId to) {
  lease_void_ = true;
  send({.type = MessageType::kTimeoutNow, .to = to});
}

// ---- Reads ----

bool Raft::committed_in_this_term() const { return log_.term_or_zero(log_.committed()) == term_; }

// Linearizable reads (thesis, section 6.4): not before this leader knows what is committed, which
// takes an entry of its own term.
void Raft::step_read_index(const Message& message) {
  const JointVoters& voters = membership_.config.voters;
  const bool alone = voters.incoming.size() == 1 && !voters.joint() && voters.contains(id());
  if (!committed_in_this_term()) {
    if (pending_reads_.size() < kMaxWaitingReads) {
      pending_reads_.push_back(message);
    }
    return;
  }
  const bool leased = config_.read_only == ReadOnly::kLease && lease_holds();
  if (alone || leased || injected(InjectedFault::kReadWithoutRound)) {
    answer_read(message.from, message.context, log_.committed());
    return;
  }
  if (reads_.waiting() >= kMaxWaitingReads) {
    return;
  }
  reads_.add({.from = message.from, .context = message.context, .index = log_.committed()});
  reads_.acknowledge(id(), reads_.round());
  broadcast_heartbeat();
}

void Raft::confirm_reads() {
  for (const ReadOnlyRounds::Request& read : reads_.take_confirmed(membership_.config.voters)) {
    answer_read(read.from, read.context, read.index);
  }
}

void Raft::answer_read(PeerId from, std::uint64_t context, Index index) {
  if (from == kNone || from == id()) {
    read_states_.push_back({.index = index, .context = context});
  } else {
    send({.type = MessageType::kReadIndexReply, .to = from, .index = index, .context = context});
  }
}

void Raft::release_pending_reads() {
  if (pending_reads_.empty() || !committed_in_this_term()) {
    return;
  }
  std::vector<Message> reads;
  reads.swap(pending_reads_);
  for (const Message& read : reads) {
    step_read_index(read);
  }
}

// Has a quorum promised, by answering heartbeats sent at most so long ago, not to elect another
// leader yet? Counted from when the heartbeat was sent. Two ticks less than the followers' timeout,
// because ticks are not in phase, and a tenth less for clocks that drift. A leader that has told
// another peer to campaign has no lease any more in this term: such a campaign ignores leases.
bool Raft::lease_holds() const {
  const std::uint64_t margin = 2 + config_.election_ticks / 10;
  if (config_.election_ticks <= margin ||
      (lease_void_ && !injected(InjectedFault::kLeaseReadAfterTransfer))) {
    return false;
  }
  const auto answered = [this](PeerId voter) -> std::optional<Index> {
    const auto at = membership_.progress.find(voter);
    if (at == membership_.progress.end()) {
      return std::nullopt;
    }
    return voter == id() ? ticks_ : at->second.lease_tick;
  };
  const std::uint64_t since = committed_index(membership_.config.voters, answered);
  return since > 0 && ticks_ - since < config_.election_ticks - margin;
}

// ---- Membership ----

ConfState Raft::apply_conf_change(const ConfChange& change) {
  auto next = Changer(membership_, log_.last_index(), config_.max_inflight_appends,
                      config_.max_inflight_bytes)
                  .apply(change);
  if (!next) {
    config_.logger->panic(next.error());
  }
  switch_to(*std::move(next));
  return membership_.config.state();
}

void Raft::switch_to(Membership membership) {
  membership_ = std::move(membership);
  say(LogLevel::kInfo, Hex{id()}, " switched to configuration ", membership_.config.text());
  if (role_ != Role::kLeader) {
    return;
  }
  const Progress* const own = progress(id());
  if (own == nullptr || own->learner) {
    // Removed or demoted. It may have to lead on until the others know of it.
    if (config_.step_down_on_removal) {
      become_follower(term_, kNone);
    }
    return;
  }
  if (membership_.config.voters.incoming.empty()) {
    return;
  }
  if (try_commit()) {
    broadcast_append();  // a smaller quorum has committed more
  } else {
    for (const auto& [peer, progress] : membership_.progress) {
      if (peer != id()) {
        send_append(peer, false);  // new members need not wait for the next heartbeat
      }
    }
  }
  confirm_reads();
  if (transferee_ != kNone && !membership_.config.voters.contains(transferee_)) {
    transferee_ = kNone;
  }
}

}  // namespace andyx::raft
