#include "tests/sim/cluster/nodes/choices.h"

#include <fmt/ranges.h>
#include <algorithm>
#include <array>

namespace andyx::simulation {
namespace {

template <typename Kind>
std::vector<Kind> kinds_named(std::span<const Kind> kinds, const std::vector<std::string>& names) {
  std::vector<Kind> named;
  for (const std::string& name : names) {
    const auto found = std::ranges::find(kinds, name, &Kind::name);
    if (found == kinds.end()) violation("usage", "there is no fault or workload named {}", name);
    named.push_back(*found);
  }
  return named;
}

std::string list_kinds(const auto& kinds) {
  std::string text;
  for (const auto& kind : kinds) text += fmt::format("{}{}", text.empty() ? "" : ",", kind.name);
  return text.empty() ? "none" : text;
}

std::vector<WorkloadKind> choose_workloads(const std::vector<std::string>& names) {
  std::vector<WorkloadKind> kinds = native_workloads();
  std::ranges::copy(kafka_workloads(), std::back_inserter(kinds));
  std::ranges::copy(key_workloads(), std::back_inserter(kinds));
  if (!names.empty()) {
    kinds.push_back(combined_workload());
    return kinds_named<WorkloadKind>(kinds, names);
  }
  if (random_stream("use combined").one_in(5)) return {combined_workload()};
  Rng rng = random_stream("workloads");
  for (const std::size_t wanted = rng.between(1, 3); kinds.size() > wanted; kinds.pop_back())
    std::swap(kinds[rng.below(kinds.size())], kinds.back());
  return kinds;
}

// A run that omits most kinds reaches states that the other kinds would keep it from.
std::vector<FaultKind> draw_faults(Profile profile, const std::vector<std::string>& omitted) {
  std::vector<FaultKind> kinds;
  for (const FaultKind& kind : fault_kinds()) {
    if (std::ranges::count(omitted, kind.name) > 0) continue;
    const std::uint32_t permille = kind.permille * (profile == Profile::kPlanned ? 2 : 1);
    if (random_stream(fmt::format("use {}", kind.name)).permille(permille)) kinds.push_back(kind);
  }
  return kinds;
}

// Six or nine nodes can be in three zones, with any order of their ids. A seed that draws such a
// cluster has no other fault, which keeps its run short.
void choose_zones(const ScenarioOptions& options, Choices& choices) {
  Plan& plan = choices.plan;
  const auto needs_many_nodes = [](const FaultKind& kind) {
    return kind.name == "zones" || kind.name == "uneven-load";
  };
  const auto kind = std::ranges::find_if(choices.faults, needs_many_nodes);
  const bool has_kind = kind != choices.faults.end() && plan.profile == Profile::kFaulty;
  Rng rng = random_stream("zones");
  if (has_kind && !options.nodes) plan.nodes = rng.pick<std::uint32_t>({6, 6, 9});
  if (plan.nodes < 6) return;
  if (has_kind && options.faults.empty()) choices.faults = {*kind};
  const bool needs_zones = std::ranges::count(choices.faults, "zones", &FaultKind::name) > 0;
  if (!needs_zones && !rng.one_in(3)) return;
  for (std::size_t node = 0; node < plan.nodes; ++node)
    plan.zones.emplace_back(kZones.at(node % kZones.size()));
  if (!rng.one_in(3)) {
    for (std::size_t node = 1; node < plan.nodes; ++node)
      std::swap(plan.zones[node], plan.zones[rng.below(node + 1)]);
  }
  if (needs_zones && choices.faults.size() == 1 && rng.one_in(4))
    plan.distance = rng.between(60 * kMs, 120 * kMs);
  milestone("zones {}", fmt::format("{}", fmt::join(plan.zones, ",")));
}

// The other faults would lose what two nodes do not promise to keep, so a seed omits them.
void choose_two_nodes(const ScenarioOptions& options, Choices& choices) {
  const auto is_other = [](const FaultKind& kind) { return kind.name != "power-cuts"; };
  Plan& plan = choices.plan;
  const bool is_possible = !options.nodes && plan.nodes <= 5 && plan.profile == Profile::kFaulty &&
                           !std::ranges::all_of(choices.faults, is_other) &&
                           (options.faults.empty() || choices.faults.size() == 1);
  if (is_possible && random_stream("two nodes").one_in(5)) plan.nodes = 2;
  if (plan.nodes == 2 && std::erase_if(choices.faults, is_other) > 0 && !options.faults.empty())
    violation("usage", "two nodes permit only the fault power-cuts");
}

// With few features, the checks accept few explanations. With many, more of them interact.
void choose_features(const ScenarioOptions& options, Choices& choices) {
  Plan& plan = choices.plan;
  Rng rng = random_stream("features");
  const auto permille = static_cast<std::uint32_t>(rng.between(150, 600));
  plan.features = feature_names();
  std::erase_if(plan.features, [&](const std::string&) { return !rng.permille(permille); });
  if (!options.features.empty()) plan.features = options.features;
  milestone("features {}", fmt::format("{}", fmt::join(plan.features, ",")));
  const auto uses = [&](const char* name) { return std::ranges::count(plan.features, name) > 0; };
  plan.has_object_store = uses("tiering") || uses("backups") || uses("restores");
  plan.has_several_disks = uses("disk-moves");
  if (uses("disk-moves") && plan.profile == Profile::kFaulty && options.faults.empty())
    choices.faults.push_back(kinds_named(fault_kinds(), {"drain-one-of-disks"}).front());
}

// Other workloads would be too slow with small limits.
void choose_queue_limits(Choices& choices) {
  const auto is_queue = [](const WorkloadKind& kind) {
    return kind.name == "jobs" || kind.name == "share-groups";
  };
  Rng rng = random_stream("queue limits");
  if (!std::ranges::all_of(choices.workloads, is_queue) || rng.one_in(5)) return;
  const auto draw = [&] { return static_cast<std::uint32_t>(rng.between(2, 50)); };
  server::QueueLimits& limits = choices.plan.queue_limits;
  limits.look_ahead = draw();
  limits.ready_due = draw();
  choices.plan.limits_queue_size = rng.one_in(3);
  if (choices.plan.limits_queue_size) {
    limits.gaps = draw();
    limits.all_due = draw();
  }
  milestone("queue limits: look-ahead {}, {} gaps, {} of {} due jobs", limits.look_ahead,
            limits.gaps, limits.ready_due, limits.all_due);
}

}  // namespace

std::vector<std::string> fault_names() {
  std::vector<std::string> names;
  for (const FaultKind& kind : fault_kinds()) names.emplace_back(kind.name);
  return names;
}

Choices choose_run(const ScenarioOptions& options) {
  Choices choices{.workloads = choose_workloads(options.workloads),
                  .faults = kinds_named(fault_kinds(), options.faults)};
  Plan& plan = choices.plan;
  Rng rng = random_stream("plan");
  plan.nodes = rng.pick<std::uint32_t>({1, 3, 3, 3, 3, 3, 3, 4, 5, 5});
  for (const FaultKind& kind : choices.faults) plan.nodes = std::max(plan.nodes, kind.min_nodes);
  plan.nodes = options.nodes.value_or(plan.nodes);
  if (options.faults.empty() && rng.one_in(6))
    plan.profile = rng.one_in(4) ? Profile::kCalm : Profile::kPlanned;
  plan.profile = options.profile.value_or(plan.profile);

  if (options.faults.empty()) choices.faults = draw_faults(plan.profile, options.omitted_faults);
  choose_zones(options, choices);
  choose_two_nodes(options, choices);
  std::erase_if(choices.faults, [&](const FaultKind& kind) {
    const bool is_excluded = plan.profile == Profile::kCalm || plan.nodes < kind.min_nodes ||
                             (plan.profile == Profile::kPlanned && !kind.is_planned);
    if (is_excluded && !options.faults.empty())
      violation("usage", "the fault {} is impossible with this --profile and --nodes", kind.name);
    return is_excluded;
  });
  if (std::ranges::count(choices.workloads, combined_workload().name, &WorkloadKind::name) > 0)
    choose_features(options, choices);
  choose_queue_limits(choices);
  for (const FaultKind& kind : choices.faults) {
    if (kind.name == "full-queue") plan.queue_limits.all_due = 2;
    if (kind.name == "kill") plan.only_kills_nodes = choices.faults.size() == 1;
    if (kind.loses_disks() && plan.nodes > 1) plan.loses_disks = true;
    if (kind.name.ends_with("one-of-disks") || kind.is_disk_drill()) plan.has_several_disks = true;
    if (kind.name == "removed-broker-returns") plan.has_spare_broker = true;
    if (kind.name == "reset-main" || kind.name == "probe-main") plan.probes_mains = true;
    if (kind.name == "failing-store" || kind.name == "damaged-object" ||
        kind.name == "lost-cluster")
      plan.has_object_store = true;
    if (kind.name == "two-wiped-disks") plan.recovers_metadata = true;
    if (kind.name == "idle" || kind.name == "long-stop") plan.skips_days = true;
    if (kind.name == "lost-follower") plan.hits_only_followers = choices.faults.size() == 1;
  }

  constexpr std::array kProfileNames{"calm", "planned", "faulty"};
  const char* const profile = kProfileNames.at(std::to_underlying(plan.profile));
  count(fmt::format("profile.{}", profile));
  milestone("{} run on {} nodes; workloads {}; faults {}", profile, plan.nodes,
            list_kinds(choices.workloads), list_kinds(choices.faults));
  return choices;
}

}  // namespace andyx::simulation
