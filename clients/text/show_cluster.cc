#include "clients/text/progress.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {
namespace {

std::string address(const client::ClusterNode& node) { return node.host + ':' + number(node.port); }

Json role_words(std::uint8_t roles) {
  Json words = Json::array();
  if ((roles & client::kRoleBroker) != 0) words.push_back("broker");
  if ((roles & client::kRoleMetadata) != 0) words.push_back("metadata");
  if ((roles & client::kRoleBalancer) != 0) words.push_back("balancer");
  return words;
}

std::string role_text(std::uint8_t roles) {
  std::string text;
  for (const auto& word : role_words(roles)) {
    if (!text.empty()) text += ',';
    text += word.get<std::string>();
  }
  return text;
}

// Its part in the metadata.
std::string metadata_word(const client::ClusterNode& node) {
  if (node.controller) return "controller";
  if (node.voter) return "voter";
  return node.learner ? "learner" : "-";
}

// An image always has a version: without one the node has told nothing of itself, or not to whom
// was asked.
bool has_reported(const client::ClusterNode& node) { return node.version != 0; }

std::string reported_number(const client::ClusterNode& node, std::uint64_t value) {
  return has_reported(node) ? number(value) : "-";
}

std::string reported_bytes(const client::ClusterNode& node, std::uint64_t bytes) {
  return has_reported(node) ? tools::short_bytes(static_cast<double>(bytes)) : "-";
}

Json reported(const client::ClusterNode& node, std::uint64_t value) {
  return has_reported(node) ? Json(value) : Json(nullptr);
}

Json text_or_null(const std::string& text) { return text.empty() ? Json(nullptr) : Json(text); }

std::string zone_text(const client::ClusterNode& node) {
  return node.zone.empty() ? "-" : node.zone;
}

std::string version_text(const client::ClusterNode& node) {
  return node.server_version.empty() ? "-" : node.server_version;
}

std::string level_text(const client::ClusterNode& node) {
  return node.feature_level ? number(*node.feature_level) : "-";
}

// The cluster's notes include those of its nodes.
std::string note_lines(const client::ClusterStatus& cluster) {
  std::string lines;
  for (const std::string& note : cluster.notes) lines += note_line(note);
  return lines;
}

Json nodes_json(const client::ClusterStatus& cluster) {
  Json nodes = Json::array();
  for (const client::ClusterNode& node : cluster.nodes) {
    nodes.push_back(
        Json{{"node_id", node.node_id},
             {"status", node.status},
             {"host", node.host},
             {"port", node.port},
             {"peer_port", node.peer_port},
             {"roles", role_words(node.roles)},
             {"alive", node.alive},
             {"draining", node.draining},
             {"controller", node.controller},
             {"voter", node.voter},
             {"learner", node.learner},
             {"incarnation", node.incarnation},
             {"version", reported(node, node.version)},
             {"mains", node.mains},
             {"copies", node.copies},
             {"bytes_in", reported(node, node.bytes_in)},
             {"bytes_out", reported(node, node.bytes_out)},
             {"in_rate", reported(node, node.in_rate)},
             {"out_rate", reported(node, node.out_rate)},
             {"stored_bytes", reported(node, node.stored_bytes)},
             {"disk_bytes", reported(node, node.disk_bytes)},
             {"disk_free_bytes", reported(node, node.disk_free_bytes)},
             {"note", node.note},
             {"zone", text_or_null(node.zone)},
             {"server_version", text_or_null(node.server_version)},
             {"feature_level", node.feature_level ? Json(*node.feature_level) : Json(nullptr)},
             {"verdict", text_or_null(node.verdict)},
             {"evidence", text_or_null(node.evidence)},
             {"demoted", node.demoted},
             {"demoted_by_operator", node.demoted_by_operator},
             {"unreachable_from", node.unreachable_from},
             {"connect_error", text_or_null(node.connect_error)}});
  }
  return nodes;
}

const char* measure_word(bool copies) { return copies ? "disk" : "traffic"; }
bool is_measured(const client::ClusterStatus& cluster, bool copies) {
  return copies ? cluster.by_disk : cluster.by_traffic;
}

Json measures_json(const client::ClusterStatus& cluster, bool copies) {
  Json words = Json::array({"number"});
  if (is_measured(cluster, copies)) words.push_back(measure_word(copies));
  return words;
}

std::string measures_text(const client::ClusterStatus& cluster, bool copies) {
  return is_measured(cluster, copies) ? std::string("number and ") + measure_word(copies)
                                      : "number";
}

std::string uneven_line(const client::ClusterStatus& cluster, const client::NodeUnevenness& node) {
  std::string line = "node " + number(node.node_id) + ": " +
                     (node.copies ? "replicas " : "mains ") + number(node.score) +
                     " % of the average (number " + number(node.number) + " %";
  if (is_measured(cluster, node.copies)) {
    line += std::string(", ") + measure_word(node.copies) + ' ' + number(node.measured) + " %";
  }
  return line + ")\n";
}

Json uneven_json(const client::ClusterStatus& cluster) {
  Json uneven = Json::array();
  for (const client::NodeUnevenness& node : cluster.uneven) {
    const bool measured = is_measured(cluster, node.copies);
    uneven.push_back(Json{{"node_id", node.node_id},
                          {"of", node.copies ? "copies" : "mains"},
                          {"percent", node.score},
                          {"number_percent", node.number},
                          {"measured_percent", measured ? Json(node.measured) : Json(nullptr)}});
  }
  return uneven;
}

std::string remaining_moves_text(const client::ClusterStatus& cluster) {
  if (cluster.replicas_to_move == 0) return {};
  const std::string text = "; remaining: " + counted(cluster.replicas_to_move, "replica") + ", " +
                           tools::short_bytes(static_cast<double>(cluster.bytes_to_move));
  return text + (cluster.seconds_to_move == 0
                     ? ""
                     : ", about " + tools::short_duration_ms(cluster.seconds_to_move * 1'000ULL));
}

Json remaining_moves_json(const client::ClusterStatus& cluster) {
  return {{"replicas", cluster.replicas_to_move},
          {"bytes", cluster.bytes_to_move},
          {"seconds", cluster.seconds_to_move == 0 ? Json() : Json(cluster.seconds_to_move)}};
}

}  // namespace

std::string balance_text(const client::ClusterStatus& cluster) {
  return "balancing is " + std::string(cluster.balancing_paused ? "paused" : "on") + ", " +
         number(cluster.moves) + (cluster.moves == 1 ? " replica is" : " replicas are") +
         " moving" + remaining_moves_text(cluster);
}

std::string balance_report(const client::ClusterStatus& cluster) {
  std::string out = balance_text(cluster) + '\n';
  if (cluster.controller == 0) return out + note_lines(cluster);
  if (cluster.move_rate != 0)
    out += "moves are limited to " + tools::short_bytes(static_cast<double>(cluster.move_rate)) +
           "/s for each node\n";
  out += "mains are balanced by " + measures_text(cluster, false) + ", replicas by " +
         measures_text(cluster, true) + '\n';
  if (cluster.uneven.empty()) out += "every node is within 20 % of the average\n";
  for (const client::NodeUnevenness& node : cluster.uneven) out += uneven_line(cluster, node);
  return out;
}

Json balance_json(const client::ClusterStatus& cluster) {
  return {{"balancing_paused", cluster.balancing_paused},
          {"moves", cluster.moves},
          {"move_rate", cluster.move_rate},
          {"remaining", remaining_moves_json(cluster)},
          {"mains_by", measures_json(cluster, false)},
          {"copies_by", measures_json(cluster, true)},
          {"uneven", uneven_json(cluster)}};
}

std::string cluster_table(const client::ClusterStatus& cluster) {
  std::string out = "cluster " + cluster.cluster_id + " is " + cluster.status + '\n';
  out += "controller " + (cluster.controller == 0 ? "none" : number(cluster.controller)) +
         (cluster.voters.empty() ? "" : ", voters " + number_list(cluster.voters)) +
         ", metadata version " + number(cluster.version) + ", feature level " +
         number(cluster.feature_level) + '\n';
  if (!cluster.metadata_store.empty()) out += "metadata store: " + cluster.metadata_store + '\n';
  out += counted(cluster.partitions, "partition") + ", " + number(cluster.under_replicated) +
         " under-replicated, " + number(cluster.without_main) + " without a main; " +
         balance_text(cluster) + '\n';
  if (cluster.discarded > 0) {
    out += note_line("failovers discarded up to " +
                     counted(cluster.discarded, "acknowledged message") +
                     "; topic describe shows the partitions");
  }
  if (!cluster.automatic_demotion && !cluster.nodes.empty() &&
      !cluster.nodes.front().verdict.empty())
    out += "automatic demotion is off\n";
  out += note_lines(cluster);
  tools::Table table({">NODE", "STATUS", "?VERDICT", "ADDRESS", "?ZONE", "METADATA", ">MAINS",
                      ">REPLICAS", "VERSION", ">LEVEL"});
  for (const client::ClusterNode& node : cluster.nodes) {
    table.add({number(node.node_id), node.status, node.evidence.empty() ? "-" : node.verdict,
               address(node), zone_text(node), metadata_word(node), number(node.mains),
               number(node.copies), version_text(node), level_text(node)});
  }
  return out + '\n' + table.text();
}

Json cluster_json(const client::ClusterStatus& cluster) {
  return {{"cluster_id", cluster.cluster_id},
          {"status", cluster.status},
          {"controller", cluster.controller},
          {"controller_epoch", cluster.controller_epoch},
          {"version", cluster.version},
          {"voters", cluster.voters},
          {"partitions", cluster.partitions},
          {"under_replicated", cluster.under_replicated},
          {"without_main", cluster.without_main},
          {"balancing_paused", cluster.balancing_paused},
          {"moves", cluster.moves},
          {"move_rate", cluster.move_rate},
          {"remaining", remaining_moves_json(cluster)},
          {"note", cluster.note},
          {"metadata_store", cluster.metadata_store},
          {"feature_level", cluster.feature_level},
          {"upgrade_held", cluster.upgrade_held},
          {"automatic_demotion", cluster.automatic_demotion},
          {"discarded", cluster.discarded},
          {"healthy", cluster.healthy},
          {"notes", cluster.notes},
          {"zone_violations", cluster.zone_violations},
          {"voters_violate_zones", cluster.voters_violate_zones},
          {"nodes", nodes_json(cluster)}};
}

std::string cluster_nodes_table(const client::ClusterStatus& cluster, bool wide) {
  tools::Table table({">NODE", "STATUS", "ADDRESS", "?ZONE", "+>PEER-PORT", "+ROLES", "+METADATA",
                      "+>METADATA-VERSION", ">MAINS", ">REPLICAS", ">IN/S", ">OUT/S", "+>STORED",
                      "+>DISK", ">FREE", "VERSION", ">LEVEL"},
                     wide);
  for (const client::ClusterNode& node : cluster.nodes) {
    table.add({number(node.node_id), node.status, address(node), zone_text(node),
               node.peer_port == 0 ? "-" : number(node.peer_port), role_text(node.roles),
               metadata_word(node), reported_number(node, node.version), number(node.mains),
               number(node.copies), reported_bytes(node, node.in_rate),
               reported_bytes(node, node.out_rate), reported_bytes(node, node.stored_bytes),
               reported_bytes(node, node.disk_bytes), reported_bytes(node, node.disk_free_bytes),
               version_text(node), level_text(node)});
  }
  return note_lines(cluster) + table.text();
}

Json cluster_nodes_json(const client::ClusterStatus& cluster) {
  return {{"note", cluster.note}, {"notes", cluster.notes}, {"nodes", nodes_json(cluster)}};
}

}  // namespace andyx::cli
