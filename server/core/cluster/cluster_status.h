// What a cluster says of itself to an operator: from an image, and what a node knows beside it.
// Pure; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/core/cluster/findings.h"
#include "server/core/cluster/node_sessions.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// A controller that has been missing for less than this is probably being elected.
inline constexpr std::uint64_t kLongWithoutControllerMs = 30'000;

struct ClusterFacts {
  NodeId controller = 0;                 // 0: not known
  std::vector<NodeId> voters;            // of the metadata; empty: not known
  std::map<NodeId, NodeReport> reports;  // of the nodes that have told how they are
  std::map<NodeId, std::string> astray;  // nodes whose image is not as it should be, and how
  std::string silence;  // why this does not come from the controller; empty: it does
  std::uint64_t without_controller_ms = 0;  // since `self` last heard from a controller
  NodeId self = 0;                          // the node that responds
  std::optional<Error> hold{};              // why `self` does not serve clients
  std::vector<std::string> backup_notes{};  // only the controller has any
  Findings findings{};
  std::vector<NodeId> awaited_voters{};  // without which no controller is elected
};

// Removes what no longer holds from the controller's latest reports. Of an offline node, only the
// version, the feature level and its hold remain, and of a removed node nothing.
void drop_stale_reports(const Image& image, std::map<NodeId, NodeReport>& reports);

// Of all topics. Counting goes through every partition.
struct PartitionCounts {
  std::uint32_t partitions = 0;
  std::uint32_t under_replicated =
      0;  // fewer copies in sync than wanted, or than there is room for
  std::uint32_t without_main = 0;
  std::uint64_t discarded = 0;          // acknowledged messages that failovers discarded
  std::uint32_t zone_violations = 0;    // partitions whose replicas could be in more zones
  std::uint32_t below_min_in_sync = 0;  // of those that have a main
  std::set<NodeId> lagging_nodes{};  // with a replica of an under-replicated partition out of sync
};
PartitionCounts count_partitions(const Image& image);

struct ClusterSummary : PartitionCounts {
  // "online": every node is there, every partition has its main and all of its copies in sync.
  // "recovering": the same, but for copies that are not in sync yet, or damaged, or without a
  // ready key index, or for nodes that have yet to become voters.
  // "partially-online": a node is away, sick or leads nothing, or a partition has no main.
  // "offline": no controller, so nothing can be decided, or the responding node does not serve
  // clients.
  std::string_view status{};
  // cluster_problems() combines these with their causes. It lacks what the nodes raise themselves,
  // which are the problems of backups and retention.
  Problems problems{};
  std::vector<std::string> notes{};  // the summaries of `problems`, and of those that it lacks
  std::string note{};                // `notes`, separated by "; "
  bool voters_violate_zones = false;
  // The status is "online", every node has reported and none is stopping, and there are no zone
  // violations. Mixed versions and drains are healthy, because they are part of maintenance.
  // Problems of backups are only notes, because they must not hold up a rolling restart.
  bool healthy = false;
  bool upgrade_held = false;  // A node supports a higher feature level, but has --hold-upgrade.
};
ClusterSummary summarize(const Image& image, const PartitionCounts& counts,
                         const ClusterFacts& facts);

// Describes the Raft group, and how many more voters may fail. Returns an empty string if the
// voters are not known.
std::string describe_voters(const Image& image, const ClusterFacts& facts);

// Whether a database has the metadata, in place of Raft: no node has a peer.
bool metadata_in_database(const Image& image);

// "online", "offline", "draining", "disconnecting": its mains move away, because it is about to
// stop, stores nothing, or does not have the metadata as they should be. "not-ready": it
// does not serve clients. "demoted": by a verdict or an operator. "unknown": it was online when
// there last was a controller.
std::string_view status_word(const NodeRecord& node, const ClusterFacts& facts);

// Returns what is known about the node, which is nothing if it is healthy.
const NodeFinding& finding_of(NodeId node, const ClusterFacts& facts);

// Of a node that drains: why its copies cannot all move away, and what to do; to be read behind its
// name. Empty: they can, or have.
std::string why_not_emptied(const Image& image, NodeId node);

// What is wrong with a node, and whether its drain has ended or never will, to be read behind its
// name; empty: nothing that is known.
std::string node_note(const Image& image, const NodeRecord& node, const ClusterFacts& facts);

}  // namespace andyx::server
