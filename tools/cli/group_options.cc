#include "tools/cli/group_options.h"

#include "clients/text/time_text.h"
#include "tools/cli/group_commands.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

void add_group_changes(CLI::App& app, std::map<std::string, std::string>& configs) {
  CLI::App& changes =
      *app.add_option_group("Changes", "Specify at least one. An empty value restores the default");
  changes.require_option(1, 0);
  const auto setter = [&configs](const char* key) {
    return [&configs, key](const std::string& value) { configs[key] = value; };
  };
  changes
      .add_option_function<std::string>(
          "--where", setter("share.filter.where"),
          "Deliver only records that meet these conditions to a share group")
      ->type_name("CONDITIONS");
  changes
      .add_option_function<std::string>("--key", setter("share.filter.key"),
                                        "Deliver only records with this key to a share group")
      ->type_name("KEY");
  const auto set = [&configs](const std::vector<std::string>& all) {
    for (const std::string& each : all) {
      const std::size_t equals = each.find('=');
      if (equals == std::string::npos) throw CLI::ValidationError("--set", "expected KEY=VALUE");
      configs[each.substr(0, equals)] = each.substr(equals + 1);
    }
  };
  changes
      .add_option_function<std::vector<std::string>>(
          "--set", set,
          "Set a configuration, such as share.auto.offset.reset=earliest; can be repeated")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
}

}  // namespace

void add_group_commands(CLI::App& app, Chosen& chosen) {
  CLI::App& parent = add_group(
      app, "group", "List, describe, alter, reset and delete Kafka consumer and share groups");
  const auto options = std::make_shared<GroupOptions>();
  const auto add = [&](const std::string& name, const char* what,
                       Outcome (*run)(Session&, const GroupOptions&)) -> CLI::App& {
    CLI::App& command = add_call(parent, name, what, chosen, [options, run](Session& session) {
      return run(session, *options);
    });
    if (name != "list")
      command.add_option("GROUP", options->id, "The consumers' group.id")
          ->required()
          ->type_name("");
    return command;
  };
  add("list", "List groups with their state and lag", list_groups)
      .add_flag("--names", options->names,
                "Print only the ids in the default namespace, one per line");
  add("describe", "Show a group's offsets, lag and members", describe_group);
  add_group_changes(
      add("alter", "Change a group's configurations, or the filter of a share group", alter_group),
      options->configs);

  CLI::App& reset =
      add("reset", "Move a group without members to skip or replay records", reset_group);
  tools::add_parsed(reset, "--to", options->to, &tools::parse_start, kStartType,
                    "Position of the next record to deliver")
      ->required();
  reset
      .add_option("--topic", options->topics,
                  "Reset only this topic; can be repeated (default: all topics of the group)")
      ->type_name("TOPIC")
      ->allow_extra_args(false);
  tools::add_number<std::uint32_t>(reset, "-p,--partition", options->partition, "P",
                                   "Reset only this partition (default: all)", 0,
                                   limits::kMaxPartitionsPerTopic - 1);
  reset.add_flag("--dry-run", options->dry_run, "Show the new offsets, but change nothing");

  add("delete", "Delete a group without members, and its offsets", delete_group)
      .add_flag("--dry-run", options->dry_run, "Show the group, but do not delete it");
  parent.footer(
      "Select the group's namespace with --namespace.\nExample: andyx-cli group reset billing --topic orders --to -1h --dry-run");
}

}  // namespace andyx::cli
