#include "server/core/cluster/cluster_problems.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

// Removes the problems of these kinds from `all`, and returns them.
Problems take_problems(Problems& all, std::initializer_list<const ProblemKind*> kinds) {
  Problems taken;
  for (Problem& one : std::exchange(all, {})) {
    const bool is_wanted = std::ranges::count(kinds, one.code, &ProblemKind::code) > 0;
    (is_wanted ? taken : all).push_back(std::move(one));
  }
  return taken;
}

void add_effects(Problem& cause, const Problems& effects) {
  for (const Problem& one : effects) cause.effects.push_back(as_sentence(one.summary));
}

Problem offline_problem(const ClusterCondition& cluster) {
  Problem found(problems::kNodeOffline, {});
  std::vector<std::string> names;
  for (const ClusterCondition::Member& node : cluster.nodes) {
    if (node.is_alive) continue;
    found.nodes.push_back(node.id);
    names.push_back(fmt::format("{} ({})", node.id, node.address));
  }
  const bool one = names.size() == 1;
  found.summary = fmt::format("{} {} {} offline", one ? "node" : "nodes", fmt::join(names, ", "),
                              one ? "is" : "are");
  return found;
}

bool is_unmuted_error(const Problem& one) { return one.is_error && one.muted_until_us == 0; }

// Returns whether under-replication only repeats that the nodes of `causes` are offline or sick.
bool only_repeats(const Problem& under_replicated, const Problems& causes) {
  return !under_replicated.is_error &&
         std::ranges::all_of(under_replicated.nodes, [&causes](NodeId node) {
           return std::ranges::any_of(causes, [node](const Problem& cause) {
             return cause.is_error && std::ranges::count(cause.nodes, node) > 0;
           });
         });
}

// Reports the state of the partitions as effects if offline or sick nodes explain it. A muted cause
// keeps only the effects that it always has, so that a mute for maintenance is sufficient.
void add_availability_problems(Problems& reported, Problems& all) {
  Problems unavailable = take_problems(reported, {&problems::kPartitionsUnavailable});
  Problems under_replicated = take_problems(reported, {&problems::kUnderReplicated});
  Problems causes =
      take_problems(reported, {&problems::kNodeOffline, &problems::kNodeUnreachable,
                               &problems::kNodeSlow, &problems::kNodeUnstable,
                               &problems::kConnectionsFailing, &problems::kLinkFailing});
  auto cause = std::ranges::find_if(causes, is_unmuted_error);
  const bool explains_all = cause != causes.end();
  if (!explains_all) cause = std::ranges::find(causes, true, &Problem::is_error);
  if (cause != causes.end()) {
    if (explains_all) add_effects(*cause, std::exchange(unavailable, {}));
    if (explains_all ||
        (under_replicated.size() == 1 && only_repeats(under_replicated.front(), causes)))
      add_effects(*cause, std::exchange(under_replicated, {}));
    add_effects(*cause, take_problems(reported, {&problems::kVotersOffline}));
  }
  std::ranges::move(causes, std::back_inserter(all));
  std::ranges::move(unavailable, std::back_inserter(all));
  if (under_replicated.empty()) return;
  // The last one covers all affected partitions, and the first one is the most severe.
  Problem& found = all.emplace_back(under_replicated.back());
  found.is_error = under_replicated.front().is_error;
  if (under_replicated.size() > 1)
    found.summary =
        as_sentence(under_replicated.front().summary) + ' ' + as_sentence(found.summary);
}

// Reports the replicas that a node cannot use as effects of its failed disk, unless that is muted.
void add_effects_of_failed_disks(Problems& reported) {
  Problems effects =
      take_problems(reported, {&problems::kReplicasOffline, &problems::kReplicasDamaged});
  for (Problem& effect : effects) {
    const auto disk = std::ranges::find_if(reported, [&effect](const Problem& one) {
      return one.code == problems::kDiskFailed.code && one.nodes == effect.nodes &&
             one.muted_until_us == 0;
    });
    if (disk == reported.end())
      reported.push_back(std::move(effect));
    else
      disk->effects.push_back(as_sentence(effect.summary));
  }
}

