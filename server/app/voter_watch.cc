#include "server/app/voter_watch.h"

#include <algorithm>
#include <utility>

#include "server/base/log.h"
#include "server/cluster/introductions.h"
#include "server/core/metadata/metadata_peer.h"
#include "server/metadata/raft_metadata_log.h"

namespace andyx::server {

void VoterWatch::image(const Image& image) {
  const bool has_pulse = image.feature_level >= FeatureLevel::kVersion080;
  if (node_.raft != nullptr && std::exchange(is_pulsing_, has_pulse) != has_pulse)
    node_.raft->set_pulsing(has_pulse);
}

void VoterWatch::probed(const std::vector<Sighting>& sightings) {
  if (node_.raft == nullptr) return update({}, sightings);
  if (std::exchange(is_asking_, true)) return;
  node_.raft->status([this, round = sightings](raft::NodeStatus status) mutable {
    loop_.post([this, awaited = std::move(status.awaited), seen = std::move(round)] {
      is_asking_ = false;
      update(awaited, seen);
    });
  });
}

void VoterWatch::update(const std::vector<raft::PeerId>& awaited,
                        const std::vector<Sighting>& sightings) {
  constexpr std::uint64_t kLogWaitEveryMs = 10'000;
  const std::uint64_t now_ms = net::boottime_ms();
  std::vector<NodeId> own(awaited.size());
  std::ranges::transform(awaited, own.begin(), node_of);
  const std::vector<NodeId> given_up = node_.introductions->with_voter_wait(
      [&](VoterWait& wait) { return wait.update(own, node_.cluster_id, sightings, now_ms); });
  for (const raft::PeerId peer : awaited) {
    if (!std::ranges::contains(given_up, node_of(peer))) continue;
    log::warn(
        "the metadata voters continue without a node, because its store is lost or an operator "
        "has given it up",
        {{"node", node_of(peer)}});
    node_.raft->give_up(peer);
    return;
  }
  const std::vector<NodeId> all = node_.introductions->awaited_voters();
  if (all.empty() || (all == logged_ && now_ms < log_again_ms_)) return;
  logged_ = all;
  log_again_ms_ = now_ms + kLogWaitEveryMs;
  const Error why = awaited_voters_error(all);
  log::warn(why.message, {{"remedy", why.specific_remedy}});
}

}  // namespace andyx::server
