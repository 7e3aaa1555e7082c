// What a node measures about itself and its peers, for the controller's verdicts. The nodes that
// are online form a ring, and each observes the next four. Values; any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "server/core/metadata/image.h"

namespace andyx::server {

inline constexpr std::size_t kMaxObservers = 4;
inline constexpr std::size_t kMaxReportedPartitions = 1'024;  // in each list of a heartbeat
inline constexpr std::size_t kMaxConnectErrorBytes = 400;
// A link loses packets if that many pings of a series need a retransmission (loss_meter.h).
inline constexpr std::uint32_t kPingsPerSeries = 200, kLossyPings = 4;
inline constexpr std::uint32_t kNotMeasured = ~std::uint32_t{0};

struct PeerObservation {
  NodeId node = 0;
  std::uint64_t incarnation = 0;
  bool has_responded = false;   // This incarnation has responded to a ping.
  std::uint32_t silent_ms = 0;  // since the oldest ping after its last response
  std::uint32_t delay_ms = 0;   // the longest recent ping time, above the link's distance
  std::string connect_error{};  // empty unless several new connections in a row have failed
  std::uint32_t lost_pings = 0;
  std::uint32_t fastest_ms = kNotMeasured;
};

struct Observations {
  std::uint32_t commit_ms = 0;  // the duration of the latest or running commit of its slowest disk
  bool has_recent_commit = false;
  std::vector<PeerObservation> peers{};
  std::vector<NodeId> unconnected_voters{};  // those to which its Raft peer has no connection
  bool has_new_address = false;    // Clients may still have the previous one in their DNS caches.
  std::uint64_t recent_bytes = 0;  // that its disks have written

  const PeerObservation* find(const NodeRecord& peer) const {
    const auto found = std::ranges::find(peers, peer.id, &PeerObservation::node);
    return found != peers.end() && found->incarnation == peer.incarnation ? &*found : nullptr;
  }
};

class ObserverRing {
 public:
  // The nodes of each zone are spread evenly over the ring. Version 0.7.0 orders them by their ids.
  explicit ObserverRing(const Image& image) {
    const bool has_zones = image.feature_level >= FeatureLevel::kVersion080;
    std::vector<std::tuple<double, std::string_view, NodeId>> places;
    std::map<std::string_view, double> sizes, placed;
    for (const NodeRecord& node : image.nodes) ++sizes[node.zone];
    for (const NodeRecord& node : image.nodes) {
      const double place = (placed[node.zone]++ + 0.5) / sizes[node.zone];
      if (node.alive) places.emplace_back(has_zones ? place : node.id, node.zone, node.id);
    }
    std::ranges::sort(places);
    for (const auto& [place, zone, node] : places) online_.push_back(node);
  }

  // Both are empty for a node that is offline.
  std::vector<NodeId> observed_by(NodeId node) const { return neighbors(node, 1); }
  std::vector<NodeId> observers_of(NodeId node) const {
    return neighbors(node, online_.size() - 1);
  }

 private:
  std::vector<NodeId> neighbors(NodeId node, std::size_t step) const {
    const auto found = std::ranges::find(online_, node);
    if (found == online_.end()) return {};
    std::vector<NodeId> nodes(std::min(kMaxObservers, online_.size() - 1));
    auto at = static_cast<std::size_t>(found - online_.begin());
    for (NodeId& neighbor : nodes) {
      at = (at + step) % online_.size();
      neighbor = online_[at];
    }
    return nodes;
  }

  std::vector<NodeId> online_;
};

}  // namespace andyx::server
