// Declares the command `problems`. For the argument parser only.
#pragma once

#include <memory>

#include "tools/cli/command_options.h"
#include "tools/cli/problem_commands.h"
#include "tools/common/options.h"

namespace andyx::cli {

inline void add_problem_commands(CLI::App& app, Chosen& chosen) {
  const auto values = std::make_shared<ProblemArguments>();
  const auto call = [values](decltype(&run_problem_list) run) -> Call {
    return [values, run](Session& session) { return run(session, *values); };
  };
  CLI::App& list =
      *app.add_subcommand("problems", "List what needs attention, with causes and remedies");
  list.require_subcommand(0, 1)->callback([&list, &chosen, call] {
    if (list.get_subcommands().empty()) chosen = call(run_problem_list);
  });
  list.add_flag("--check", values->check, "Exit with status 3 if a listed problem is not muted");
  list.add_flag("--errors", values->errors_only, "Leave out warnings");
  list.add_option("--topic", values->topic, "List only what can concern this topic")
      ->type_name("TOPIC");

  CLI::App& mute = add_call(list, "mute", "Keep a problem out of checks and alerts for a time",
                            chosen, call(run_problem_mute));
  tools::add_duration<std::uint64_t>(mute, "--for", values->duration_ms,
                                     "How long to mute it, up to 90d", 1'000, 90 * 86'400'000ULL)
      ->required();
  CLI::App& accept =
      add_call(list, "accept", "Stop reporting a loss, unless more messages are lost", chosen,
               call(run_problem_accept));
  CLI::App& unmute = add_call(list, "unmute", "Report a muted or accepted problem again", chosen,
                              call(run_problem_mute));
  for (CLI::App* command : {&mute, &accept, &unmute}) {
    for (const char* option : {"--check", "--errors", "--topic"})
      command->excludes(list.get_option(option));
    command
        ->add_option("PROBLEM", values->problem,
                     "Id of one problem, or a code for all problems of that kind")
        ->required()
        ->type_name("");
  }
  mute.footer("Example: andyx-cli problems mute node_offline:2 --for 1h");
}

}  // namespace andyx::cli
