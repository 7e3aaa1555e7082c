#include "tools/cli/dead_options.h"

#include "tools/common/options.h"

namespace andyx::cli {
namespace {

template <typename Dead>
void add_dead_options(CLI::App& app, Dead& dead) {
  add_topic_name(app, dead.topic);
  app.add_option("-s,--subscription", dead.subscription,
                 "Include only the dead letters of this subscription")
      ->type_name("NAME");
  tools::add_number<std::uint64_t>(app, "-n,--count", dead.count, "N", "Stop after N dead letters");
}

}  // namespace

void add_dead_commands(CLI::App& app, DeadValues& values, Chosen& chosen) {
  CLI::App& group =
      add_group(app, "dead", "List and redrive dead letters (messages that failed too often)");
  add_dead_options(
      add_command(group, "list", "List the dead letters of a topic", chosen, values.list),
      values.list);
  add_dead_options(
      add_command(group, "redrive",
                  "Send dead letters back to their topic, for all of its subscriptions", chosen,
                  values.redrive),
      values.redrive);
  group.get_subcommand("list")->footer(
      "The columns are: partition:offset in the dead-letter topic, subscription, original\n"
      "partition:offset, number of deliveries, key (if any) and payload.");
}

}  // namespace andyx::cli
