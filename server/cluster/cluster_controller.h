// What the node that leads the metadata does for the cluster: keeps the sessions of the nodes,
// elects other mains, moves copies, chooses the voters. The shell around ClusterCore and the
// voters' policy: carries heartbeats, images and time in, wishes to the Controller and changes to
// the Raft group out.
//
// Threads: the control loop; what says so, any thread. Destroyed there or after its loop has ended.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "protocol/net/loop.h"
#include "protocol/net/tcp.h"
#include "raft/core/raw_node.h"
#include "server/core/cluster/cluster_core.h"
#include "server/core/cluster/departures.h"
#include "server/core/cluster/node_sessions.h"
#include "server/metadata/controller.h"

namespace andyx::server {

// The Raft group of the metadata, as a node with a peer sees it. Any thread.
class MetadataGroup {
 public:
  virtual ~MetadataGroup() = default;
  virtual void status(std::move_only_function<void(raft::NodeStatus)> done) = 0;
  virtual void change(raft::ConfChange change, std::move_only_function<void()> done) = 0;
  virtual void add_peer(raft::PeerId peer, const net::Address& address) = 0;
  virtual void remove_peer(raft::PeerId peer) = 0;
  virtual void transfer_leader(raft::PeerId to) = 0;
};

struct ClusterControllerOptions {
  NodeId self = 0;
  std::uint32_t tick_ms = 50;
  std::uint32_t group_ms = 500;  // between two looks at the Raft group
  FailureTimeout failure_timeout{};
};

class ClusterController final : public NodeSessions {
 public:
  // `group`: null where this node runs no Raft peer; it never leads then.
  ClusterController(net::Loop& loop, Controller& controller, MetadataGroup* group,
                    ClusterControllerOptions options);
  ~ClusterController() override;

  void start();
  void stop();  // no more wishes
  void image(std::shared_ptr<const Image> image);
  // Tells the Raft peer the addresses of the nodes in `image`.
  void meet_peers(const Image& image);
  void role(bool leading);
  void session_granted(std::uint32_t session_ms);  // see ClusterCore::session_granted
  void verdict_told(NodeVerdict verdict);          // by the controller, about this node
  // See ClusterCore::probe_answered. Other incarnations are ignored.
  void probe_answered(NodeId node, std::uint64_t incarnation);
  void controller_failed() { failed_ = true; }  // this node never leads any more
  // This node is about to stop: where it leads the metadata, another voter is to. Called until that
  // is so, as it may not succeed at once.
  void resign();
  // Whom resign() would leave it to; kNone: nobody, or it does not lead.
  raft::PeerId successor() const;
  // See Departures::prepare_removal.
  Status prepare_removal(NodeId node);
  Result<RaiseFeatureLevelCommand> plan_upgrade() const { return core_.plan_upgrade(); }

  Result<Answer> heartbeat(NodeId node, std::uint64_t incarnation,
                           const NodeReport& report) override;
  void connection_closed(NodeId node, std::uint64_t connection) override;

  // For descriptions. Any thread.
  struct Members {
    std::vector<NodeId> voters, learners;
    NodeId leader = 0;
    std::vector<NodeId> unconnected{};  // the voters to which this node has no Raft connection
  };
  Members members() const;
  // The last report of each node; empty where this node does not lead.
  std::map<NodeId, NodeReport> reports() const;
  std::map<NodeId, std::string> astray()
      const;                  // nodes whose image is not as it should be, and how
  Findings findings() const;  // empty unless this node leads
  // Returns what the controller has last said about this node.
  NodeVerdict own_verdict() const { return own_verdict_; }
  std::uint32_t moving() const;  // copies under way
  ClusterCore::Evenness evenness() const;

 private:
  void tick();
  std::string tell_astray(NodeId node);
  void leave_full_disk();
  bool can_control(const NodeRecord& node) const;
  std::vector<NodeId> healthy_successors() const;
  void hand_over();
  void follow_findings();
  void act();
  void look_at_group();
  void group_seen(const raft::NodeStatus& status);
  void hand_leadership_on(const raft::NodeStatus& status);

  net::Loop& loop_;
  Controller& controller_;
  MetadataGroup* group_;
  const ClusterControllerOptions options_;
  ClusterCore core_;
  Departures departures_;
  std::unique_ptr<net::Loop::Timer> ticks_, looks_;
  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  bool leading_ = false;
  bool stopping_ = false;
  bool failed_ = false;
  bool looking_ = false;
  bool changing_ = false;                      // a change of the group is under way
  std::map<raft::PeerId, net::Address> met_;   // those that the group was told of
  std::map<NodeId, std::int64_t> away_since_;  // of nodes that are not alive, in ms of BOOTTIME
  std::int64_t next_transfer_ms_ = 0;          // of the leadership, away from a full disk
  std::size_t transfers_ = 0;
  std::atomic<NodeVerdict> own_verdict_{NodeVerdict::kStarting};

  mutable std::mutex mutex_;
  Members members_;
  std::vector<raft::PeerId> voters_;
  std::map<NodeId, NodeReport> reports_;
  std::map<NodeId, std::string> astray_;
  Findings findings_;
  std::uint32_t moving_ = 0;
  ClusterCore::Evenness evenness_;
};

}  // namespace andyx::server
