// Derives one verdict for each node from what the other nodes observe. docs/internals/verdicts.md
// has the rules. A pure state machine of the controller; times are milliseconds of BOOTTIME.
//
// Thread: the control loop.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/core/cluster/failure_timeout.h"
#include "server/core/cluster/findings.h"
#include "server/core/cluster/link_cover.h"
#include "server/core/cluster/observations.h"

namespace andyx::server {

class Verdicts {
 public:
  Verdicts(NodeId controller, FailureTimeout timeout)
      : controller_(controller), timeout_(timeout) {}

  // Must be called before any other event, and whenever the nodes change. The first call adopts the
  // verdicts of the previous controller.
  void follow_nodes(const Image& image, std::int64_t now_ms);

  // `is_unfit` is set if the node reports a hang or another reason not to respond to its peers.
  void heartbeat(NodeId node, Observations observations, bool is_unfit, std::int64_t now_ms);
  // Records that the node has applied the metadata up to `position`.
  void applied(NodeId node, Position position);
  // Most fetches of `observer` from `main` have been failing.
  void fetches_fail(NodeId observer, NodeId main, std::int64_t now_ms);
  // `responses` counts the Raft responses of each other member of the group.
  void raft_seen(const std::map<NodeId, std::uint32_t>& responses, std::int64_t now_ms);
  // The node's disk has begun to hang, or its session has expired although it was not stopping.
  void interrupted(NodeId node, const Image& image, std::int64_t now_ms);

  // Updates the findings, if that is due. Returns whether they have changed.
  bool update(const Image& image, std::int64_t now_ms);
  const Findings& findings() const { return findings_; }
  // Returns the verdict that is in effect, or kStarting if the node's start has not ended.
  NodeVerdict verdict_of(NodeId node) const;
  // Returns the nodes whose start is known to be unfinished. A new controller has yet to hear about
  // the other nodes too, but has no reason to avoid them.
  std::set<NodeId> starting() const;

 private:
  static constexpr std::size_t kSlowSamples = 60;

  struct Evidence {
    std::optional<std::int64_t> last_ms;
    std::string text;
  };
  struct State {
    std::uint64_t incarnation = 0;
    std::int64_t known_since_ms = 0, warm_from_ms = 0;
    std::int64_t heard_ms = 0, steady_since_ms = 0;  // of its heartbeats
    bool was_reached = false;
    // The position that it must apply to end its start. It is empty if the start had ended before
    // this controller took over.
    std::optional<Position> registration{};
    Position applied = 0;
    Observations observations{};
    std::optional<std::int64_t> raft_heard_ms{};  // empty unless it is a member of the group
    std::uint32_t raft_responses = 0;
    std::map<NodeId, std::int64_t> unconnected_since_ms{};  // by voter
    std::map<NodeId, std::int64_t> fetches_failed_ms{};     // by observer
    std::bitset<kSlowSamples> slow_commits{};
    std::optional<std::int64_t> suspected_ms{};  // since when it has explained a bad link
    std::int64_t noted_ms = 0;                   // when it last gave evidence
    std::vector<std::int64_t> interruptions_ms{};
    std::array<Evidence, kVerdictNames.size()> evidence{};  // by verdict
    std::uint32_t relapses = 0;
    std::optional<std::int64_t> recovered_ms{};
    NodeVerdict verdict = NodeVerdict::kHealthy;
    bool is_in_effect = false;
    NodeFinding finding{};  // of the current update
  };
  // The worse of the two directions between two nodes.
  struct Link {
    std::int64_t failing_ms = 0;  // 0 until the link is suspect
    bool is_measured = false, is_lossy = false;
    std::uint32_t delay_ms = 0, lost_pings = 0;
    std::bitset<kSlowSamples> slow_samples{};
  };

  bool is_fresh(const State& state, std::int64_t now_ms) const;
  bool is_steady(const State& state, std::int64_t now_ms) const;
  bool is_excused(const State& state, std::int64_t now_ms) const;
  void survey(const Image& image, const NodeRecord& node, std::int64_t now_ms);
  void check_link(const Image& image, NodeId from, NodeId to, std::int64_t failing_ms, bool is_raft,
                  std::int64_t now_ms);
  void check_raft(const Image& image, NodeId node, std::int64_t now_ms);
  std::uint32_t sample_links();
  void sample_disk(const Image& image, NodeId node, std::uint32_t best_link_ms,
                   std::int64_t now_ms);
  std::vector<Culprit> explain_links(const Image& image, bool with_slow, std::int64_t now_ms) const;
  void judge_links(const Image& image, std::int64_t now_ms);
  bool blame(const NodeRecord& node, const Culprit& culprit, bool with_slow, std::int64_t now_ms);
  void conclude(const Image& image, const NodeRecord& node, std::int64_t now_ms);
  bool make_room_for(const Image& image, const NodeRecord& node, std::int64_t now_ms);
  bool has_room_for(const Image& image, const NodeRecord& node) const;
  static void note(State& state, NodeVerdict verdict, std::string text, std::int64_t now_ms);

  NodeId controller_;
  FailureTimeout timeout_;
  std::optional<ObserverRing> ring_;
  std::map<NodeId, State> states_;
  std::map<std::pair<NodeId, NodeId>, Link> links_;  // the observed ones, with the lower id first
  Findings findings_;
  std::int64_t next_sample_ms_ = 0, next_news_ms_ = 0;
  bool has_news_ = false;
};

}  // namespace andyx::server
