// The decisions of the controller about nodes and copies that are no answer to a wish: who is lost,
// who leads instead, where copies go. A pure state machine, active on the node that leads the
// metadata only: events in, wishes to propose out. Times are milliseconds of BOOTTIME. One thread,
// the control loop; its shell carries heartbeats in and wishes to the Controller.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/core/cluster/balancer.h"
#include "server/core/cluster/cluster_view.h"
#include "server/core/cluster/divergence.h"
#include "server/core/cluster/failure_timeout.h"
#include "server/core/cluster/scores.h"
#include "server/core/cluster/verdicts.h"
#include "server/core/metadata/proposal.h"

namespace andyx::server {

// What a node says of itself (NodeHeartbeat in cluster.fbs).
struct NodeHealth {
  Position version = 0;  // of its image
  std::uint64_t image_hash = 0;
  // The largest number: storage has stopped, or its disk is full.
  std::uint32_t oldest_write_ms = 0;
  std::uint32_t slowest_loop_ms = 0;
  std::vector<PartitionId> failing_pulls;  // of its replicas, whose main does not answer
  std::vector<PartitionId> damaged;        // of its copies
  bool stopping = false;                   // it goes, and waits until it counts as lost
  bool metadata_stopped = false;           // follows no more
  std::optional<MeasuredLoad> load;
  FeatureLevel feature_level{};  // the highest that it supports
  std::uint64_t connection = 0;  // on which the heartbeat arrived
  DiskUse disks{};
  std::vector<PartitionId> unready_indexes{};
  bool holds_upgrade = false;
  Observations observations{};
};

struct ClusterOptions {
  NodeId self = 0;  // never lost to itself
  std::int64_t session_ms = FailureTimeout::kDefaultMs;
  std::int64_t closed_ms = 200;  // what is left of a session when its connection closes
  std::int64_t hang_ms = 2'000;  // of a write or a loop, until its node leads no more
};

// `tag` names the intention: no other action of that tag comes until done() is called with it.
struct ClusterAction {
  std::string tag;
  Wish wish;
};

class ClusterCore {
 public:
  explicit ClusterCore(ClusterOptions options)
      : options_(options), verdicts_(options.self, failure_timeout()) {}

  // This node has become the controller: every node begins with a whole session. What was open
  // before is forgotten.
  void lead(std::int64_t now_ms);
  void follow();
  // Records the length of a session that another controller has granted. If this node takes over,
  // it lets such sessions run out, because the nodes' leases may last as long.
  void session_granted(std::int64_t session_ms, std::int64_t now_ms);

  // Each image that is published, also while following.
  void image(std::shared_ptr<const Image> image, std::int64_t now_ms);
  // Of an incarnation that is not the registered one: ignored. False: the node may not take this
  // for a sign that its session stands, because its end has been decided, and perhaps is on its
  // way into the log still. A main would go on answering alone after another one was elected.
  bool heartbeat(NodeId node, std::uint64_t incarnation, NodeHealth health, std::int64_t now_ms);
  // Shortens the session only if `connection` carried the latest heartbeat. A node closes others
  // when it no longer needs them, such as the one over which it joined.
  void connection_closed(NodeId node, std::int64_t now_ms, std::uint64_t connection = 0);
  // The registered incarnation of an offline node has responded to a probe.
  void probe_answered(NodeId node, std::int64_t now_ms);
  // `responses` counts the Raft responses of each other member of the group.
  void raft_seen(std::vector<NodeId> voters, const std::map<NodeId, std::uint32_t>& responses,
                 std::int64_t now_ms);
  // Every 50 to 100 ms.
  void tick(std::int64_t now_ms);
  // What became of an action; a refused one comes again later, if it is still wanted.
  void done(const std::string& tag, const Status& status, std::int64_t now_ms);

  // Everything since the last call.
  std::vector<ClusterAction> take_actions() { return std::exchange(actions_, {}); }
  // Returns true if another node should become the controller now, because this one is demoted or
  // is probably the reason why most heartbeats are missing.
  bool take_resignation() { return std::exchange(resigns_, false); }

  // Returns whether the node has sent no heartbeat for half a session.
  bool is_silent(NodeId node, std::int64_t now_ms) const;
  // Returns whether it is silent, although it responds to this node's pings or probes.
  bool is_unheard(NodeId node, std::int64_t now_ms) const;

  // Returns the command that raises the feature level to that of the newest node, even if nodes
  // hold it. Fails with kUnsupportedVersion if a node is offline or older, and with kNoController
  // until this node leads and all others have reported to it.
  Result<RaiseFeatureLevelCommand> plan_upgrade() const;

