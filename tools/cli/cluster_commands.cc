// cluster commands: one request, one answer printed.
#include <algorithm>

#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "protocol/base/try.h"
#include "tools/cli/cluster_wait.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"
#include "tools/cli/problem_commands.h"

namespace andyx::cli {
namespace {

// After a change: what is so now, as JSON or as a sentence; or why it was refused.
Outcome told(const Session& session, const Status& changed, const Json& json,
             const std::string& sentence) {
  if (!changed) return std::unexpected(changed.error());
  return print(session.json() ? json_line(json) : sentence + '\n');
}

// Returns `status` unless printing has failed.
Outcome with_status(const Outcome& printed, tools::ExitStatus status) {
  return printed ? status : printed;
}

std::string node_name(NodeId node) { return "node " + number(node); }

std::string partition_name(std::uint32_t partition, const std::string& topic) {
  return "partition " + number(partition) + " of " + topic_url(topic);
}

// Returns the offsets that a forced election loses, as far as the partition's main knows them.
std::string loss_of_election(Session& session, const ClusterElect& command) {
  const auto topic = session.client.admin().describe_topic(command.topic);
  if (topic && command.partition < topic->partitions.size()) {
    const client::PartitionInfo& info = topic->partitions[command.partition];
    if (info.main == command.to && !info.note.empty() && !info.eligible.empty())
      return "its disk may be outdated, and " + node_name(info.eligible.front()) +
             " may have more recent messages";
    if (std::ranges::count(info.in_sync, command.to) > 0 ||
        std::ranges::count(info.eligible, command.to) > 0)
      return "its replica has all committed messages";
    const auto at = static_cast<std::size_t>(std::ranges::find(info.replicas, command.to) -
                                             info.replicas.begin());
    const Offset end = at < info.replica_offsets.size() ? info.replica_offsets[at] : kNoOffset;
    if (info.note.empty() && end != kNoOffset && end < info.committed_offset)
      return "its replica lacks the offsets " + std::to_string(end) + " to " +
             std::to_string(info.committed_offset - 1);
    if (info.note.empty() && info.main != 0)
      return "its replica may lack messages below the committed offset " +
             std::to_string(info.committed_offset);
  }
  return "the offsets that its replica lacks are unknown, because no main reports them";
}

// How a node becomes one of the cluster.
std::string start_text(NodeId node, const client::ClusterStatus& cluster) {
  std::string addresses;
  for (const auto& known : cluster.nodes) {
    if (known.host.empty()) continue;
    addresses += (addresses.empty() ? "" : ",") + known.host + ':' + number(known.port);
  }
  return "To add a node, start it with its own data directory: andyx-server --node-id " +
         number(node) + " --join " + addresses;
}

// What the cluster knows of a node that it was just told to drain; empty: nothing, or no answer.
std::string note_of(Session& session, NodeId node) {
  const auto status = session.client.admin().cluster_status();
  if (!status) return {};
  for (const client::ClusterNode& known : status->nodes)
    if (known.node_id == node) return known.note;
  return {};
}

// Returns whether the drain cannot finish until an operator intervenes.
bool is_drain_blocked(Session& session, NodeId node, const std::string& note) {
  if (note.empty()) return false;
  const auto listing = session.client.admin().problems();
  return listing && std::ranges::any_of(listing->problems, [node](const client::ProblemInfo& one) {
           return one.code == "drain_blocked" && std::ranges::count(one.nodes, node) > 0;
         });
}

Outcome await_drain(Session& session, const ClusterDrain& command) {
  const std::string name = node_name(command.node);
  ClusterWait wait(command.waiting);
  while (true) {
    const auto cluster = session.client.admin().cluster_status();
    if (!cluster) return std::unexpected(cluster.error());
    const auto found =
        std::ranges::find(cluster->nodes, command.node, &client::ClusterNode::node_id);
    // Only a node without replicas can have been removed in the meantime.
    const client::ClusterNode node =
        found == cluster->nodes.end() ? client::ClusterNode{.draining = true} : *found;
    const auto finish = [&](tools::ExitStatus status, const std::string& sentence) {
      const Json json{{"node_id", command.node},
                      {"draining", node.draining},
                      {"note", node.note},
                      {"drained", status == tools::kDone}};
      return with_status(told(session, {}, json, sentence), status);
    };
    std::string progress = name + " still holds replicas of " + counted(node.copies, "partition");
    if (cluster->status == "offline") {
      progress = "the controller is not reachable, so the state of " + name + " is unknown";
    } else if (!node.draining) {
      return finish(tools::kRefused, "the drain of " + name + " was canceled");
    } else if (node.copies == 0) {
      return finish(tools::kDone, name + " is drained and can be removed");
    } else if (is_drain_blocked(session, command.node, node.note)) {
      return finish(tools::kRefused, name + ' ' + node.note);
    } else if (!node.note.empty()) {
      progress += ", and " + node.note;
    }
    if (!wait.pause(progress)) return finish(tools::kTimedOut, progress);
  }
}

}  // namespace

Outcome run_command(Session& session, const ClusterStatusCommand& command) {
  const auto cluster = session.client.admin().cluster_status();
  if (!cluster) return std::unexpected(cluster.error());
  const Outcome printed =
      print(with_problems(session, {}, cluster_json(*cluster), cluster_table(*cluster)));
  if (!printed || !command.check || cluster->healthy) return printed;
  std::fputs("andyx-cli: the cluster is not healthy\n", stderr);
  return tools::kRefused;
}

Outcome run_command(Session& session, const ClusterNodes&) {
  return show(session, session.client.admin().cluster_status(), &cluster_nodes_json,
              &cluster_nodes_table);
}

Outcome run_command(Session& session, const ClusterRemove& command) {
  const std::string consequences =
      "This permanently removes " + node_name(command.node) + " from the cluster.\n";
  return run_confirmed(session, consequences, [&]() -> Outcome {
    const Status removed = session.client.admin().node_remove(command.node);
    if (removed) {
      print_note("Stop " + node_name(command.node) +
                 ", disable its service, and empty its data directories. If it is offline, it "
                 "learns of its removal only when it reaches another node, and can serve outdated "
                 "data until then.");
    }
    return told(session, removed, {{"removed", command.node}},
                "removed " + node_name(command.node));
  });
}

// A node that the cluster does not know comes by being started.
Outcome run_command(Session& session, const ClusterAdd& command) {
  Status added = session.client.admin().node_drain(command.node, false);
  if (!added && added.error().code == ErrorCode::kUnknownNode) {
    const auto status = session.client.admin().cluster_status();
    if (!status) return std::unexpected(status.error());
    added.error().specific_remedy = start_text(command.node, *status);
  }
  return told(session, added, {{"node_id", command.node}, {"draining", false}},
              node_name(command.node) + " accepts replicas");
}

Outcome run_command(Session& session, const ClusterDrain& command) {
  const bool on = !command.off;
  const Status drained = session.client.admin().node_drain(command.node, on);
  if (drained && command.waiting.wait) return await_drain(session, command);
  const std::string name = node_name(command.node);
  const std::string note = drained && on ? note_of(session, command.node) : std::string();
  std::string sentence =
      name + (on ? " is draining: its replicas move to other nodes, and it receives no new ones"
                 : " accepts replicas again");
  if (is_drain_blocked(session, command.node, note)) sentence = name + " is marked for draining";
  if (!note.empty()) sentence += "\nnote: " + name + ' ' + note;
  return told(session, drained, {{"node_id", command.node}, {"draining", on}, {"note", note}},
              sentence);
}

Outcome run_cluster_demote(Session& session, const ClusterDemote& command) {
  client::Admin admin = session.client.admin();
  if (!command.automatic.empty()) {
    const bool is_on = command.automatic == "on";
    return told(session, admin.set_automatic_demotion(is_on), {{"automatic_demotion", is_on}},
                is_on ? "automatic demotion is on"
                      : "automatic demotion is off: sick nodes are reported, but keep their mains");
  }
  if (command.node == 0)
    return fail(ErrorCode::kBadArgument, "no node was specified",
                "Specify a node id, or --automatic.");
  return told(
      session, admin.node_demote(command.node, !command.off),
      {{"node_id", command.node}, {"demoted_by_operator", !command.off}},
      node_name(command.node) +
          (command.off
               ? " may lead partitions again, unless it is sick"
               : " is demoted: its mains move to the nodes that are not demoted, and its replicas stay"));
}

Outcome run_command(Session& session, const ClusterReplace& command) {
  client::Admin admin = session.client.admin();
  const Status checked = admin.node_replace(command.node, false);
  // Without a controller, the loss is unknown, and accepting it can end the wait of the voters.
  const bool lossy = !checked && (checked.error().code == ErrorCode::kDataLoss ||
                                  checked.error().code == ErrorCode::kNoController);
  if (!checked && !(lossy && command.accept_data_loss)) return std::unexpected(checked.error());
  const std::string name = node_name(command.node);
  const std::string loss = lossy ? checked.error().message : std::string();
  return run_confirmed(session, lossy ? "Warning: " + loss + ".\n" : "", [&]() -> Outcome {
    const Status allowed =
        command.accept_data_loss ? admin.node_replace(command.node, true) : Status{};
    return told(session, allowed, {{"node_id", command.node}, {"data_loss", lossy}, {"note", loss}},
                (lossy ? note_line(loss) + "the loss is accepted" : "nothing would be lost") +
                    ": to replace " + name + ", start a server with --node-id " +
                    number(command.node) + " and an empty data directory");
  });
}

Outcome run_upgrade_finish(Session& session) {
  client::Admin admin = session.client.admin();
  const auto before = admin.cluster_status();
  ANDYX_TRY(before);
  const std::string consequences =
      "This makes the upgrade final. Afterwards, no node can return to the previous version.\n";
  return run_confirmed(session, consequences, [&]() -> Outcome {
    ANDYX_TRY(admin.finish_upgrade());
    const auto after = admin.cluster_status();
    ANDYX_TRY(after);
    const std::uint32_t from = before->feature_level, to = after->feature_level;
    return told(session, {}, {{"feature_level", to}, {"previous_feature_level", from}},
                from == to ? "no upgrade is held: the feature level is already " + number(to)
                           : "finished the upgrade: the feature level has risen from " +
                                 number(from) + " to " + number(to));
  });
}

Outcome run_command(Session& session, const ClusterBalance& command) {
  if (command.rate) {
    if (const Status set = session.client.admin().set_move_rate(*command.rate); !set)
      return std::unexpected(set.error());
  }
  if (command.pause || command.resume) {
    if (const Status set = session.client.admin().balance_pause(command.pause); !set)
      return std::unexpected(set.error());
  }
  return show(session, session.client.admin().cluster_status(), &balance_json, &balance_report);
}

Outcome run_command(Session& session, const ClusterSafeToStop& command) {
  const std::string name = node_name(command.node);
  ClusterWait wait(command.waiting);
  while (true) {
    const auto advice = session.client.admin().safe_to_stop(command.node);
    if (!advice) return std::unexpected(advice.error());
    const bool waits = command.waiting.wait && !advice->safe && !advice->permanent;
    if (waits && wait.pause(advice->why)) continue;
    const Outcome printed = told(
        session, {},
        {{"node_id", command.node},
         {"safe", advice->safe},
         {"why", advice->why},
         {"permanent", advice->permanent}},
        advice->safe ? name + " is safe to stop" : name + " is not safe to stop: " + advice->why);
    if (advice->safe) return printed;
    return with_status(printed, waits ? tools::kTimedOut : tools::kRefused);
  }
}

Outcome run_command(Session& session, const ClusterMove& command) {
  const Status begun = session.client.admin().partition_move(command.topic, command.partition,
                                                             command.to, command.from);
  return told(session, begun,
              {{"topic", topic_url(command.topic)},
               {"partition", command.partition},
               {"from", command.from == 0 ? Json(nullptr) : Json(command.from)},
               {"to", command.to}},
              partition_name(command.partition, command.topic) + ": " +
                  (command.from == 0 ? "the main" : "the replica on " + node_name(command.from)) +
                  " is moving to " + node_name(command.to));
}

Outcome run_command(Session& session, const ClusterElect& command) {
  std::string consequences;
  const std::string loss = command.accept_data_loss ? loss_of_election(session, command) : "";
  if (command.accept_data_loss) {
    consequences = "This makes " + node_name(command.to) + " the main of " +
                   partition_name(command.partition, command.topic) +
                   ". Acknowledged messages that its replica lacks are permanently lost.\n" +
                   note_line(loss);
  }
  return run_confirmed(session, consequences, [&]() -> Outcome {
    const Status elected = session.client.admin().partition_elect(
        command.topic, command.partition, command.to, command.accept_data_loss);
    return told(session, elected,
                {{"topic", topic_url(command.topic)},
                 {"partition", command.partition},
                 {"main", command.to}},
                note_line(loss) + partition_name(command.partition, command.topic) + ": " +
                    node_name(command.to) + " is the main");
  });
}

}  // namespace andyx::cli
