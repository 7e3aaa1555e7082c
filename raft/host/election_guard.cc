#include "raft/host/election_guard.h"

#include <algorithm>

namespace andyx::raft {
namespace {

// Only voters are asked for votes, but a peer can crash before it knows of its promotion.
std::vector<PeerId> voters_with(PeerId self, const ConfState& conf) {
  std::vector<PeerId> voters = conf.voters;
  if (!std::ranges::contains(voters, self)) voters.push_back(self);
  return voters;
}

}  // namespace

bool ElectionGuard::may_elect_among(LogPosition candidate, const std::vector<PeerId>& voters,
                                    std::uint64_t now_ms) const {
  std::uint64_t newest = own_pulse_.number;
  for (const auto& [peer, report] : reports_) newest = std::max(newest, report.pulse.number);
  std::size_t missing = 0, keeping_up = 0;
  bool has_witness = false;
  for (const PeerId voter : voters) {
    // The core compares the candidate with this peer's own log.
    const Pulse* pulse = voter == self_ ? &own_pulse_ : nullptr;
    if (const auto found = reports_.find(voter); found != reports_.end()) {
      const Report& report = found->second;
      // A voter that is ahead is elected if it runs. Otherwise, it is as missing as any other,
      // because its additional entries need not be committed.
      if (report.log <= candidate)
        pulse = &report.pulse;
      else if (is_running(report, now_ms))
        return false;
    }
    if (pulse == nullptr) {
      missing += given_up_.contains(voter) ? 0 : 1;
    } else if (pulse->keeps_up_with(newest)) {
      ++keeping_up;
      has_witness = has_witness || (pulse->is_bare && pulse->is_latest);
    }
  }
  const std::size_t majority = voters.size() / 2 + 1;
  if (missing == 0 || missing + 2 <= majority) return true;
  if (newest == 0) return now_ms >= started_ms_ + kWaitWithoutPulseMs;
  return keeping_up >= majority || has_witness;
}

bool ElectionGuard::may_elect(LogPosition candidate, const ConfState& conf,
                              std::uint64_t now_ms) const {
  return may_elect_among(candidate, voters_with(self_, conf), now_ms) &&
         may_elect_among(candidate, conf.voters_outgoing, now_ms);
}

bool ElectionGuard::admits(const Message& message, LogPosition own, const ConfState& conf,
                           std::uint64_t now_ms) {
  const LogPosition of_candidate{message.log_term, message.index};
  switch (message.type) {
    case MessageType::kPreVote:  // It is no commitment, and its rejection spreads the newest term.
      reports_[message.from] = {of_candidate, message.pulse, now_ms};
      return true;
    case MessageType::kVote:
      reports_[message.from] = {of_candidate, message.pulse, now_ms};
      return may_elect(of_candidate, conf, now_ms);
    case MessageType::kPreVoteReply:
      if (message.reject) return true;
      // The grant shows that its log is not ahead of this one.
      reports_[message.from] = {LogPosition{}, message.pulse, now_ms};
      return may_elect(own, conf, now_ms);
    default:
      return true;
  }
}

// An entry of the leader's term follows everything that earlier leaders have committed.
bool ElectionGuard::has_caught_up(const Message& message, LogPosition own) {
  return message.type == MessageType::kHeartbeat && own.first == message.term &&
         own.second >= message.commit;
}

std::vector<PeerId> ElectionGuard::awaited(LogPosition own, const ConfState& conf,
                                           std::uint64_t now_ms) const {
  std::vector<PeerId> missing;
  std::size_t running = 0;
  LogPosition best = own;
  const std::vector<PeerId> voters = voters_with(self_, conf);
  for (const PeerId voter : voters) {
    const auto found = reports_.find(voter);
    if (voter == self_) {
      ++running;
    } else if (found != reports_.end() && is_running(found->second, now_ms)) {
      ++running;
      best = std::max(best, found->second.log);
    } else if (!given_up_.contains(voter)) {
      missing.push_back(voter);
    }
  }
  if (running <= voters.size() / 2 || may_elect(best, conf, now_ms)) return {};
  return missing;
}

}  // namespace andyx::raft
