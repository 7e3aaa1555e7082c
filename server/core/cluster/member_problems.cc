#include "server/core/cluster/member_problems.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/count_text.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/unready_indexes.h"

namespace andyx::server {
namespace {

bool takes_copies(const NodeRecord& node) {
  return (node.roles & kBrokerRole) != 0 && node.alive && !node.draining;
}

// A replica can move only while its partition has a main. Returns an empty string if all partitions
// of the offline `node` have one.
std::string why_replicas_are_stranded(const Image& image, NodeId node) {
  std::size_t count = 0;
  std::string first;
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& partition : topic.partitions()) {
      if (partition.main == 0 && holds(partition.replicas, node) && count++ == 0)
        first = topic.name.path() + " partition " + std::to_string(partition.index);
    }
  }
  if (count == 0) return {};
  return "cannot be emptied: it is offline, and no other in-sync replica is online for " + first +
         (count == 1 ? "" : " and " + count_text(count - 1, "other partition")) +
         ". Start the node again. If its disk is lost, run andyx-cli cluster replace " +
         std::to_string(node) +
         " --accept-data-loss and start the node with an empty data directory. Alternatively, "
         "elect a replica that is not in sync with andyx-cli cluster elect TOPIC PARTITION --to "
         "NODE --accept-data-loss, or delete the affected topics";
}

// Topics that want more copies than there are other nodes keep those on a node that drains: how
// many, and the first.
std::pair<std::size_t, const Topic*> topics_that_stay(const Image& image, NodeId node,
                                                      std::size_t brokers) {
  const auto here = [node](const PartitionRecord& partition) {
    return std::ranges::find(partition.replicas, node) != partition.replicas.end();
  };
  std::pair<std::size_t, const Topic*> found;
  for (const Topic& topic : image.topics_by_id) {
    if (topic.replication_factor > brokers && std::ranges::any_of(topic.partitions(), here) &&
        found.first++ == 0)
      found.second = &topic;
  }
  return found;
}

// Adds nothing while the replicas of the draining node are moving.
void note_drain(const Image& image, NodeId node, Problems& all) {
  if (image.loads.of(node).copies == 0) {
    all.push_back(node_problem(problems::kNodeDrained, node, "is drained and can be removed"));
  } else if (const std::string why = why_not_emptied(image, node); !why.empty()) {
    all.push_back(node_problem(problems::kDrainBlocked, node, "is draining, and " + why));
  }
}

// Counts partitions for a note, and names the first one.
struct NotedPartitions {
  std::size_t count = 0;
  std::string first;

  void add(const Image& image, const PartitionRef& ref) {
    if (count++ > 0) return;
    first = image.find_topic(ref.topic)->name.path() + " partition " + std::to_string(ref.index);
  }
  std::string text() const {
    return count == 1 ? first : first + " and " + count_text(count - 1, "other partition");
  }
};

// Returns the partitions of a list that `node` has reported.
std::vector<PartitionRef> reported_partitions(const Image& image, NodeId node,
                                              const std::vector<PartitionId>& ids) {
  std::vector<PartitionRef> refs;
  for (const PartitionId id : ids) {
    if (const PartitionRef* ref = image.loads.replicas_of(node).find(id)) refs.push_back(*ref);
  }
  return refs;
}

