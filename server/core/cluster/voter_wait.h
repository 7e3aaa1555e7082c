// What a node knows about the wait of restarted voters for a missing one (election_guard.h), and
// about the nodes that they may give up. There is no controller then, so both travel in the
// responses to probes. A node reports only what it knows at first hand, so nothing circulates.
//
// A pure state machine for one thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "server/core/cluster/introduction.h"

namespace andyx::server {

class VoterWait {
 public:
  // Several rounds of probes fit into this time, after which a fact must not affect a later outage.
  static constexpr std::uint64_t kValidMs = 10'000;

  // Records the nodes for which this node's Raft peer waits, and a round of probes. Returns the
  // nodes that this node or another one has given up.
  std::vector<NodeId> update(std::vector<NodeId> own_awaited, const Uuid& cluster_id,
                             const std::vector<Sighting>& sightings, std::uint64_t now_ms);
  // Returns the nodes for which any voter waits, in ascending order.
  std::vector<NodeId> awaited(std::uint64_t now_ms) const;

  void give_up(NodeId node, std::uint64_t now_ms);
  // While this node joins with an empty Raft store, no voter needs to wait for its former one.
  void set_joining(bool is_joining) { is_joining_ = is_joining; }
  // Adds this node's knowledge to its response to a probe.
  void describe(ProbeAnswer& answer, std::uint64_t now_ms) const;

 private:
  std::vector<NodeId> given_up(std::uint64_t now_ms) const;

  std::vector<NodeId> own_awaited_, awaited_;
  std::uint64_t awaited_until_ms_ = 0;
  std::map<NodeId, std::uint64_t> given_up_until_ms_;  // at most limits::kMaxNodes
  bool is_joining_ = false;
};

// Returns kNoController with the names of the nodes, of which there must be one, and with the
// command that ends the wait as its remedy.
Error awaited_voters_error(const std::vector<NodeId>& nodes);
// Returns that message and that remedy in one line.
std::string awaited_voters_text(const std::vector<NodeId>& nodes);

}  // namespace andyx::server
