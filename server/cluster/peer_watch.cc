#include "server/cluster/peer_watch.h"

#include <algorithm>
#include <utility>

#include "server/core/metadata/distances.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kPeerPingMs = 500, kPeerStallMs = 500, kPeerPingTimeoutMs = 2'000;
constexpr std::uint64_t kProbeEveryMs = 10'000, kProbeAgainMs = 1'000;
constexpr std::uint32_t kFailedProbes = 3;

NodeLinks::Fill peer_ping(bool is_padded) {
  return [is_padded](flatbuffers::FlatBufferBuilder& builder) {
    const auto padding = is_padded ? make_padding(builder) : 0;
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Ping),
                       protocol::CreatePing(builder, padding).Union()};
  };
}

std::uint32_t reported_ms(std::uint64_t ms) {
  constexpr std::uint64_t kLongestMs = 3'600'000;
  return static_cast<std::uint32_t>(std::min(ms, kLongestMs));
}

}  // namespace

flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> make_padding(
    flatbuffers::FlatBufferBuilder& builder) {
  static constexpr std::array<std::uint8_t, kPingPaddingBytes> kZeros{};
  return builder.CreateVector(kZeros.data(), kZeros.size());
}

PeerWatch::PeerWatch(net::Loop& loop, NodeLinksOptions options, FailureTimeout timeout,
                     std::function<void()> on_reached)
    : loop_(loop),
      options_(std::move(options)),
      timeout_(timeout),
      on_reached_(std::move(on_reached)),
      ticked_ms_(net::boottime_ms()),
      links_(NodeLinks::create(loop, options_)),
      timer_(loop.timer()) {
  timer_->start(kPeerPingMs, 0, [this] { tick(); });
}

PeerWatch::~PeerWatch() { alive_.reset(); }

void PeerWatch::set_image(std::shared_ptr<const Image> image) {
  const bool has_same_nodes = image_ && image_->nodes.is_same_as(image->nodes) &&
                              image_->feature_level == image->feature_level;
  image_ = std::move(image);
  links_->image_moved(*image_);
  if (has_same_nodes) return;
  const std::vector<NodeId> observed = ObserverRing(*image_).observed_by(options_.self);
  std::erase_if(peers_,
                [&](const auto& each) { return std::ranges::count(observed, each.first) == 0; });
  for (const NodeId id : observed) {
    const auto record = image_->find_node(id);
    Peer& peer = peers_[id];
    const bool is_new = peer.incarnation != record->incarnation;
    if (is_new)
      peer = {.incarnation = record->incarnation,
              .next_probe_ms = net::boottime_ms() + kProbeEveryMs};
    peer.is_demoted = record->verdict != NodeVerdict::kHealthy;
    if (is_new) ping(id, peer);
  }
}

std::vector<PeerObservation> PeerWatch::observations() const {
  const std::uint64_t now_ms = net::boottime_ms();
  std::vector<PeerObservation> all;
  for (const auto& [node, peer] : peers_) {
    const std::uint64_t silent_ms =
        peer.silent_since_ms && !has_stalled(now_ms) ? now_ms - *peer.silent_since_ms : 0;
    const std::uint32_t longest_ms =
        std::max(std::ranges::max(peer.latest_ms), reported_ms(silent_ms));
    const std::uint32_t usual_ms =
        distance_ms(*image_, options_.self, node).value_or(peer.fastest_ms);
    all.push_back({.node = node,
                   .incarnation = peer.incarnation,
                   .has_responded = peer.has_responded,
                   .silent_ms = reported_ms(silent_ms),
                   .delay_ms = longest_ms - std::min(longest_ms, usual_ms),
                   .connect_error = peer.connect_error,
                   .lost_pings = peer.loss.lost_pings(now_ms),
                   .fastest_ms = peer.fastest_ms});
  }
  return all;
}

// A node that has stood still itself knows nothing about the others during that time.
bool PeerWatch::has_stalled(std::uint64_t now_ms) const {
  return now_ms - ticked_ms_ > kPeerPingMs + kPeerStallMs;
}

PeerWatch::Peer* PeerWatch::find(NodeId node, std::uint64_t incarnation) {
  const auto found = peers_.find(node);
  return found != peers_.end() && found->second.incarnation == incarnation ? &found->second
                                                                           : nullptr;
}

