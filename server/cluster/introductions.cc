#include "server/cluster/introductions.h"

#include <algorithm>

#include "protocol/net/loop.h"
#include "server/core/cluster/formation.h"

namespace andyx::server {

Result<std::vector<std::uint8_t>> Introductions::answer(ByteSpan probe) {
  const auto asked = decode_probe(probe);
  if (!asked) return fail(ErrorCode::kBadArgument, "the probe is malformed");
  const bool promised = asked->promise && promise(asked->caller);
  ProbeAnswer answer = with([&](Whereabouts& whereabouts) { return whereabouts.answer(*asked); });
  answer.promised = promised;
  if (asked->caller.lacks_wal && same_address(answer.recorded, asked->caller.endpoint))
    note_lost_store(asked->caller.endpoint.node);
  with_voter_wait([&](const VoterWait& wait) { wait.describe(answer, net::boottime_ms()); });
  const NodeCard& self = answer.card;
  if (asked->expected_node == self.endpoint.node &&
      asked->expected_address == address_of(self.endpoint) && !self.cluster_id.is_zero() &&
      !asked->caller.cluster_id.is_zero() && asked->caller.cluster_id != self.cluster_id)
    hooks_.claimed(asked->caller);
  return encode(answer);
}

std::vector<NodeId> Introductions::awaited_voters() {
  const auto lock = lock_when_stored();
  if (whereabouts_.card().has_controller) return {};
  return voter_wait_.awaited(net::boottime_ms());
}

void Introductions::note_lost_store(NodeId node) {
  if (!std::ranges::contains(awaited_voters(), node)) return;
  with_voter_wait([node](VoterWait& wait) { wait.give_up(node, net::boottime_ms()); });
}

net::Condition::Lock Introductions::lock_when_stored() {
  std::unique_lock lock(mutex_);
  stored_.wait(lock, [this] { return !storing_; });
  return lock;
}

bool Introductions::promise(const NodeCard& founder) {
  auto lock = lock_when_stored();
  if (!may_promise(whereabouts_.card(), promised_list_, founder)) return false;
  if (promised_list_.empty()) {
    storing_ = true;
    lock.unlock();
    const Status written = hooks_.store_promise(founder.join);
    lock.lock();
    storing_ = false;
    stored_.notify_all();
    if (!written) return false;
  }
  promised_list_ = founder.join;
  return true;
}

}  // namespace andyx::server
