// Decides whether a member's process may take part in its cluster, and at which addresses it may
// contact the other members. It tells a node that has moved from a copy of a live node. A pure
// state machine for one thread. The rules are in docs/internals/membership.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "server/core/cluster/introduction.h"
#include "server/core/metadata/command.h"

namespace andyx::server {

struct Verdict {
  enum class Kind : std::uint8_t {
    kProceed,
    kOutdated,  // the node has been started since this data directory was last used
    kConflict,  // it must not start now, but the conflict may end soon
    kReject,
  };
  Kind kind = Kind::kProceed;
  Error error{};  // of kConflict and kReject
};

class Whereabouts {
 public:
  // `kept` is the newest metadata in the data directory, or an empty image. `join` is the join
  // list, and `starts` is as in RegisterNodeCommand.
  Whereabouts(NodeCard card, Uuid disk_id, std::shared_ptr<const Image> kept,
              std::vector<std::string> join, std::vector<std::uint64_t> starts);

  NodeCard& card() { return card_; }
  // True from a start at a new address until settle(). Such a node uses no recorded address,
  // because the nodes there may be the originals of which it is a copy.
  bool moving() const { return moving_; }
  void settle() { moving_ = false; }
  // The node has joined its cluster anew, so the metadata that it had does not count.
  void forget();
  // Ignores an image that is older than the newest one so far.
  void image(std::shared_ptr<const Image> image);

  // Returns the addresses to probe now. `starting`: the node has not registered yet.
  std::vector<Sighting> targets(bool starting) const;
  ProbeAnswer answer(const Probe& probe);
  // For a node that has not registered yet.
  Verdict judge(const std::vector<Sighting>& sightings) const;
  void learn(const std::vector<Sighting>& sightings);

  // Returns whether this node's metadata or a member has shown that the node was removed.
  bool is_removed() const { return is_removed_; }
  void check_removal(const std::vector<Sighting>& sightings);

  // Returns the newest image with the addresses to use. Nodes without one are `left_behind`.
  std::shared_ptr<const Image> addressed() const;
  // Returns the command that records the move, for a node that moved along with its cluster.
  RelocateCommand relocation(const Uuid& lineage) const;

 private:
  bool is_member(const Sighting& sighting) const;
  bool same_history(const NodeCard& other) const;
  bool takes_live_place(const ProbeAnswer& answer) const;
  Verdict judge_one(const Sighting& sighting) const;
  Verdict judge_move(const std::vector<Sighting>& sightings) const;
  void note(const Endpoint& endpoint);

  NodeCard card_;
  Uuid disk_id_;
  std::vector<std::string> join_;
  std::vector<std::uint64_t> starts_;
  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  Uuid first_lineage_;                  // at the start of this process
  std::map<NodeId, Endpoint> learned_;  // from probes; at most limits::kMaxNodes
  bool moving_ = false;
  bool is_removed_ = false;
};

}  // namespace andyx::server
