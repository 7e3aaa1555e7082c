#include "server/core/cluster/released_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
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

// Returns the position that the problem had in the note of its node.
std::ptrdiff_t position_in_note(const Problem& one) {
  static constexpr std::array kOrder{
      &problems::kNodeDrained,     &problems::kDrainBlocked,     &problems::kNodeNotReady,
      &problems::kNodeDemoted,     &problems::kNodeLeftBehind,   &problems::kReplacementAwaited,
      &problems::kNodeStopping,    &problems::kMetadataDiverged, &problems::kMetadataStopped,
      &problems::kStorageStopped,  &problems::kNodeNote,         &problems::kDiskFailed,
      &problems::kDiskFull,        &problems::kDiskSlow,         &problems::kDiskCorrupt,
      &problems::kDiskDraining,    &problems::kDiskDrained,      &problems::kSortingBehind,
      &problems::kLogsKept,        &problems::kMetadataKept,     &problems::kCopiesKept,
      &problems::kReplicasOffline, &problems::kKeyIndexFailing,  &problems::kKeyIndexBuilding,
      &problems::kDrainWaiting,    &problems::kReplicasDamaged};
  return std::ranges::find(kOrder, one.code, &ProblemKind::code) - kOrder.begin();
}

}  // namespace

std::optional<Problem> former_note(const Problem& one, const Problems& all) {
  const std::string_view code = problem_kind(one.code).former_code;
  if (code.empty()) return std::nullopt;
  Problem note(problem_kind(code), one.summary);
  note.is_error = one.is_error;
  note.nodes = one.nodes;
  if (code == problems::kClusterNote.code) note.subject = one.summary;
  if (all.empty() || !is_problem_of_node(one)) return note;
  Problems parts;
  std::ranges::copy_if(all, std::back_inserter(parts), [&one](const Problem& other) {
    return other.nodes == one.nodes && is_problem_of_node(other);
  });
  std::ranges::stable_sort(parts, {}, position_in_note);
  note.summary = fmt::format("node {} {}", one.nodes.front(), note_of_node(parts));
  return note;
}

Problem released_node_problem(NodeId node, std::string_view note) {
  Problem one(problems::kNodeNote, fmt::format("node {} {}", node, note));
  one.nodes = {node};
  one.tenant = kOperatorsOnly;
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
