// cluster-sim: runs seeds of the simulation of real servers. tools/simulate builds and starts it.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <deque>

#include "tests/sim/cluster/injected_faults.h"
#include "tests/sim/cluster/runtime/isolated_run.h"
#include "tests/sim/cluster/scenario.h"

namespace andyx::simulation {
namespace {

struct Arguments {
  std::uint64_t seed = 1, runs = 1;
  std::uint32_t jobs = 1, scale = 0;
  bool verbose = false, quiet = false, stops_at_failure = false, prints_counters = false;
  bool checks_calls = false;
  std::string injected;
  ScenarioOptions scenario;
};

constexpr const char* kScenarioGroup = "Scenario (by default, the seed chooses)";

void add_options(CLI::App& app, Arguments& arguments) {
  app.add_option("--seed", arguments.seed, "The first seed (default: 1).")
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{1} << 62).description(""));
  app.add_option("--runs", arguments.runs, "The number of consecutive seeds (default: 1).")
      ->check(CLI::Range(1, 1'000'000'000).description(""));
  auto* const jobs =
      app.add_option("--jobs", arguments.jobs, "The seeds that run at a time (default: 1).")
          ->check(CLI::Range(1, 1'024).description(""));
  app.add_flag("--verbose", arguments.verbose, "Print every event and the servers' debug log.")
      ->excludes(jobs);
  app.add_flag("--quiet", arguments.quiet, "Print only the failed seeds, without their history.")
      ->excludes("--verbose");
  app.add_flag("--stop", arguments.stops_at_failure, "Start no more seeds after a failure.");
  app.add_flag("--counters", arguments.prints_counters,
               "Print how often each fault and check occurred.");

  app.add_option("--scale", arguments.scale,
                 "Measure growth and failures in an idle cluster of this many nodes instead.")
      ->check(CLI::Range(6, 200));
  app.add_flag("--calls", arguments.checks_calls, "Check the calls between nodes instead.");

  app.option_defaults()->group(kScenarioGroup);
  ScenarioOptions& scenario = arguments.scenario;
  static const std::map<std::string, Profile> profiles{
      {"calm", Profile::kCalm}, {"planned", Profile::kPlanned}, {"faulty", Profile::kFaulty}};
  app.add_option_function<std::string>(
         "--profile",
         [&scenario](const std::string& name) { scenario.profile = profiles.at(name); },
         "A calm run has no faults, and a planned one has only an operator's changes.")
      ->check(CLI::IsMember(profiles));
  app.add_option("--nodes", scenario.nodes, "The nodes at the start.")
      ->check(CLI::IsMember({1, 2, 3, 4, 5, 6, 9}));
  std::vector<std::string> workloads{std::string(combined_workload().name)};
  for (const auto& kinds : {native_workloads(), kafka_workloads(), key_workloads()}) {
    for (const WorkloadKind& kind : kinds) workloads.emplace_back(kind.name);
  }
  app.add_option("--workloads", scenario.workloads, "The clients, separated by commas.")
      ->delimiter(',')
      ->check(CLI::IsMember(workloads));
  app.add_option("--features", scenario.features,
                 "The features of the workload combined, separated by commas.")
      ->delimiter(',')
      ->check(CLI::IsMember(feature_names()))
      ->needs("--workloads");
  app.add_option(
         "--faults", scenario.faults,
         "The kinds of faults, separated by commas. A deaf node receives nothing, a mute one sends nothing, and a lasting fault stays until all clients have advanced. kill-next-main needs another fault that causes an election. tests/sim/cluster/nodes/faults.cc defines them.")
      ->delimiter(',')
      ->check(CLI::IsMember(fault_names()));
  app.add_option("--without", scenario.omitted_faults,
                 "The kinds of faults that the seed must not choose, separated by commas.")
      ->delimiter(',')
      ->check(CLI::IsMember(fault_names()).description(""))
      ->excludes("--faults");
  app.add_option(
         "--seconds", scenario.seconds,
         fmt::format("The virtual time in which faults begin (default: {}).", scenario.seconds))
      ->check(CLI::Range(1, 3'600));
  app.add_option(
         "--inject", arguments.injected,
         "A deliberate bug from tests/sim/cluster/injected_faults.txt. This needs a second build of the cores.")
      ->check(CLI::IsMember(injected_faults().names()));
}

std::string scenario_arguments(const CLI::App& app) {
  std::string text = app.count("--calls") > 0 ? " --calls" : "";
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group() == kScenarioGroup && !option->empty())
      text += fmt::format(" {} {}", option->get_name(), fmt::join(option->results(), ","));
  }
  return text;
}

std::uint64_t faults_in(const Counters& counted) {
  std::uint64_t faults = 0;
  for (const auto& [name, value] : counted) faults += name.starts_with("fault.") ? value : 0;
  return faults;
}

void print_run(const RunResult& run, bool quiet, const std::string& scenario) {
  if (!quiet) {
    fmt::print("{}seed {}: {:.0f} simulated seconds, {} faults, trace {:016x}\n", run.output,
               run.seed, run.simulated_seconds, faults_in(run.counters), run.trace);
  }
  if (!run.broken_rule.empty())
    fmt::print("FAILED {}: tools/simulate --seed {}{} --verbose\n", run.broken_rule, run.seed,
               scenario);
}

int run_seeds(const Arguments& arguments, const std::string& scenario) {
  std::deque<IsolatedRun> running;
  RunResult total;
  std::uint64_t started = 0, failed = 0;
  while (true) {
    while (running.size() < arguments.jobs && started < arguments.runs &&
           (failed == 0 || !arguments.stops_at_failure))
      running.emplace_back(arguments.seed + started++, arguments.verbose, [&] {
        if (arguments.checks_calls) return run_node_calls();
        arguments.scale != 0 ? run_at_scale(arguments.scale) : run_scenario(arguments.scenario);
      });
    if (running.empty()) break;
    const RunResult run = running.front().wait();
    running.pop_front();
    print_run(run, arguments.quiet, scenario);
    if (!run.broken_rule.empty()) ++failed;
    total.simulated_seconds += run.simulated_seconds;
    total.cpu_seconds += run.cpu_seconds;
    for (const auto& [name, value] : run.counters) total.counters[name] += value;
  }
  if (arguments.prints_counters) {
    for (const auto& [name, value] : total.counters) fmt::print("{:12} {}\n", value, name);
  }
  for (const std::string& name : arguments.scenario.faults) {
    if (failed == 0 && !total.counters.contains("fault." + name))
      fmt::print("warning: the fault {} never occurred; add other faults or more runs\n", name);
  }
  fmt::print("{} faults in {:.0f} simulated seconds; {:.0f} simulated seconds per CPU second\n",
             faults_in(total.counters), total.simulated_seconds,
             total.simulated_seconds / total.cpu_seconds);
  fmt::print("{} passed, {} failed\n", started - failed, failed);
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace andyx::simulation

int main(int argc, char** argv) {
  using namespace andyx;
  CLI::App app("Runs clusters of real servers and clients in one thread, on virtual time.",
               "tools/simulate");
  simulation::Arguments arguments;
  simulation::add_options(app, arguments);
  try {
    app.parse(argc, argv);
    if (!arguments.injected.empty()) simulation::injected_faults().inject(arguments.injected);
    simulation::votes_without_waiting = arguments.injected == "votes-without-waiting";
    return simulation::run_seeds(arguments, simulation::scenario_arguments(app));
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  } catch (const std::system_error& error) {
    fmt::print(stderr, "tools/simulate: {}\n", error.what());
    return 2;
  }
}
