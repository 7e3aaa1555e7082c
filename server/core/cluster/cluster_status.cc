#include "server/core/cluster/cluster_status.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "protocol/base/count_text.h"

namespace andyx::server {
namespace {

class Notes {
 public:
  void add(const std::string& sentence) {
    if (!text_.empty()) text_ += "; ";
    text_ += sentence;
  }
  std::string take() { return std::move(text_); }

 private:
  std::string text_;
};

// "1 partition has", "2 partitions have".
std::string counted(std::size_t count, const std::string& what, const char* one, const char* many) {
  return std::to_string(count) + ' ' + what + (count == 1 ? " " : "s ") + (count == 1 ? one : many);
}

using NodeTest = bool (*)(const NodeRecord&);

std::size_t count_nodes(const Image& image, NodeTest test) {
  std::size_t count = 0;
  for (const NodeRecord& node : image.nodes) count += test(node) ? 1 : 0;
  return count;
}

bool is_broker(const NodeRecord& node) { return (node.roles & kBrokerRole) != 0; }
bool is_away(const NodeRecord& node) { return !node.alive; }
bool takes_copies(const NodeRecord& node) {
  return is_broker(node) && node.alive && !node.draining;
}

// A copy that is wanted, but has no node that it could lie on, is not missing.
bool is_under_replicated(const Topic& topic, const PartitionRecord& partition,
                         std::size_t brokers) {
  const std::size_t wanted = std::min<std::size_t>(topic.replication_factor, brokers);
  if (topic.async) return partition.in_sync.empty() || partition.replicas.size() < wanted;
  return partition.in_sync.size() < std::max<std::size_t>(wanted, 1);
}

void note_voters(const Image& image, const ClusterFacts& facts, Notes& notes) {
  const std::size_t voters = facts.voters.size();
  if (voters == 1 && image.nodes.size() > 1) {
    notes.add(std::to_string(image.nodes.size()) +
              " nodes share one metadata voter: metadata changes and failovers stop "
              "if it fails");
  }
  const auto alive = static_cast<std::size_t>(std::ranges::count_if(facts.voters, [&](NodeId id) {
    const auto node = image.find_node(id);
    return node && node->alive;
  }));
  if (voters > 1 && alive < voters) {
    notes.add(std::to_string(alive) + " of " + std::to_string(voters) +
              " metadata voters are online; a majority requires " + std::to_string(voters / 2 + 1));
  }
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

// How far a node is that drains, to be read behind its name; empty: its copies are moving.
std::string drain_note(const Image& image, const NodeRecord& node) {
  if (!node.draining) return {};
  if (image.loads.of(node.id).copies == 0) return "is drained and can be removed";
  const std::string why = why_not_emptied(image, node.id);
  return why.empty() ? why : "is draining, and " + why;
}

// Why a node leads nothing any more although it is there; empty: it does.
std::string why_it_leads_nothing(NodeId node, const ClusterFacts& facts) {
  if (const auto found = facts.astray.find(node); found != facts.astray.end()) return found->second;
  const auto found = facts.reports.find(node);
  if (found == facts.reports.end()) return {};
  const NodeReport& report = found->second;
  if (!report.metadata_stopped.empty())
    return "no longer receives metadata updates: " + report.metadata_stopped;
  if (!report.storage_problem.empty()) return "cannot store messages: " + report.storage_problem;
  return {};
}

std::string_view cluster_word(const Image& image, const PartitionCounts& counts,
                              const ClusterFacts& facts) {
  bool all_lead = true;
  for (const NodeRecord& node : image.nodes)
    all_lead = all_lead && !is_away(node) && why_it_leads_nothing(node.id, facts).empty();
  const auto is_damaged = [](const auto& report) { return !report.second.damaged.empty(); };
  if (!facts.silence.empty() || facts.controller == 0) return "offline";
  if (counts.without_main > 0 || !all_lead) return "partially-online";
  const bool repairs = std::ranges::any_of(facts.reports, is_damaged);
  return counts.under_replicated > 0 || repairs ? "recovering" : "online";
}

}  // namespace

bool metadata_in_database(const Image& image) {
  bool somebody_has_them = false;
  for (const NodeRecord& node : image.nodes) {
    if (node.peer_port != 0) return false;
    somebody_has_them = somebody_has_them || (node.roles & kMetadataRole) != 0;
  }
  return somebody_has_them;
}

std::string why_not_emptied(const Image& image, NodeId node) {
  if (image.loads.of(node).copies == 0) return {};
  std::size_t takers = 0, brokers = 0;  // the others that do now, and that will when they are back
  for (const NodeRecord& other : image.nodes) {
    if (other.id == node) continue;
    takers += takes_copies(other) ? 1 : 0;
    brokers += is_broker(other) && !other.draining ? 1 : 0;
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

PartitionCounts count_partitions(const Image& image) {
  const std::size_t brokers = count_nodes(image, is_broker);
  PartitionCounts counts;
  for (const Topic& topic : image.topics_by_id) {
    for (const PartitionRecord& partition : topic.partitions()) {
      ++counts.partitions;
      counts.discarded += partition.discarded.count();
      if (partition.main == 0) ++counts.without_main;
      if (is_under_replicated(topic, partition, brokers)) ++counts.under_replicated;
    }
  }
  return counts;
}

ClusterSummary summarize(const Image& image, const PartitionCounts& counts,
                         const ClusterFacts& facts) {
  const std::size_t away = count_nodes(image, is_away);
  ClusterSummary summary{counts};
  summary.status = cluster_word(image, counts, facts);
  Notes notes;
  if (facts.silence.empty()) {
    note_voters(image, facts, notes);
  } else {
    notes.add("the controller did not respond: " + facts.silence +
              "; this status is the last one received. " +
              (metadata_in_database(image)
                   ? "Check the database that stores the metadata, and the logs of the "
                     "metadata nodes"
                   : "Start the metadata voters. If a majority of them is permanently lost, "
                     "run andyx-server metadata force-recover"));
  }
  if (away > 0) notes.add(counted(away, "node", "is", "are") + " offline");
  if (counts.without_main > 0) {
    notes.add(counted(counts.without_main, "partition", "has", "have") +
              " no main and cannot be written or read");
  }
  if (counts.under_replicated > 0) {
    notes.add(counted(counts.under_replicated, "partition", "has", "have") +
              " fewer in-sync replicas than the replication factor");
  }
  for (const NodeRecord& node : image.nodes) {
    const std::string how = node.alive ? node_note(image, node, facts) : drain_note(image, node);
    if (!how.empty()) notes.add("node " + std::to_string(node.id) + ' ' + how);
  }
  summary.note = notes.take();
  return summary;
}

std::string_view status_word(const NodeRecord& node, const ClusterFacts& facts) {
  if (!node.alive) return "offline";
  const auto found = facts.reports.find(node.id);
  const bool stopping = found != facts.reports.end() && found->second.stopping;
  if (stopping || !why_it_leads_nothing(node.id, facts).empty()) return "disconnecting";
  return node.draining ? "draining" : "online";
}

std::string node_note(const Image& image, const NodeRecord& node, const ClusterFacts& facts) {
  Notes notes;
  if (const std::string drain = drain_note(image, node); !drain.empty()) notes.add(drain);
  if (const std::string why = why_it_leads_nothing(node.id, facts); !why.empty()) notes.add(why);
  const auto found = facts.reports.find(node.id);
  if (found == facts.reports.end()) return notes.take();
  const NodeReport& report = found->second;
  if (!report.damaged.empty()) {
    notes.add("has corrupt data in its replicas of " +
              count_text(report.damaged.size(), "partition") +
              ", and is fetching that data from other replicas; check its disk");
  }
  if (report.expired > 0) {
    notes.add("deleted " + count_text(report.expired, "unacknowledged message") +
              " through retention within the last day: let consumers catch up, or "
              "extend retention; andyx-cli subscription describe shows the affected "
              "subscriptions, and topic describe NAME.dead shows deleted dead letters");
  }
  return notes.take();
}

}  // namespace andyx::server
