// What makes a node a member of its cluster: the connections of its control loop, its heartbeats,
// its way to the controller, and what it does for the cluster where it leads. Part of the
// composition root.
//
// Threads: made before the control loop runs; image(), role(), metadata_failed(), start() and
// close() on that loop; what says so, any thread. Outlives the controller and the event loops.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "protocol/net/loop.h"
#include "server/app/commit_times.h"
#include "server/app/voter_watch.h"
#include "server/broker/loop/node.h"
#include "server/broker/replication/node_replication.h"
#include "server/cluster/clock_watch.h"
#include "server/cluster/cluster_controller.h"
#include "server/cluster/controller_link.h"
#include "server/cluster/heartbeats.h"
#include "server/cluster/member_watch.h"
#include "server/cluster/membership.h"
#include "server/cluster/node_announcer.h"
#include "server/cluster/node_links.h"
#include "server/cluster/peer_watch.h"
#include "server/core/cluster/isolation.h"
#include "server/core/cluster/metadata_progress.h"

namespace andyx::server {

class RemoteMetadataLog;

class ClusterParts final : private NodeLinks::Events {
 public:
  // `known`: other nodes, for as long as there is no metadata that names them.
  ClusterParts(Node& node, net::Loop& loop, std::vector<net::Address> known);
  ~ClusterParts();

  void know(std::vector<net::Address> known) { peers_->know(std::move(known)); }  // before start()

  ControllerPeer& controller_peer() { return link_; }
  // The metadata log of a node that runs no Raft peer.
  std::unique_ptr<MetadataLog> remote_log();
  // Once, before the controller starts.
  void set_controller(Controller& controller);

  // `rejected` is called if the node turns out to be a copy or removed before it has registered.
  // `suspended` is called to disconnect the clients, if the node stops serving them or is isolated.
  void start(std::function<void(const Error&)> rejected,
             std::function<void(const Error&)> suspended);
  // Any thread. From now on, the addresses in the metadata are those of this node's cluster.
  void registered();
  void image(const std::shared_ptr<const Image>& image);
  void role(bool leading);
  void metadata_failed(const Error& error);  // this node does not follow the metadata any more
  void close();

  // Any thread. This node is about to stop: its mains are to move away first, then the metadata's
  // lead, then its copies leave their sets.
  void stopping();
  // Any thread. Nobody waits for this node any more, or nobody is there who could go on.
  bool may_stop() const { return may_stop_; }

 private:
  class Group;
  void on_push(NodeId /*from*/, NodeFrame /*frame*/) override {}
  void on_up(NodeId /*node*/) override {}
  void on_down(NodeId node, const Error& reason) override;
  void follow_removal();
  NodeReport report();
  Observations observe(const storage::ShardStatus& storage);
  void beat_soon();
  void follow_verdict(NodeVerdict verdict);
  void extend_lease(const NodeSessions::Answer& answer);
  std::string why_stalled() const;
  void suspend_or_resume();
  bool has_controller() const;
  void check_isolation(std::vector<Sighting> sightings);
  void announce();
  void use_addresses();
  void keep_others();
  void leave();
  bool leads_movable() const;
  std::uint32_t slowest_loop_ms() const;

  Node& node_;
  net::Loop& loop_;
  std::unique_ptr<NodeLinks> links_;
  std::shared_ptr<MetadataPeers> peers_;
  ControllerLink link_;
  std::unique_ptr<Group> group_;
  std::unique_ptr<ClusterController> cluster_;
  std::unique_ptr<Heartbeats> heartbeats_;
  std::unique_ptr<MemberWatch> watch_;
  VoterWatch voter_watch_{node_, loop_};
  std::unique_ptr<PeerWatch> peer_watch_;
  std::unique_ptr<ClockWatch> clock_;  // uses the links of `peer_watch_`
  CommitTimes commit_times_;
  std::uint64_t unreachable_beats_ = 0;  // in a row, whose responses had that verdict
  std::unique_ptr<NodeReplication> replication_;
  NodeAnnouncer announcer_;
  RemoteMetadataLog* remote_ = nullptr;   // the controller's, where it has that one
  std::vector<KnownNode> others_, kept_;  // as the image has them; as the disk has them
  bool keeping_ = false;
  std::string metadata_stopped_;  // why
  MetadataProgress progress_;
  std::uint64_t member_at_ms_ = 0;  // when a heartbeat last found this node in the metadata
  NodeId lease_grantor_ = 0;        // 0 if the lease has been revoked
  bool is_removed_ = false;
  const bool is_deployed_again_;
  std::function<void(const Error&)> on_rejected_, on_suspended_;
  std::atomic<std::uint64_t> heard_ms_{0};
  std::atomic<bool> stopping_{false}, may_stop_{false}, registered_{false};
  std::unique_ptr<net::Loop::Timer> leaving_;
  std::atomic<bool> beat_posted_{false};
  NodeIsolation isolation_;
};

}  // namespace andyx::server