bool has_sick_verdict(const ClusterCondition& cluster, NodeId node) {
  return std::ranges::any_of(cluster.problems, [node](const Problem& one) {
    return one.nodes == std::vector{node} &&
           (one.code == problems::kNodeUnreachable.code || one.code == problems::kNodeSlow.code ||
            one.code == problems::kNodeUnstable.code);
  });
}

// The share gives a large disk time to grow. The minimum warns a small one before its writes stop,
// which by default happens at 512 MiB.
bool is_low_on_space(const ClusterCondition::Member& node) {
  constexpr std::uint64_t kMinFreeBytes = 1'000'000'000, kMinFreePercent = 10;
  const std::uint64_t usable_bytes = node.disk_bytes + node.disk_free_bytes;
  return node.disk_bytes > 0 &&
         node.disk_free_bytes < std::max(kMinFreeBytes, usable_bytes / 100 * kMinFreePercent);
}

void add_member_problems(const ClusterCondition::Member& node, bool is_silent, Problems& all) {
  if (is_low_on_space(node)) {
    all.emplace_back(problems::kLowDisk,
                     fmt::format("the disk of node {} has only {:.1f} GB free", node.id,
                                 static_cast<double>(node.disk_free_bytes) / 1e9));
    all.back().nodes = {node.id};
  }
  if (is_silent && node.status != "unknown") all.push_back(silent_node_problem(node.id));
}

}  // namespace

Problem silent_node_problem(NodeId node) {
  Problem silent(problems::kNodeSilent,
                 fmt::format("node {} did not report the state of its partitions", node));
  silent.effects = {"Problems, sizes, rates, lag and dead letters are shown without its share."};
  silent.nodes = {node};
  return silent;
}

Problem discard_problem(std::uint64_t messages) {
  Problem loss(problems::kMessagesDiscarded,
               "failovers have discarded up to " + count_text(messages, "acknowledged message"));
  loss.messages = messages;
  return loss;
}

bool is_problem_of_node(const Problem& one) {
  return one.topic.empty() && !one.nodes.empty() && problem_kind(one.code).describes_node;
}

void hide_node_details(Problems& all) {
  for (Problem& one : std::exchange(all, {})) {
    if (is_problem_of_node(one)) {
      if (!one.is_error) continue;
      Problem shown = node_problem(problem_kind(one.code), one.nodes.front(),
                                   "needs the attention of an operator");
      shown.is_error = true;
      shown.remedy = "Ask an operator to run andyx-cli problems.";
      shown.tenant.clear();
      shown.since_us = one.since_us;
      shown.muted_until_us = one.muted_until_us;
      all.push_back(std::move(shown));
    } else {
      all.push_back(std::move(one));
    }
  }
}

Problems cluster_problems(const ClusterCondition& cluster, const std::vector<NodeId>& silent,
                          const Image& image, TimeUs now_us) {
  Problems all;
  Problems reported = cluster.problems;
  take_problems(reported, {&problems::kNodeOffline});  // It only counts the nodes.
  if (Problem offline = offline_problem(cluster); !offline.nodes.empty())
    reported.insert(reported.begin(), std::move(offline));
  apply_mutes(reported, image, now_us);
  if (const Problems why = take_problems(reported, {&problems::kNoController});
      !why.empty() || cluster.controller == 0) {
    Problem& lost =
        all.emplace_back(problems::kNoController, "the cluster has no reachable controller");
    add_effects(lost, why);
    if (!silent.empty())
      lost.effects.push_back(
          fmt::format("These nodes do not respond: {}.", fmt::join(silent, ", ")));
    lost.nodes = silent;
    // Only a wait for certain voters has nodes.
    if (!why.empty() && !why.front().nodes.empty()) {
      lost.nodes = why.front().nodes;
      lost.remedy = why.front().remedy;
    }
  }
  add_availability_problems(reported, all);
  add_effects_of_failed_disks(reported);
  std::ranges::move(reported, std::back_inserter(all));
  for (const ClusterCondition::Member& node : cluster.nodes) {
    if (!node.is_alive) continue;
    add_member_problems(
        node, std::ranges::count(silent, node.id) > 0 && !has_sick_verdict(cluster, node.id), all);
  }
  if (cluster.discarded > 0) all.push_back(discard_problem(cluster.discarded));
  return all;
}

}  // namespace andyx::server
