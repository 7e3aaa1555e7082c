#include <algorithm>

#include "clients/text/progress.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {
namespace {

std::string erasure_state_text(const client::NodeErasure& node) {
  if (node.incarnation == 0) return "unknown";
  if (node.requested_pass > 0 && !node.pending()) {
    if (!node.error.empty()) return "failed";
    return node.note.empty() ? "erased" : "incomplete";
  }
  if (node.started_passes < node.requested_pass) return "waiting";
  if (node.ended_passes < node.started_passes)
    return "running, " + number(erasure_percent(node)) + '%';
  return node.error.empty() ? "idle" : "failed";
}

}  // namespace

std::uint64_t erasure_percent(const client::NodeErasure& node) {
  if (node.started_passes < node.requested_pass || node.total_generations == 0) return 0;
  return std::min<std::uint64_t>(100ULL * node.done_generations / node.total_generations, 99);
}

std::string erasure_table(const client::ErasureStatus& status, bool wide) {
  tools::Table table({">NODE", "STATE", ">FREED", ">WRITTEN", "ERASED-UNTIL"}, wide);
  std::string notes;
  for (const client::NodeErasure& one : status.nodes) {
    const auto known = [&one](const std::string& text) {
      return one.incarnation != 0 ? text : "?";
    };
    table.add({number(one.node_id), erasure_state_text(one),
               known(tools::short_bytes(static_cast<double>(one.freed_bytes))),
               known(tools::short_bytes(static_cast<double>(one.written_bytes))),
               known(one.erased_until_us > 0 ? tools::format_time_s(one.erased_until_us) : "-")});
    for (const std::string& problem : {one.note, one.error}) {
      if (!problem.empty()) notes += note_line("node " + number(one.node_id) + ": " + problem);
    }
  }
  return table.text() + notes;
}

Json erasure_json(const client::ErasureStatus& status) {
  Json nodes = Json::array();
  for (const client::NodeErasure& one : status.nodes) {
    const Json until =
        one.erased_until_us > 0 ? Json(tools::format_time(one.erased_until_us)) : Json();
    nodes.push_back(Json{{"node_id", one.node_id},
                         {"note", one.note},
                         {"incarnation", one.incarnation},
                         {"requested_pass", one.requested_pass},
                         {"started_passes", one.started_passes},
                         {"ended_passes", one.ended_passes},
                         {"done_generations", one.done_generations},
                         {"total_generations", one.total_generations},
                         {"freed_bytes", one.freed_bytes},
                         {"written_bytes", one.written_bytes},
                         {"erased_until", until},
                         {"error", one.error}});
  }
  return {{"nodes", std::move(nodes)}};
}

}  // namespace andyx::cli