void PeerWatch::tick() {
  const std::uint64_t now_ms = net::boottime_ms();
  if (has_stalled(now_ms)) resumed_ms_ = now_ms;
  ticked_ms_ = now_ms;
  // With a fixed interval, every ping could miss a stall that recurs, as under a CPU quota.
  constexpr std::uint64_t kJitterMs = 100, kOddFactor = 2'654'435'761;
  timer_->start(kPeerPingMs - (now_ms * kOddFactor >> 16U) % kJitterMs, 0, [this] { tick(); });
  std::pair<NodeId, const Peer*> due{0, nullptr};
  for (auto& [node, peer] : peers_) {
    if (peer.silent_since_ms) peer.silent_since_ms = std::max(*peer.silent_since_ms, resumed_ms_);
    const std::uint64_t limit_ms = due.second == nullptr ? now_ms : due.second->next_probe_ms;
    if (!peer.silent_since_ms && peer.next_probe_ms <= limit_ms) due = {node, &peer};
    if (!peer.is_pinging) ping(node, peer);
  }
  if (due.second != nullptr && !probe_) probe(due.first, *due.second);
}

// A node has to pass large packets before it is trusted, and every 2 seconds while messages flow.
void PeerWatch::ping(NodeId node, Peer& peer) {
  const std::uint64_t sent_ms = net::boottime_ms();
  const bool is_padded = peer.is_demoted || !peer.has_responded || peer.silent_since_ms ||
                         (is_busy_ && peer.pings % peer.latest_ms.size() == 0);
  peer.is_pinging = true;
  if (!peer.silent_since_ms) peer.silent_since_ms = sent_ms;
  links_->call(node, peer_ping(is_padded), timeout_.scale(kPeerPingTimeoutMs),
               [this, alive = std::weak_ptr(alive_), node, incarnation = peer.incarnation, sent_ms,
                before = links_->retransmissions(node)](const Result<NodeFrame>& response) {
                 if (alive.expired()) return;
                 Peer* const known = find(node, incarnation);
                 if (known == nullptr) return;
                 pinged(*known, sent_ms, response.has_value());
                 if (!response || links_->retransmissions(node) <= before) return;
                 // If the fault is here, the other links have it too.
                 for (auto& [id, other] : peers_) {
                   if (other.loss.begin()) measure_loss(id, other);
                 }
               });
}

void PeerWatch::measure_loss(NodeId node, const Peer& peer) {
  links_->call(
      node, peer_ping(false), timeout_.scale(kPeerPingTimeoutMs),
      [this, alive = std::weak_ptr(alive_), node, incarnation = peer.incarnation,
       before = links_->retransmissions(node)](const Result<NodeFrame>& response) {
        if (alive.expired()) return;
        Peer* const known = find(node, incarnation);
        if (known == nullptr) return;
        if (!response)
          known->loss.abandon(net::boottime_ms());
        else if (known->loss.pinged(links_->retransmissions(node) > before, net::boottime_ms()))
          measure_loss(node, *known);
      });
}

void PeerWatch::pinged(Peer& peer, std::uint64_t sent_ms, bool has_responded) {
  peer.is_pinging = false;
  if (!has_responded) return;
  const std::uint64_t now_ms = net::boottime_ms();
  peer.silent_since_ms.reset();
  if (!has_stalled(now_ms) && sent_ms >= resumed_ms_) {
    const std::uint32_t took_ms = reported_ms(now_ms - sent_ms);
    peer.fastest_ms = std::min(peer.fastest_ms, took_ms);
    peer.latest_ms.at(peer.pings++ % peer.latest_ms.size()) = took_ms;
  }
  if (!std::exchange(peer.has_responded, true)) on_reached_();
}

// Existing connections survive an expired certificate, a full node and many firewall rules.
void PeerWatch::probe(NodeId node, const Peer& peer) {
  NodeLinksOptions quiet = options_;
  quiet.is_quiet = true;
  probe_ = NodeLinks::create(loop_, std::move(quiet));
  probe_->image_moved(*image_);
  probe_->call(node, peer_ping(true), timeout_.scale(kPeerPingTimeoutMs),
               [this, alive = std::weak_ptr(alive_), node,
                incarnation = peer.incarnation](const Result<NodeFrame>& response) {
                 if (alive.expired()) return;
                 if (Peer* known = find(node, incarnation)) probed(*known, response);
                 // A callback must not destroy its links.
                 loop_.post([this, alive] {
                   if (!alive.expired()) probe_.reset();
                 });
               });
}

void PeerWatch::probed(Peer& peer, const Result<NodeFrame>& response) {
  peer.failed_probes = response ? 0 : peer.failed_probes + 1;
  peer.next_probe_ms = net::boottime_ms() + (response ? kProbeEveryMs : kProbeAgainMs);
  peer.connect_error = peer.failed_probes < kFailedProbes
                           ? ""
                           : response.error().message.substr(0, kMaxConnectErrorBytes);
}

}  // namespace andyx::server
