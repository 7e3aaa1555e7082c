#include "raft/host/pulse_source.h"

#include <algorithm>

namespace andyx::raft {

PulseSource::PulseSource(PeerId self, Pulse own, Index first_index, std::uint64_t interval_ms,
                         std::uint64_t now_ms)
    : required_(first_index), interval_ms_(interval_ms), due_ms_(now_ms + interval_ms) {
  stored(self, own);
}

void PulseSource::stored(PeerId peer, Pulse pulse) {
  // If the log is idle, a peer can be elected that has missed many pulses.
  if (pulse.number > current_.number) {
    current_ = pulse;
    for (auto& [id, holder] : holders_)
      holder.had_previous = holder.had_previous && holder.stored.keeps_up_with(pulse.number);
  }
  const auto [holder, is_new] = holders_.try_emplace(peer);
  holder->second.stored = pulse;
  if (is_new) holder->second.had_previous = pulse.keeps_up_with(current_.number);
}

void PulseSource::raise(const ConfState& conf, Index commit, std::uint64_t now_ms) {
  constexpr std::size_t kFewestVoters = 3;
  if (conf.voters.size() < kFewestVoters) {
    due_ms_ = now_ms + interval_ms_;
    return;
  }
  const auto has_current = [&](const auto& each) {
    return each.second.stored.number == current_.number &&
           std::ranges::contains(conf.voters, each.first);
  };
  const auto holding = static_cast<std::size_t>(std::ranges::count_if(holders_, has_current));
  const std::size_t majority = conf.voters.size() / 2 + 1;
  if (holding < majority || commit < required_) return;
  std::erase_if(holders_, [&conf](const auto& each) {
    return !std::ranges::contains(conf.voters, each.first) &&
           !std::ranges::contains(conf.learners, each.first);
  });
  for (auto& each : holders_) each.second.had_previous = has_current(each);
  current_ = {.number = current_.number + 1, .is_bare = holding == majority};
  required_ = commit;
  due_ms_ = now_ms + interval_ms_;
}

Pulse PulseSource::pulse_for(PeerId peer, Index commit) const {
  const auto holder = holders_.find(peer);
  if (holder == holders_.end() || commit < required_) return {};
  return {.number = current_.number, .is_bare = current_.is_bare && holder->second.had_previous};
}

}  // namespace andyx::raft
