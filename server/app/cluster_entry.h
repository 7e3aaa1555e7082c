// How a starting node gets into its cluster. A member checks that it is neither a copy nor
// outdated, and a new node forms or joins a cluster. Part of the composition root. It is used by
// the thread that starts the server, and its calls block. It must outlive the event loops.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "server/app/raft_directory.h"
#include "server/broker/loop/node.h"
#include "server/cluster/introductions.h"
#include "server/cluster/membership.h"
#include "server/native/starting_door.h"

namespace andyx::server {

class ClusterEntry {
 public:
  // Sets `node.introductions`, and starts to answer probes on `listen` if other nodes may depend on
  // that. `claimed` is as in Introductions::Hooks.
  static Result<std::unique_ptr<ClusterEntry>> begin(Node& node, const NodeSpec& spec,
                                                     const std::vector<net::Address>& listen,
                                                     std::function<void(const NodeCard&)> claimed);

  // Returns kNodeConflict if this process must not act as the node. Otherwise, returns whether the
  // data directory is older than the node's last start, in which case it has been marked to catch
  // up.
  Result<bool> check(const NodeSpec& spec);
  // Returns the highest incarnation of this node that the responding members have registered, or 0.
  std::uint64_t probe_registered_incarnation();
  // Returns whether check() has found a node of this cluster that has a controller.
  bool found_controller() const { return found_controller_; }
  // True if the node has a new address and found no running cluster to take it in.
  bool moves_with_cluster() const { return moves_with_cluster_; }
  bool moving() const;  // see Whereabouts
  // The other nodes, at the addresses that this node may use.
  std::vector<KnownNode> contacts() const;

  // Joins through `addresses`. A node without a cluster may instead be told to create one.
  Result<Joined> join(std::vector<net::Address> addresses, const NodeSpec& spec);
  // Lets other nodes connect to this one, whose metadata log has been opened.
  void admit(const NodeSpec& spec);
  // Call before the event loops are started.
  void stop_listening() { door_.reset(); }
  // True if the node has promised to form a cluster, and no earlier start has seen it formed.
  bool forming() const { return introductions_->has_promised(); }
  // Waits until others have joined the new cluster. Until then, the loss of the founder's disk
  // would let them form another one.
  Status await_members();

 private:
  explicit ClusterEntry(Node& node) : node_(node) {}
  Status check_address() const;
  std::vector<Sighting> probe(std::vector<Sighting> targets, bool promise = false);
  Result<Joined> ask_to_join(std::vector<net::Address> addresses, const NodeSpec& spec,
                             const Uuid& cluster_id, std::uint32_t give_up_ms);
  Result<Joined> form(const NodeSpec& spec);
  bool collect_promises(const std::vector<std::string>& addresses);
  void wait(const std::string& reason, const std::string& remedy);

  Node& node_;
  std::unique_ptr<Introductions> introductions_;
  std::unique_ptr<StartingDoor> door_;
  bool moves_with_cluster_ = false;
  bool found_controller_ = false;
  std::string said_;  // the last reason for waiting that was logged
  std::uint64_t said_ns_ = 0;
};

// Returns kNodeConflict if a member has registered a higher incarnation of this node.
Status check_latest_start(const Node& node, const std::vector<Sighting>& sightings,
                          const Uuid& cluster_id);

// The options of this node's connections to other nodes.
NodeLinksOptions link_options(Node& node);

}  // namespace andyx::server