void note_key_indexes(const Image& image, NodeId node, const NodeReport& report, Problems& all) {
  NotedPartitions failing, of_mains, of_followers;
  for (const PartitionRef& ref : reported_partitions(image, node, report.unready_indexes)) {
    if (std::ranges::binary_search(report.failing_indexes, ref.id))
      failing.add(image, ref);
    else
      (image.partition(ref).main == node ? of_mains : of_followers).add(image, ref);
  }
  if (failing.count > 0) {
    all.push_back(node_problem(
        problems::kKeyIndexFailing, node,
        "cannot update the key index of " + failing.text() +
            ", so compaction is held back and key requests can fail: see its log for the "
            "cause, and check its disks"));
  }
  if (of_mains.count > 0) {
    all.push_back(
        node_problem(problems::kKeyIndexBuilding, node,
                     "is building the key index of " + of_mains.text() +
                         " as the main, so key requests fail: andyx-cli topic describe shows the "
                         "progress, and transaction list any transaction that holds it back",
                     "main"));
  }
  if (of_followers.count > 0) {
    all.push_back(node_problem(
        problems::kKeyIndexBuilding, node,
        "is building the key index of " + of_followers.text() +
            " as a follower: a move of the main to this node waits for it, for up to " +
            std::to_string(kAwaitKeyIndexMs / 60'000) + " minutes",
        "follower"));
  }
}

void note_awaited_indexes(const Image& image, NodeId draining, const ClusterFacts& facts,
                          Problems& all) {
  for (const auto& [node, report] : facts.reports) {
    NotedPartitions awaited;
    for (const PartitionRef& ref : reported_partitions(image, node, report.unready_indexes)) {
      if (node != draining && image.partition(ref).main == draining) awaited.add(image, ref);
    }
    if (awaited.count == 0) continue;
    all.push_back(node_problem(problems::kDrainWaiting, draining,
                               "waits up to " + std::to_string(kAwaitKeyIndexMs / 60'000) +
                                   " minutes for the key index of " + awaited.text() + " on node " +
                                   std::to_string(node),
                               std::to_string(node)));
  }
}

void note_report(const Image& image, const NodeRecord& node, const NodeReport& report,
                 const ClusterFacts& facts, Problems& all) {
  all.insert(all.end(), report.disk_problems.begin(), report.disk_problems.end());
  note_key_indexes(image, node.id, report, all);
  if (node.draining) note_awaited_indexes(image, node.id, facts, all);
  if (!report.damaged.empty()) {
    all.push_back(node_problem(
        problems::kReplicasDamaged, node.id,
        std::string(report.disk_problems.empty() ? "has corrupt data in"
                                                 : "has a disk problem or corrupt data in") +
            " its replicas of " + count_text(report.damaged.size(), "partition") +
            ", or cannot open them; its log has the cause and the remedy"));
  }
  if (report.expired > 0) {
    all.push_back(
        node_problem(problems::kRetentionLoss, node.id,
                     "deleted " + count_text(report.expired, "unacknowledged message") +
                         " through retention within the last day: let consumers catch up, or "
                         "extend retention; andyx-cli subscription describe shows the affected "
                         "subscriptions, and topic describe NAME.dead shows deleted dead letters"));
  }
}

}  // namespace

Problems why_it_leads_nothing(NodeId node, const ClusterFacts& facts) {
  Problems all;
  if (const auto found = facts.astray.find(node); found != facts.astray.end())
    all.push_back(node_problem(problems::kMetadataDiverged, node, found->second));
  const auto found = facts.reports.find(node);
  if (found == facts.reports.end()) return all;
  const NodeReport& report = found->second;
  if (!report.metadata_stopped.empty()) {
    all.push_back(node_problem(problems::kMetadataStopped, node,
                               "no longer receives metadata updates: " + report.metadata_stopped));
  }
  if (!report.storage_problem.empty()) {
    all.push_back(node_problem(problems::kStorageStopped, node,
                               "cannot store messages: " + report.storage_problem));
  }
  return all;
}

bool is_stopping(NodeId node, const ClusterFacts& facts) {
  const auto found = facts.reports.find(node);
  return found != facts.reports.end() && found->second.stopping;
}

bool is_held(NodeId node, const ClusterFacts& facts) { return facts.hold && node == facts.self; }

Problem hold_problem(NodeId node, const Error& hold) {
  std::string note = "is not ready: " + hold.message;
  if (const std::string_view remedy = hold.remedy(); !remedy.empty())
    note.append(". ").append(remedy);
  return node_problem(problems::kNodeNotReady, node, note);
}

std::string why_not_emptied(const Image& image, NodeId node) {
  if (image.loads.of(node).copies == 0) return {};
  if (const auto record = image.find_node(node); record && !record->alive) {
    if (std::string why = why_replicas_are_stranded(image, node); !why.empty()) return why;
  }
  std::size_t takers = 0, brokers = 0;  // the others that do now, and that will when they are back
  for (const NodeRecord& other : image.nodes) {
    if (other.id == node) continue;
    takers += takes_copies(other) ? 1 : 0;
    brokers += (other.roles & kBrokerRole) != 0 && !other.draining ? 1 : 0;
  }
  if (takers == 0) return "no other node can take over its replicas: add a node";
  const auto [topics, topic] = topics_that_stay(image, node, brokers);
  if (topics == 0) return {};
  const std::string name = topic->name.path(), left = std::to_string(brokers);
  const std::string wants =
      topics == 1 ? " requires " + count_text(topic->replication_factor, "replica")
                  : " and " + count_text(topics - 1, "other topic") + " require more replicas";
  return "cannot be emptied: topic " + name + wants + ", but only " + count_text(brokers, "node") +
         " would remain. Add a node, or lower the replication factor" +
         (topics == 1 ? "" : " of each") + ": andyx-cli topic alter " + name +
         " --replication-factor " + left;
}

Problems problems_of_node(const Image& image, const NodeRecord& node, const ClusterFacts& facts) {
  Problems all;
  const auto add = [&](const ProblemKind& kind, std::string_view note) {
    all.push_back(node_problem(kind, node.id, note));
  };
  if (node.draining) note_drain(image, node.id, all);
  if (is_held(node.id, facts)) all.push_back(hold_problem(node.id, *facts.hold));
  if (node.demoted_by_operator) {
    add(problems::kNodeDemoted,
        "was demoted by an operator: to let it lead partitions again, run andyx-cli cluster demote " +
            std::to_string(node.id) + " --off");
  }
  if (node.left_behind) {
    add(problems::kNodeLeftBehind,
        "was absent when the cluster moved to new addresses or was forked: start it with a join "
        "list that contains the new addresses, or drain and remove it");
  }
  if (node.replaceable) {
    add(problems::kReplacementAwaited,
        "is waiting to be replaced, and the loss of its disk has been accepted: start it with "
        "its data directory if that is intact, or else with an empty one. If a partition has no "
        "main until then, choose one with andyx-cli cluster elect TOPIC PARTITION --to NODE "
        "--accept-data-loss");
  }
  if (!node.alive) {
    if (facts.astray.contains(node.id)) add(problems::kMetadataDiverged, facts.astray.at(node.id));
    return all;
  }
  if (is_stopping(node.id, facts)) add(problems::kNodeStopping, "is shutting down");
  for (Problem& why : why_it_leads_nothing(node.id, facts)) all.push_back(std::move(why));
  if (const auto found = facts.reports.find(node.id); found != facts.reports.end())
    note_report(image, node, found->second, facts, all);
  return all;
}

}  // namespace andyx::server
