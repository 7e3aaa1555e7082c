#include "tools/cli/cluster_options.h"

#include <memory>

#include "tools/cli/disk_commands.h"
#include "tools/cli/scope_options.h"
#include "tools/cli/session.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

void add_node(CLI::App& app, NodeId& node) {
  tools::add_number<NodeId>(app, "NODE", node, "", "Id of the node", 1)->required();
}

template <typename Placement>
void add_placement(CLI::App& app, Placement& placement, const char* to) {
  add_topic_name(app, placement.topic);
  tools::add_number<std::uint32_t>(app, "PARTITION", placement.partition, "",
                                   "Partition number, starting at 0")
      ->required();
  tools::add_number<NodeId>(app, "--to", placement.to, "NODE", to, 1)->required();
}

CLI::Option* add_waiting(CLI::App& app, Waiting& waiting, const std::string& goal) {
  CLI::Option* wait = app.add_flag(
      "--wait", waiting.wait,
      "Wait until " + goal +
          ", and report progress on standard error. Exit with status 3 if waiting cannot help");
  tools::add_duration<std::uint32_t>(
      app, "--wait-timeout", waiting.timeout_ms,
      "Exit with status 4 after waiting this long (default: no limit)", 1)
      ->needs(wait);
  return wait;
}

void add_demote_command(CLI::App& group, Chosen& chosen) {
  const auto demote = std::make_shared<ClusterDemote>();
  CLI::App& app =
      add_call(group, "demote", "Take the mains (leaders) off a node without moving its replicas",
               chosen, [demote](Session& session) { return run_cluster_demote(session, *demote); });
  CLI::Option* node = tools::add_number<NodeId>(app, "NODE", demote->node, "", "Id of the node", 1);
  app.add_flag("--off", demote->off, "End the demotion, so that the node gets mains again")
      ->needs(node);
  app.add_option(
         "--automatic", demote->automatic,
         "Set whether the cluster demotes unreachable, slow and unstable nodes by itself (default: on)")
      ->transform(CLI::IsMember({"on", "off"}).description(""))
      ->type_name("on|off")
      ->excludes(node);
}

void add_cluster_settings_command(CLI::App& group, Chosen& chosen) {
  const auto command = std::make_shared<SettingsCommand>();
  command->path = "*";
  add_set(add_call(group, "settings",
                   "Show the setting read-only, which all tenants inherit, or change it with --set",
                   chosen, [command](Session& session) { return run_command(session, *command); }),
          command->set);
}

void add_node_commands(CLI::App& group, ClusterValues& values, Chosen& chosen) {
  add_node(
      add_command(group, "remove", "Permanently remove a node after its replicas have been moved",
                  chosen, values.remove),
      values.remove.node);
  add_node(add_command(group, "add",
                       "Let a drained node accept replicas, or show how to start a new node",
                       chosen, values.add),
           values.add.node);
  CLI::App& drain =
      add_command(group, "drain", "Move all replicas off a node and place no new ones on it",
                  chosen, values.drain);
  add_node(drain, values.drain.node);
  CLI::Option* off = drain.add_flag("--off", values.drain.off,
                                    "Stop draining, so that the node accepts replicas again");
  add_waiting(drain, values.drain.waiting, "the node holds no replicas")->excludes(off);
  add_demote_command(group, chosen);
  CLI::App& replace = add_command(
      group, "replace",
      "Give up a node whose disk is lost, so that the cluster stops waiting for it and it can restart with an empty data directory",
      chosen, values.replace);
  add_node(replace, values.replace.node);
  replace.add_flag(
      "--accept-data-loss", values.replace.accept_data_loss,
      "Allow the replacement even if messages are lost. Without this flag, the command only reports what would be lost");
  CLI::App& safe_to_stop = add_command(
      group, "safe-to-stop", "Check whether a node can stop safely (exit status 3 if it cannot)",
      chosen, values.safe_to_stop);
  add_node(safe_to_stop, values.safe_to_stop.node);
  add_waiting(safe_to_stop, values.safe_to_stop.waiting, "the node can stop safely");
}

