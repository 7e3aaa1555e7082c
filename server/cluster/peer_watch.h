// Observes up to four other nodes for the controller's verdicts. It pings them twice a second, and
// opens a new connection to each every ten seconds. It has its own links, so that a ping that is
// stuck delays no heartbeat.
//
// Thread: the control loop.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/node_links.h"
#include "server/core/cluster/failure_timeout.h"
#include "server/core/cluster/loss_meter.h"
#include "server/core/cluster/observations.h"

namespace andyx::server {

// The size of a padded ping, which needs more than one jumbo frame.
inline constexpr std::size_t kPingPaddingBytes = 10'000;
flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> make_padding(
    flatbuffers::FlatBufferBuilder& builder);

class PeerWatch {
 public:
  // `on_reached` is called when an incarnation has responded for the first time.
  PeerWatch(net::Loop& loop, NodeLinksOptions options, FailureTimeout timeout,
            std::function<void()> on_reached);
  ~PeerWatch();
  PeerWatch(const PeerWatch&) = delete;
  PeerWatch& operator=(const PeerWatch&) = delete;

  NodeLinks& links() { return *links_; }
  // The image must have the addresses at which the nodes are to be reached.
  void set_image(std::shared_ptr<const Image> image);
  void set_busy(bool is_busy) { is_busy_ = is_busy; }
  std::vector<PeerObservation> observations() const;

 private:
  struct Peer {
    std::uint64_t incarnation = 0;
    bool is_demoted = false, has_responded = false, is_pinging = false;
    std::optional<std::uint64_t> silent_since_ms{};
    std::array<std::uint32_t, 4> latest_ms{};  // the durations of its latest pings
    std::uint32_t fastest_ms = kNotMeasured;
    std::size_t pings = 0;
    std::uint64_t next_probe_ms = 0;
    std::uint32_t failed_probes = 0;
    std::string connect_error{};
    LossMeter loss{};
  };

  void tick();
  bool has_stalled(std::uint64_t now_ms) const;
  Peer* find(NodeId node, std::uint64_t incarnation);
  void ping(NodeId node, Peer& peer);
  void pinged(Peer& peer, std::uint64_t sent_ms, bool has_responded);
  void measure_loss(NodeId node, const Peer& peer);
  void probe(NodeId node, const Peer& peer);
  void probed(Peer& peer, const Result<NodeFrame>& response);

  net::Loop& loop_;
  const NodeLinksOptions options_;
  const FailureTimeout timeout_;
  const std::function<void()> on_reached_;
  std::shared_ptr<const Image> image_;
  std::map<NodeId, Peer> peers_;
  std::uint64_t ticked_ms_, resumed_ms_ = 0;
  bool is_busy_ = false;
  std::unique_ptr<NodeLinks> links_;
  std::unique_ptr<NodeLinks> probe_;  // exists only while a new connection is tried
  std::unique_ptr<net::Loop::Timer> timer_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();  // ends before the links do
};

}  // namespace andyx::server
