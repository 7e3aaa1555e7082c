// Raises, stores and reports the pulse, and starts the guard that relies on it.
#include "raft/host/host_core.h"

namespace andyx::raft {

void HostCore::guard_elections() {
  constexpr std::uint64_t kSilentElections = 10;
  const auto election_ms = std::uint64_t{options_.tick_ms} * options_.election_ticks;
  election_guard_.emplace(options_.store.identity.peer, durable_pulse_,
                          kSilentElections * election_ms, net::boottime_ms());
}

void HostCore::give_up(PeerId voter) {
  if (election_guard_) election_guard_->give_up(voter);
}

void HostCore::raise_pulse() {
  if (!pulse_source_) return;
  const PeerId self = options_.store.identity.peer;
  const Index commit = node_->hard_state().commit;
  const std::uint64_t now_ms = net::boottime_ms();
  pulse_source_->stored(self, durable_pulse_);
  if (is_pulsing_ && options_.pulse_ms != 0 && pulse_source_->is_due(now_ms))
    pulse_source_->raise(node_->conf_state(), commit, now_ms);
  store_pulse(pulse_source_->pulse_for(self, commit));
}

// The proof of a clean stop remains until the peer takes part in commits again, so it survives a
// crash during the wait for other voters. A skipped write is repeated with the next heartbeat.
void HostCore::store_pulse(Pulse offered) {
  if (election_guard_ || written_pulse_ != durable_pulse_) return;
  Pulse next = offered.number > written_pulse_.number ? offered : written_pulse_;
  next.is_latest = false;
  if (next == written_pulse_) return;
  written_pulse_ = next;
  store_.write({.pulse = next}, [&loop = loop_, weak = weak_from_this(), next] {
    loop.post([weak, next] {
      if (auto self = weak.lock()) self->durable_pulse_ = next;
    });
  });
}

// The store completes this write when it closes. A peer that has not caught up since a crash cannot
// prove anything.
void HostCore::store_last_pulse() {
  if (election_guard_ || written_pulse_.number == 0 || written_pulse_.is_latest) return;
  written_pulse_.is_latest = true;
  store_.write({.pulse = written_pulse_}, [] {});
}

Pulse HostCore::own_pulse() const {
  Pulse pulse = durable_pulse_;
  if (!election_guard_ && pulse.number != 0) pulse.is_latest = true;
  return pulse;
}

void HostCore::attach_pulse(Message& message) const {
  switch (message.type) {
    case MessageType::kHeartbeat:
      if (pulse_source_) message.pulse = pulse_source_->pulse_for(message.to, message.commit);
      break;
    case MessageType::kHeartbeatReply:
    case MessageType::kPreVote:
    case MessageType::kPreVoteReply:
    case MessageType::kVote:
      message.pulse = own_pulse();
      break;
    default:
      break;
  }
}

}  // namespace andyx::raft