  const ClusterView& view() const { return view_; }
  const Verdicts& verdicts() const { return verdicts_; }
  // How this node's own image differs from that of most nodes: it must not lead. Empty: it does
  // not.
  std::string self_astray() const;
  std::uint32_t moving() const { return moving_; }  // copies under way, as of the last round
  // What spreading goes by, as of its last round, also while that is paused.
  struct Evenness {
    bool by_traffic = false, by_disk = false;  // beside the numbers of mains, and of copies
    std::vector<Scores::Off> off;              // nodes that are clearly off the average
    MoveProgress left{};
  };
  const Evenness& evenness() const { return evenness_; }

 private:
  struct Session {
    std::uint64_t incarnation = 0;
    std::int64_t until_ms = 0;
    NodeHealth health;
    bool closed = false;  // the connection of its latest heartbeat
  };
  struct Contact {
    std::int64_t heard_ms = 0;          // of any incarnation, with or without a session
    std::int64_t answers_until_ms = 0;  // after a probe
  };
  // A partition whose main is said not to answer.
  struct Suspect {
    MainEpoch main_epoch = 0;
    Position since = 0;  // reports of nodes with an older image may be of an earlier main
    std::int64_t replaced_ms = 0;
  };
  struct Tried {
    bool open = true;
    std::int64_t again_ms = 0;  // when it was refused
  };

  bool active() const { return leading_ && image_ != nullptr; }
  FailureTimeout failure_timeout() const {
    return {static_cast<std::uint32_t>(options_.session_ms)};
  }
  void follow_nodes(std::int64_t now_ms);
  void follow_verdicts(std::int64_t now_ms);
  void update_ailing(std::int64_t now_ms);
  bool doubts_itself(std::int64_t overdue_ms, std::int64_t now_ms) const;
  void resign(std::int64_t now_ms);
  void forget_health(NodeId node);
  void compare(NodeId node, const NodeHealth& health);
  void judge(NodeId node, const NodeHealth& health, std::int64_t now_ms);
  void record_distances(NodeId node, const Observations& observations, std::int64_t now_ms);
  void raise_feature_level(std::int64_t now_ms);
  void expire_sessions(std::int64_t now_ms);
  void move_mains_from_ailing(std::int64_t now_ms);
  void follow_damage(NodeId node, const std::vector<PartitionId>& damaged, std::int64_t now_ms);
  void lead_by_whole_copies(std::int64_t now_ms, NodeId away_from = 0);
  NodeId whole_successor(const PartitionRecord& partition) const;
  void lead_by_ready_indexes(std::int64_t now_ms, NodeId away_from);
  void replace_mains_without_index(std::int64_t now_ms);
  const std::set<NodeId>& worse_mains_than(NodeId node) const;
  bool leads_movable(NodeId node, const std::set<NodeId>& worse) const;
  bool move_mains(NodeId node, const std::set<NodeId>& worse, std::int64_t now_ms);
  std::set<NodeId> with_starting(std::set<NodeId> nodes) const;
  bool is_open(const std::string& tag) const;
  void replace_unreachable_mains(std::int64_t now_ms);
  // Counts failing fetches by main and follower.
  using FailedFetches = std::map<NodeId, std::map<NodeId, std::size_t>>;
  void replace_if_unreachable(TopicId topic, const PartitionRecord& partition,
                              const std::vector<NodeId>& reporters, FailedFetches& failed,
                              std::int64_t now_ms);
  void report_failed_fetches(const FailedFetches& failed, std::int64_t now_ms);
  void update_rooms();
  void arrange(std::int64_t now_ms);
  void propose(Wish wish, std::int64_t now_ms);

  const ClusterOptions options_;
  bool leading_ = false;
  std::shared_ptr<const Image> image_;
  Unsettled unsettled_;
  Balancer balancer_;
  std::map<NodeId, Session> sessions_;  // of the nodes that are alive in the image
  std::map<NodeId, Contact> contacts_;  // of all nodes of the image
  std::map<PartitionId, std::int64_t> index_elections_ms_;  // those of the last minute
  std::map<PartitionId, Suspect> suspects_;
  std::map<std::string, Tried> tried_;  // at most limits::kMaxClusterActions open, and refused ones
  ClusterView view_;
  Verdicts verdicts_;
  std::set<NodeId> unfit_;  // the ailing nodes that have reported the reason themselves
  std::map<NodeId, std::int64_t> next_demotion_ms_;  // when mains may move off a node again
  std::vector<NodeId> voters_;
  bool resigns_ = false;
  std::int64_t next_resignation_ms_ = 0;
  Divergence divergence_;
  std::vector<ClusterAction> actions_;
  std::int64_t inherited_until_ms_ = 0;  // until then, silence ends no session
  std::int64_t ticked_ms_ = 0;
  std::int64_t unrest_ms_ = 0;  // when a node last came, went, or fell ill
  std::int64_t next_round_ms_ = 0;
  std::int64_t next_look_ms_ = 0;
  std::uint32_t moving_ = 0;
  Evenness evenness_;
};

}  // namespace andyx::server