void add_erase_command(CLI::App& group, ClusterErase& erase, Chosen& chosen) {
  CLI::App& app = add_command(
      group, "erase", "Erase deleted messages from the files of all nodes now", chosen, erase);
  tools::add_number<NodeId>(app, "--node", erase.node, "NODE",
                            "Erase only on this node (default: all)", 1);
  CLI::Option* status = app.add_flag("--status", erase.status,
                                     "Show the state of erasure instead of starting a pass");
  CLI::Option* no_wait =
      app.add_flag("--no-wait", erase.no_wait, "Start the pass, but do not wait for it")
          ->excludes(status);
  tools::add_duration<std::uint32_t>(
      app, "--wait-timeout", erase.wait_timeout_ms,
      "Exit with status 4 if the pass takes longer than this (default: no limit)", 1)
      ->excludes(status)
      ->excludes(no_wait);
  app.footer(
      "Messages that you can still read are not affected. The files in cut/ are deleted.\n"
      "The pass continues if you stop this command. If it fails, or if a node is unavailable,\n"
      "has not applied all deletions or restarts, the exit status is 3.");
}

void add_disk_commands(CLI::App& cluster, Chosen& chosen) {
  using Action = client::DiskCommand::Action;
  CLI::App& group =
      add_group(cluster, "disk", "Add or give up a disk of a node, and manage its kept copies");
  const auto add = [&](Action action, const char* name, const char* what) {
    const auto options = std::make_shared<DiskOptions>();
    client::DiskCommand& command = options->command;
    command.action = action;
    CLI::App& app = add_call(group, name, what, chosen, [options](Session& session) {
      return run_disk_command(session, *options);
    });
    add_node(app, options->node);
    if (action == Action::kListCopies) return;
    if (action == Action::kAdd || action == Action::kGiveUp) {
      app.add_option("DIRECTORY", command.directory, "Path on the node's machine")
          ->required()
          ->type_name("");
    } else {
      add_topic_name(app, command.topic);
      tools::add_number<std::uint32_t>(app, "PARTITION", command.partition, "",
                                       "Partition number, starting at 0")
          ->required();
      app.add_option("--disk", command.directory,
                     "Directory of the copy, if several disks have one")
          ->type_name("DIRECTORY");
    }
    if (action != Action::kAdd)
      app.add_flag(
          "--accept-data-loss", command.accept_data_loss,
          "Carry out the command. Without this flag, it only lists what it would affect, and exits with status 3");
  };
  add(Action::kAdd, "add", "Start using a new or repaired disk, without a restart");
  add(Action::kGiveUp, "give-up", "Continue without the messages that only an offline disk has");
  add(Action::kListCopies, "copies", "List the earlier copies of partitions that a node keeps");
  add(Action::kReturnToCopy, "return-to-copy",
      "Replace a partition with a kept copy, and keep the present replica instead");
  add(Action::kDeleteCopy, "delete-copy", "Permanently delete a kept copy");
}

}  // namespace

void add_cluster_commands(CLI::App& app, ClusterValues& values, Chosen& chosen) {
  CLI::App& group =
      add_group(app, "cluster", "Show and manage the nodes and replicas of the cluster");
  add_command(group, "status", "Show the health of the cluster", chosen, values.status)
      .add_flag("--check", values.status.check, "Exit with status 3 unless the cluster is healthy");
  add_command(group, "nodes", "List the nodes with their traffic and disk usage", chosen,
              values.nodes);
  add_cluster_settings_command(group, chosen);
  add_node_commands(group, values, chosen);

  ClusterBalance& balance = values.balance;
  CLI::App& balance_app =
      add_command(group, "balance", "Show, pause or resume the balancing of replicas and mains",
                  chosen, balance);
  CLI::Option* pause = balance_app.add_flag("--pause", balance.pause, "Pause automatic balancing");
  balance_app.add_flag("--resume", balance.resume, "Resume automatic balancing")->excludes(pause);
  tools::add_size<std::uint64_t>(
      balance_app, "--rate", balance.rate,
      "Limit the bytes per second that moves copy to and from each node; 0 removes the limit");

  CLI::App& move = add_command(
      group, "move", "Start moving a replica of a partition to another node", chosen, values.move);
  add_placement(move, values.move, "Node that receives the replica");
  tools::add_number<NodeId>(move, "--from", values.move.from, "NODE",
                            "Node whose replica is moved (default: the main)", 1);

  CLI::App& elect = add_command(group, "elect", "Make a node the main (leader) of a partition",
                                chosen, values.elect);
  add_placement(elect, values.elect, "Node that becomes the main");
  elect.add_flag("--accept-data-loss", values.elect.accept_data_loss,
                 "Elect the node even if its replica may lack acknowledged messages");

  add_erase_command(group, values.erase, chosen);
  add_disk_commands(group, chosen);
  add_call(add_group(group, "upgrade", "Finish an upgrade that --hold-upgrade has held"), "finish",
           "Raise the feature level, after which no node can return to the previous version",
           chosen, run_upgrade_finish)
      .footer("All nodes must be online and run the new version.");
}

}  // namespace andyx::cli
