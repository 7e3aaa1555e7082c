#include <algorithm>
#include <map>

#include "clients/text/progress.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {
namespace {

std::string compaction_state_text(const client::ReplicaCompaction& replica) {
  if (!replica.note.empty()) return "unknown";
  if (replica.running) {
    const std::uint64_t percent =
        replica.done_bytes * 100 / std::max<std::uint64_t>(replica.total_bytes, 1);
    return "running, " + number(std::min<std::uint64_t>(percent, 99)) + '%';
  }
  if (!replica.error.empty()) return "failed";
  return replica.pending || replica.lag_ms > 0 ? "waiting" : "idle";
}

// Returns one line for each node and problem.
std::string compaction_problem_lines(const client::CompactionStatus& status) {
  std::map<std::pair<NodeId, std::string>, std::vector<std::uint32_t>> problems;
  for (const client::ReplicaCompaction& replica : status.replicas) {
    const std::string& problem = replica.note.empty() ? replica.error : replica.note;
    if (!problem.empty()) problems[{replica.node_id, problem}].push_back(replica.partition);
  }
  std::string lines;
  for (const auto& [problem, partitions] : problems) {
    lines += note_line(partitions_text(partitions) + " on node " + number(problem.first) + ": " +
                       problem.second);
  }
  return lines;
}

}  // namespace

std::string compaction_table(const client::CompactionStatus& status, bool wide) {
  if (!status.compacted) return topic_url(status.topic) + " is not compacted\n";
  tools::Table table({">PARTITION", ">NODE", "STATE", ">CLEAN-OFFSET", "+>TARGET", ">DIRTY",
                      ">BYTES", "?>DUE-FOR"},
                     wide);
  for (const client::ReplicaCompaction& one : status.replicas) {
    const auto known = [&one](const std::string& text) { return one.note.empty() ? text : "?"; };
    table.add({number(one.partition), number(one.node_id), compaction_state_text(one),
               known(number(one.clean_offset)),
               known(one.target_offset > 0 ? number(one.target_offset) : "-"),
               known(tools::short_bytes(static_cast<double>(one.dirty_bytes))),
               known(tools::short_bytes(static_cast<double>(one.stored_bytes))),
               known(one.lag_ms > 0 ? tools::short_duration_ms(one.lag_ms) : "-")});
  }
  return table.text() + compaction_problem_lines(status);
}

Json compaction_json(const client::CompactionStatus& status) {
  Json replicas = Json::array();
  for (const client::ReplicaCompaction& one : status.replicas) {
    replicas.push_back(Json{{"partition", one.partition},
                            {"node_id", one.node_id},
                            {"note", one.note},
                            {"pending", one.pending},
                            {"running", one.running},
                            {"clean_offset", one.clean_offset},
                            {"target_offset", one.target_offset},
                            {"done_bytes", one.done_bytes},
                            {"total_bytes", one.total_bytes},
                            {"dirty_bytes", one.dirty_bytes},
                            {"stored_bytes", one.stored_bytes},
                            {"lag_ms", one.lag_ms},
                            {"error", one.error}});
  }
  return {{"topic", topic_url(status.topic)},
          {"compacted", status.compacted},
          {"replicas", std::move(replicas)}};
}

}  // namespace andyx::cli
