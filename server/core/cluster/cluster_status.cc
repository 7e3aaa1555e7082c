#include "server/core/cluster/cluster_status.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/core/cluster/affected_topics.h"
#include "server/core/cluster/member_problems.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/cluster/voter_wait.h"
#include "server/core/cluster/voters.h"
#include "server/core/cluster/zones.h"

namespace andyx::server {
namespace {

std::string joined(const std::vector<std::string>& items, std::string_view separator) {
  std::string text;
  for (const std::string& item : items) {
    if (!text.empty()) text += separator;
    text += item;
  }
  return text;
}

// Returns "node 2 is" or "nodes 2, 3 are".
std::string nodes_text(const std::vector<NodeId>& nodes, const char* one, const char* many) {
  std::vector<std::string> ids;
  ids.reserve(nodes.size());
  for (const NodeId node : nodes) ids.push_back(std::to_string(node));
  const bool single = nodes.size() == 1;
  return (single ? "node " : "nodes ") + joined(ids, ", ") + ' ' + (single ? one : many);
}

// "1 partition has", "2 partitions have".
std::string counted(std::size_t count, const std::string& what, const char* one, const char* many) {
  return std::to_string(count) + ' ' + what + (count == 1 ? " " : "s ") + (count == 1 ? one : many);
}

Problem problem_of_nodes(const ProblemKind& kind, std::vector<NodeId> nodes, std::string subject,
                         std::string summary) {
  Problem one(kind, std::move(summary));
  one.nodes = std::move(nodes);
  one.subject = std::move(subject);
  return one;
}

using NodeTest = bool (*)(const NodeRecord&);

std::size_t count_nodes(const Image& image, NodeTest test) {
  std::size_t count = 0;
  for (const NodeRecord& node : image.nodes) count += test(node) ? 1 : 0;
  return count;
}

bool is_away(const NodeRecord& node) { return !node.alive; }
std::size_t online_voters(const Image& image, const ClusterFacts& facts) {
  return static_cast<std::size_t>(std::ranges::count_if(facts.voters, [&](NodeId id) {
    const auto node = image.find_node(id);
    return node && node->alive && !finding_of(id, facts).lacks_raft;
  }));
}

// Returns true if the controller is going to add voters, so that the metadata tolerates fewer
// failures than the number of nodes suggests.
bool lacks_voters(const Image& image, const ClusterFacts& facts) {
  const auto can_vote = [](const NodeRecord& node) {
    return (node.roles & kMetadataRole) != 0 && node.peer_port != 0 && node.alive && !node.draining;
  };
  // The controller stays at three voters if only those can survive the loss of a zone (voters.h).
  const ZoneMap zones(image);
  const std::vector<NodeId> staying = staying_nodes(image, kMetadataRole);
  const bool only_three = !zones.empty() && zones.majority_can_survive(staying, 3) &&
                          !zones.majority_can_survive(staying, kMaxVoters);
  const std::size_t most =
      std::min<std::size_t>(count_nodes(image, can_vote), only_three ? 3 : kMaxVoters);
  const std::size_t odd = most % 2 == 1 || most == 0 ? most : most - 1;
  return !facts.voters.empty() && facts.voters.size() < odd;
}

void note_voters(const Image& image, const ClusterFacts& facts, Problems& all) {
  const std::size_t voters = facts.voters.size();
  if (lacks_voters(image, facts)) {
    all.emplace_back(problems::kVotersJoining,
                     "the metadata has only " + count_text(voters, "voter") +
                         " so far; more nodes become voters when they have caught up");
  } else if (voters == 1 && image.nodes.size() > 1) {
    all.emplace_back(problems::kSingleVoter,
                     std::to_string(image.nodes.size()) +
                         " nodes share one metadata voter: metadata changes and failovers stop "
                         "if it fails");
  }
  const std::size_t alive = online_voters(image, facts);
  if (voters > 1 && alive < voters) {
    all.emplace_back(problems::kVotersOffline,
                     std::to_string(alive) + " of " + std::to_string(voters) +
                         " metadata voters are online; a majority requires " +
                         std::to_string(voters / 2 + 1));
  }
}

std::string advice_without_controller(const Image& image, const ClusterFacts& facts) {
  const bool brief = facts.without_controller_ms < kLongWithoutControllerMs;
  const std::string lead =
      brief ? "A new controller is normally elected within seconds. If this persists, "
            : "This node has had no contact with a controller for " +
                  std::to_string(facts.without_controller_ms / 1'000) + " s, so ";
  if (metadata_in_database(image))
    return lead + "check the database that stores the metadata, and the logs of the metadata nodes";
  return lead + "check that the metadata voters are running and reachable" +
         (brief ? ""
                : ". If a majority of them is permanently lost, run andyx-server metadata "
                  "force-recover");
}

Problem controller_problem(const Image& image, const ClusterFacts& facts) {
  if (facts.awaited_voters.empty()) {
    return {problems::kNoController, "the controller did not respond: " + facts.silence +
                                         "; this status is the last one received. " +
                                         advice_without_controller(image, facts)};
  }
  Problem wait(problems::kNoController, awaited_voters_text(facts.awaited_voters),
               awaited_voters_error(facts.awaited_voters).specific_remedy);
  wait.nodes = facts.awaited_voters;
  return wait;
}

// Returns the online nodes that have sent no heartbeat to this controller, or that their observers
// have yet to reach. A new controller treats them as online until their sessions expire.
std::vector<NodeId> unreported_nodes(const Image& image, const ClusterFacts& facts) {
  std::vector<NodeId> nodes;
  for (const NodeRecord& node : image.nodes) {
    const NodeFinding& finding = finding_of(node.id, facts);
    const bool is_new =
        finding.verdict == NodeVerdict::kStarting && !finding.is_sick() && !finding.awaits_clients;
    if (node.alive && (is_new || !facts.reports.contains(node.id))) nodes.push_back(node.id);
  }
  return nodes;
}

bool is_upgrade_held(const Image& image, const ClusterFacts& facts) {
  return image.feature_level >= kOldestServedLevel &&
         std::ranges::any_of(facts.reports, [&](const auto& each) {
           return each.second.holds_upgrade && each.second.feature_level > image.feature_level;
         });
}

// Reports what ClusterCore waits for before it raises the feature level.
void note_feature_level(const Image& image, const ClusterFacts& facts, Problems& all) {
  const std::string stays = "the feature level stays at " +
                            std::to_string(std::to_underlying(image.feature_level)) + " until ";
  if (is_upgrade_held(image, facts))
    all.emplace_back(problems::kUpgradeHeld,
                     "the upgrade is held: " + stays + "you run andyx-cli cluster upgrade finish");
  if (image.feature_level >= kSupportedFeatureLevel) return;
  std::vector<NodeId> older, offline;
  for (const NodeRecord& node : image.nodes) {
    const auto report = facts.reports.find(node.id);
    if (!node.alive)
      offline.push_back(node.id);
    else if (report != facts.reports.end() && report->second.feature_level <= image.feature_level)
      older.push_back(node.id);
  }
  if (!older.empty()) {
    all.push_back(problem_of_nodes(problems::kUpgradeIncomplete, older, "older",
                                   stays + nodes_text(older, "is", "are") + " upgraded"));
  }
  if (!offline.empty()) {
    all.push_back(problem_of_nodes(
        problems::kUpgradeIncomplete, offline, "offline",
        stays + nodes_text(offline, "is", "are") + " started with the new version, or removed"));
  }
}

// Ignores nodes without any listener, because a node announces them only after it has registered.
// The notes omit the addresses, which other tenants must not see.
void note_kafka_listeners(const Image& image, Problems& all) {
  using NodesByAddress = std::map<std::pair<std::string_view, std::uint16_t>, std::vector<NodeId>>;
  std::map<std::string, NodesByAddress> listeners;
  std::vector<const NodeRecord*> brokers;
  for (const NodeRecord& node : image.nodes) {
    if (!node.alive || (node.roles & kBrokerRole) == 0 || node.kafka_listeners.empty()) continue;
    brokers.push_back(&node);
    for (const KafkaListener& listener : node.kafka_listeners)
      listeners[listener.name][{listener.host, listener.port}].push_back(node.id);
  }
  for (const auto& [name, addresses] : listeners) {
    for (const auto& [address, nodes] : addresses) {
      if (nodes.size() < 2) continue;
      all.push_back(problem_of_nodes(
          problems::kKafkaAddressShared, nodes, fmt::format("{}:{}", name, nodes.front()),
          nodes_text(nodes, "has", "have") + " the same address for the Kafka listener " + name +
              ", but clients need one for each node: correct --kafka-advertise"));
    }
    std::vector<NodeId> lacking;
    for (const NodeRecord* node : brokers) {
      if (std::ranges::count(node->kafka_listeners, name, &KafkaListener::name) == 0)
        lacking.push_back(node->id);
    }
    if (lacking.empty()) continue;
    all.push_back(problem_of_nodes(
        problems::kKafkaListenerMissing, lacking, name,
        nodes_text(lacking, "lacks", "lack") + " the Kafka listener " + name +
            ", whose clients cannot reach all partitions: add it to --kafka-listen"));
  }
}

void note_zones(const ClusterSummary& summary, Problems& all) {
  if (summary.zone_violations > 0) {
    all.emplace_back(problems::kReplicaZonesUneven,
                     counted(summary.zone_violations, "partition", "has", "have") +
                         " replicas that are not spread evenly over the zones");
  }
  if (summary.voters_violate_zones)
    all.emplace_back(problems::kVoterZonesUneven,
                     "the metadata voters are not spread evenly over the zones");
}

bool has_controller(const ClusterFacts& facts) {
  return facts.silence.empty() && facts.controller != 0;
}

void note_partitions(const PartitionCounts& counts, Problems& all) {
  if (counts.without_main > 0) {
    all.emplace_back(problems::kPartitionsUnavailable,
                     counted(counts.without_main, "partition", "has", "have") +
                         " no main and cannot be written or read");
  }
  if (counts.below_min_in_sync > 0) {
    Problem& paused = all.emplace_back(
        problems::kUnderReplicated,
        counted(counts.below_min_in_sync, "partition", "has", "have") +
            " fewer in-sync replicas than min-in-sync: quorum writes and acknowledgements are paused, and a partition whose main has changed cannot be read");
    paused.is_error = true;
  }
  if (counts.under_replicated == 0) return;
  Problem& behind = all.emplace_back(problems::kUnderReplicated,
                                     counted(counts.under_replicated, "partition", "has", "have") +
                                         " fewer in-sync replicas than the replication factor");
  behind.nodes.assign(counts.lagging_nodes.begin(), counts.lagging_nodes.end());
  if (!behind.nodes.empty()) {
    behind.effects = {
        as_sentence(nodes_text(behind.nodes, "has", "have") + " replicas that are not in sync")};
  }
}

std::string_view cluster_word(const Image& image, const PartitionCounts& counts,
                              const ClusterFacts& facts) {
  bool all_lead = true;
  for (const NodeRecord& node : image.nodes)
    all_lead = all_lead && !is_away(node) && why_it_leads_nothing(node.id, facts).empty() &&
               !finding_of(node.id, facts).is_sick();
  const auto needs_repair = [](const auto& report) {
    return !report.second.damaged.empty() || !report.second.unready_indexes.empty();
  };
  if (!has_controller(facts) || facts.hold) return "offline";
  if (counts.without_main > 0 || !all_lead) return "partially-online";
  const bool repairs = std::ranges::any_of(facts.reports, needs_repair);
  const bool catches_up = counts.under_replicated > 0 || lacks_voters(image, facts);
  return catches_up || repairs ? "recovering" : "online";
}

}  // namespace

const NodeFinding& finding_of(NodeId node, const ClusterFacts& facts) {
  static const NodeFinding nothing;
  const auto found = facts.findings.find(node);
  return found == facts.findings.end() ? nothing : found->second;
}

void drop_stale_reports(const Image& image, std::map<NodeId, NodeReport>& reports) {
  std::erase_if(reports, [&](const auto& each) { return !image.find_node(each.first); });
  for (auto& [node, report] : reports) {
    if (image.find_node(node)->alive) continue;
    NodeReport kept;
    kept.feature_level = report.feature_level;
    kept.holds_upgrade = report.holds_upgrade;
    kept.server_version = std::move(report.server_version);
    report = std::move(kept);
  }
}

std::string describe_voters(const Image& image, const ClusterFacts& facts) {
  const std::size_t voters = facts.voters.size();
  if (voters == 0) return {};
  std::string text = "Raft on " + count_text(voters, "node");
  if (!has_controller(facts)) return text;
  const std::size_t online = online_voters(image, facts), majority = voters / 2 + 1;
  const bool all = online == voters;
  text += all ? " (" : " (" + std::to_string(online) + " online; ";
  if (online <= majority)
    return text + "does not tolerate the loss of " + (all ? "a node)" : "another node)");
  return text + "tolerates the loss of " +
         count_text(online - majority, all ? "node" : "more node") + ")";
}

bool metadata_in_database(const Image& image) {
  bool somebody_has_them = false;
  for (const NodeRecord& node : image.nodes) {
    if (node.peer_port != 0) return false;
    somebody_has_them = somebody_has_them || (node.roles & kMetadataRole) != 0;
  }
  return somebody_has_them;
}

PartitionCounts count_partitions(const Image& image) {
  const std::size_t brokers = count_broker_nodes(image);
  PartitionCounts counts{.zone_violations = count_zone_violations(image)};
  for (const Topic& topic : image.topics_by_id) {
    for (const PartitionRecord& partition : topic.partitions()) {
      ++counts.partitions;
      const TopicCondition condition = partition_condition(topic, partition, brokers);
      counts.discarded += condition.discarded;
      counts.without_main += condition.without_main;
      counts.below_min_in_sync += condition.below_min_in_sync;
      if (condition.under_replicated == 0) continue;
      ++counts.under_replicated;
      for (const NodeId node : partition.replicas) {
        if (!topic.async && !holds(partition.in_sync, node)) counts.lagging_nodes.insert(node);
      }
    }
  }
  return counts;
}

ClusterSummary summarize(const Image& image, const PartitionCounts& counts,
                         const ClusterFacts& facts) {
  const std::size_t away = count_nodes(image, is_away);
  ClusterSummary summary{counts};
  for (const auto& [node, report] : facts.reports) summary.without_main += report.unavailable;
  summary.status = cluster_word(image, summary, facts);
  summary.voters_violate_zones = voters_violate_zones(image, facts.voters);
  summary.upgrade_held = is_upgrade_held(image, facts);
  Problems& all = summary.problems;
  // A node that waits to join is not among the nodes below.
  if (facts.hold && !image.find_node(facts.self))
    all.push_back(hold_problem(facts.self, *facts.hold));
  const std::vector<NodeId> unreported = unreported_nodes(image, facts);
  if (facts.silence.empty()) {
    note_voters(image, facts, all);
    if (!unreported.empty()) {
      all.push_back(problem_of_nodes(
          problems::kNodeUnreported, unreported, {},
          nodes_text(unreported, "has", "have") + " not reported to the controller yet"));
    }
    note_feature_level(image, facts, all);
  } else if (!facts.hold) {
    all.push_back(controller_problem(image, facts));
    all.emplace_back(
        problems::kNoController,
        "until there is a controller, a partition cannot be read if its main is offline or has restarted, and confirms nothing if an in-sync replica is offline");
  }
  if (away > 0)
    all.emplace_back(problems::kNodeOffline, counted(away, "node", "is", "are") + " offline");
  const Problems observed = problems_of(facts.findings);
  all.insert(all.end(), observed.begin(), observed.end());
  note_partitions(summary, all);
  note_zones(summary, all);
  note_kafka_listeners(image, all);
  bool stopping = false;
  for (const NodeRecord& node : image.nodes) {
    stopping = stopping || is_stopping(node.id, facts);
    for (Problem& one : problems_of_node(image, node, facts)) all.push_back(std::move(one));
  }
  for (const Problem& one : all) summary.notes.push_back(one.summary);
  summary.notes.insert(summary.notes.end(), facts.backup_notes.begin(), facts.backup_notes.end());
  summary.note = joined(summary.notes, "; ");
  // A node raises the losses of retention itself, for each topic.
  std::erase_if(all, [](const Problem& one) { return one.code == problems::kRetentionLoss.code; });
  summary.healthy = summary.status == "online" && unreported.empty() && observed.empty() &&
                    !stopping && summary.zone_violations == 0 && !summary.voters_violate_zones;
  return summary;
}

std::string_view status_word(const NodeRecord& node, const ClusterFacts& facts) {
  if (is_held(node.id, facts)) return "not-ready";
  if (!node.alive) return "offline";
  if (!facts.silence.empty() && node.id != facts.self) return "unknown";
  if (is_stopping(node.id, facts) || !why_it_leads_nothing(node.id, facts).empty())
    return "disconnecting";
  if (node.is_demoted() || finding_of(node.id, facts).is_in_effect) return "demoted";
  return node.draining ? "draining" : "online";
}

std::string node_note(const Image& image, const NodeRecord& node, const ClusterFacts& facts) {
  return note_of_node(problems_of_node(image, node, facts));
}

}  // namespace andyx::server
