#include "server/core/cluster/cluster_problems.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <iterator>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

// Removes the notes that contain `text` (see summarize() in cluster_status.cc), and returns them as
// sentences. The controller can run another version, so its notes are available only as text.
std::vector<std::string> take_notes(std::vector<std::string>& notes, std::string_view text) {
  std::vector<std::string> taken;
  std::erase_if(notes, [&](const std::string& note) {
    if (note.contains(text)) taken.push_back(as_sentence(note));
    return note.contains(text);
  });
  return taken;
}

Problem offline_problem(const ClusterCondition& cluster) {
  Problem found(problems::kNodeOffline, {});
  std::vector<std::string> names;
  for (const ClusterCondition::Member& node : cluster.nodes) {
    if (node.is_alive) continue;
    found.nodes.push_back(node.id);
    names.push_back(fmt::format("{} ({})", node.id, node.address));
    if (!node.note.empty())
      found.effects.push_back(as_sentence(fmt::format("node {} {}", node.id, node.note)));
  }
  const bool one = names.size() == 1;
  found.summary = fmt::format("{} {} {} offline", one ? "node" : "nodes", fmt::join(names, ", "),
                              one ? "is" : "are");
  return found;
}

// Reports the state of the partitions as effects if offline or sick nodes explain it.
void add_availability_problems(const ClusterCondition& cluster, std::vector<std::string>& notes,
                               Problems& all) {
  const auto unavailable = take_notes(notes, " no main and cannot be written or read");
  const auto under_replicated = take_notes(notes, " fewer in-sync replicas than ");
  Problems causes = problems_of(cluster.findings);
  for (const Problem& cause : causes) std::erase(notes, cause.summary);
  if (Problem offline = offline_problem(cluster); !offline.nodes.empty()) {
    std::erase(notes, count_text(offline.nodes.size(), "node is", "nodes are") + " offline");
    causes.insert(causes.begin(), std::move(offline));
  }
  const auto cause = std::ranges::find(causes, true, &Problem::is_error);
  const bool is_explained = cause != causes.end();
  if (is_explained) {
    for (const auto& effects :
         {unavailable, under_replicated, take_notes(notes, " metadata voters are online")})
      cause->effects.insert(cause->effects.end(), effects.begin(), effects.end());
  }
  std::ranges::move(causes, std::back_inserter(all));
  if (is_explained) return;
  if (!unavailable.empty()) all.emplace_back(problems::kPartitionsUnavailable, unavailable.front());
  if (under_replicated.empty()) return;
  Problem& found = all.emplace_back(problems::kUnderReplicated,
                                    fmt::format("{}", fmt::join(under_replicated, " ")));
  found.is_error = found.summary.contains("min-in-sync");
}

void add_member_problems(const ClusterCondition::Member& node, bool is_silent, Problems& all) {
  constexpr std::uint64_t kLowDiskBytes = 5'000'000'000;
  if (!node.note.empty()) {
    Problem& noted =
        all.emplace_back(problems::kNodeNote, fmt::format("node {} {}", node.id, node.note));
    noted.is_error =
        node.status != "online" && node.status != "draining" && node.status != "demoted";
    noted.nodes = {node.id};
  }
  if (node.disk_bytes > 0 && node.disk_free_bytes < kLowDiskBytes) {
    all.emplace_back(problems::kLowDisk,
                     fmt::format("the disk of node {} has only {:.1f} GB free", node.id,
                                 static_cast<double>(node.disk_free_bytes) / 1e9));
    all.back().nodes = {node.id};
  }
  if (is_silent && node.status != "unknown") all.push_back(silent_node_problem(node.id));
}

}  // namespace

Problem silent_node_problem(NodeId node) {
  Problem silent(problems::kNodeSilent,
                 fmt::format("node {} did not report the state of its partitions", node));
  silent.effects = {"Problems, sizes, rates, lag and dead letters are shown without its share."};
  silent.nodes = {node};
  return silent;
}

Problems cluster_problems(const ClusterCondition& cluster, const std::vector<NodeId>& silent) {
  Problems all;
  std::vector<std::string> notes = cluster.notes;
  // The notes about a node are also in the node's own note.
  for (const ClusterCondition::Member& node : cluster.nodes) {
    const std::string name = fmt::format("node {} ", node.id);
    std::erase_if(notes, [&](const std::string& note) {
      return note.starts_with(name) && node.note.contains(note.substr(name.size()));
    });
  }
  if (auto why = take_notes(notes, "the controller did not respond: ");
      !why.empty() || cluster.controller == 0) {
    if (!silent.empty())
      why.push_back(fmt::format("These nodes do not respond: {}.", fmt::join(silent, ", ")));
    Problem& lost =
        all.emplace_back(problems::kNoController, "the cluster has no reachable controller");
    lost.effects = std::move(why);
    lost.nodes = silent;
  }
  add_availability_problems(cluster, notes, all);
  for (const ClusterCondition::Member& node : cluster.nodes) {
    const auto found = cluster.findings.find(node.id);
    const bool is_sick = found != cluster.findings.end() && found->second.is_sick();
    if (node.is_alive)
      add_member_problems(node, !is_sick && std::ranges::count(silent, node.id) > 0, all);
  }
  if (cluster.discarded > 0) {
    all.emplace_back(
        problems::kMessagesDiscarded,
        "failovers have discarded up to " + count_text(cluster.discarded, "acknowledged message"));
    all.back().messages = cluster.discarded;
  }
  // The controller's own problems have the details, for those who may see them.
  if (std::ranges::count(silent, cluster.controller) == 0) take_notes(notes, kBackupNoteEnd);
  for (const std::string& note : notes)
    all.emplace_back(problems::kClusterNote, note).subject = note;
  return all;
}

}  // namespace andyx::server
