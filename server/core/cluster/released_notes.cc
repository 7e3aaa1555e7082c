#include "server/core/cluster/released_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "server/core/cluster/cluster_problems.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

Problem released_cluster_problem(const std::string& note) {
  constexpr std::array<std::pair<std::string_view, const ProblemKind*>, 4> kPhrases{{
      {"the controller did not respond: ", &problems::kNoController},
      {" no main and cannot be written or read", &problems::kPartitionsUnavailable},
      {" fewer in-sync replicas than ", &problems::kUnderReplicated},
      {" metadata voters are online", &problems::kVotersOffline},
  }};
  for (const auto& [phrase, kind] : kPhrases) {
    if (!note.contains(phrase)) continue;
    Problem known(*kind, note);
    known.is_error = known.is_error || note.contains("min-in-sync");
    return known;
  }
  if (note.ends_with(" node is offline") || note.ends_with(" nodes are offline"))
    return {problems::kNodeOffline, note};
  Problem other(problems::kClusterNote, note);
  other.subject = note;
  return other;
}

}  // namespace

Problem released_node_problem(NodeId node, std::string_view note) {
  Problem one(problems::kNodeNote, fmt::format("node {} {}", node, note));
  one.nodes = {node};
  return one;
}

Problems released_status_problems(const std::vector<std::string>& notes,
                                  const std::vector<ReleasedNodeNote>& nodes) {
  Problems all;
  for (const std::string& note : notes) {
    const auto has_note = [&note](const ReleasedNodeNote& member) {
      const std::string name = fmt::format("node {} ", member.node);
      return note.starts_with(name) && member.note.contains(note.substr(name.size()));
    };
    // The controller raises the problems of backups itself, with their details.
    if (!note.ends_with(kBackupNoteEnd) && std::ranges::none_of(nodes, has_note))
      all.push_back(released_cluster_problem(note));
  }
  for (const auto& [node, status, note] : nodes) {
    if (note.empty()) continue;
    all.push_back(released_node_problem(node, note));
    all.back().is_error = status != "online" && status != "draining" && status != "demoted";
  }
  return all;
}

}  // namespace andyx::server
