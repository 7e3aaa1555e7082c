#include "server/app/change_verdict.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "protocol/base/count_text.h"

namespace andyx::server {
namespace {

using SurveyState = SurveyedNode::State;

// A cache of DNS can return the address of a deleted pod for 30 seconds.
constexpr std::uint32_t kPatienceWithSilence = 4;
constexpr const char* kStagesRemedy =
    "Turn TLS and authentication on in three rollouts, or off in the reverse order: first add "
    "tls-cert, tls-key and cluster-secret-file, then tls-ca and tls-nodes, and then require-tls and "
    "require-auth. The nodes must also share a CA and a cluster secret.";
constexpr const char* kRepairRemedy =
    "Repeat the change when all nodes are in sync. To see why they are not, run andyx-cli problems.";

ChangeVerdict refuse_change(std::string_view code, std::string reason, std::string remedy,
                            std::uint32_t patience = 0) {
  return {.refusal = ChangeRefusal{code, std::move(reason), std::move(remedy)},
          .patience = patience};
}

ChangeVerdict refuse_stop_of_all() {
  return refuse_change("cluster_running", "the change stops all nodes, but the cluster is running",
                       "Override this check if you intend that.");
}

// A node may just be reloading its secret or its certificate, so this is worth a wait.
ChangeVerdict refuse_for_rejection(const SurveyedNode& node) {
  return refuse_change("nodes_incompatible",
                       "a restarted node could not connect to the others: " + node.error,
                       kStagesRemedy, 1);
}

ChangeVerdict refuse_for_silence(const std::string& error, std::uint32_t patience) {
  return refuse_change(
      "cluster_unreachable", "the cluster may be running, but does not respond: " + error,
      "Let this command reach the native port of each node, and repeat the change.", patience);
}

const SurveyedNode& surveyed_node(const ClusterSurvey& survey, const SurveyedMember& member) {
  static const SurveyedNode absent;
  const auto found = survey.nodes.find(member.address);
  return found == survey.nodes.end() ? absent : found->second;
}

// Returns why a rollout would wait at this member, or an empty string.
std::string why_member_is_down(const ClusterSurvey& survey, const SurveyedMember& member) {
  if (!member.is_alive || member.status == "not-ready" || member.status == "disconnecting")
    return "is " + member.status;
  const SurveyedNode& node = surveyed_node(survey, member);
  return node.state == SurveyState::kServing ? "" : "does not respond (" + node.error + ")";
}

// Returns why a running node could not connect to a restarted one, or an empty string.
std::string_view skipped_stage(const RolloutOptions& running, const RolloutOptions& next) {
  if (next.requires_tls && !running.uses_tls)
    return "it does not use TLS for other nodes, which the new configuration requires";
  if (running.uses_tls && !next.has_certificate)
    return "it uses TLS for other nodes, and the new configuration has no certificate";
  if (next.requires_auth && !running.can_authenticate)
    return "it has no cluster secret, and the new configuration requires authentication";
  return {};
}

ChangeVerdict judge_without_members(const PlannedChange& change, const ClusterSurvey& survey) {
  const SurveyedNode *rejecting = nullptr, *silent = nullptr;
  std::set<std::string> running;
  for (const auto& [address, node] : survey.nodes) {
    if (node.state == SurveyState::kSilent) silent = &node;
    if (node.state != SurveyState::kRejecting) continue;
    rejecting = &node;
    running.insert(node.id == 0 ? address : std::to_string(node.id));
  }
  if (rejecting != nullptr) {
    if (change.nodes == 0U) return refuse_stop_of_all();
    if (change.nodes != 1U || running.size() > 1) return refuse_for_rejection(*rejecting);
    return {.warnings = {"the only node is unavailable while it restarts"}};
  }
  if (silent != nullptr) return refuse_for_silence(silent->error, kPatienceWithSilence);
  if (change.expects_running && !survey.nodes.empty())
    return refuse_for_silence(survey.nodes.begin()->second.error, kPatienceWithSilence);
  // A NetworkPolicy can reject the first connections of a new pod.
  return {.warnings = {"no node is running, so only the configuration was checked"}, .patience = 1};
}

ChangeVerdict judge_members(NodeId highest, const ClusterSurvey& survey) {
  std::vector<NodeId> lost;
  for (const auto& [id, member] : survey.members) {
    if (id > highest) lost.push_back(id);
  }
  if (lost.empty()) return {};
  return refuse_change(
      "members_remain",
      fmt::format("the change keeps {}, but these are still members of the cluster, and their "
                  "partitions could go offline: {}",
                  count_text(highest, "node"), fmt::join(lost, ", ")),
      "Keep the number of nodes, or first run andyx-cli cluster drain NODE --wait and andyx-cli "
      "cluster remove NODE --yes for each of them.");
}

// A member that is offline may have the broken configuration that this change repairs.
ChangeVerdict judge_stages(const PlannedChange& change, const ClusterSurvey& survey) {
  if (survey.members.size() == 1 && change.nodes.value_or(1) == 1) return {};
  for (const auto& [id, member] : survey.members) {
    if (!member.is_alive) continue;
    const SurveyedNode& node = surveyed_node(survey, member);
    if (node.state == SurveyState::kRejecting) return refuse_for_rejection(node);
    if (node.state != SurveyState::kServing) continue;
    if (const auto why = skipped_stage(node.options, change.options); !why.empty()) {
      return refuse_change(
          "nodes_incompatible",
          fmt::format("node {} could not connect to a restarted node: {}", id, why), kStagesRemedy);
    }
  }
  return {};
}

ChangeVerdict judge_restarts(const PlannedChange& change, const ClusterSurvey& survey,
                             const AskSafeToStop& ask) {
  ChangeVerdict verdict;
  const SurveyedMember& lowest = survey.members.begin()->second;
  // The rollout waits for a node that is down or that an unfinished rollout has changed. What the
  // cluster advises now does not apply to the nodes that stop after that.
  bool has_waited = false;
  for (const auto& [id, member] : survey.members | std::views::reverse) {
    if (!why_member_is_down(survey, member).empty()) {
      has_waited = true;
      continue;
    }
    const std::string& rollout_id = surveyed_node(survey, member).options.rollout_id;
    const bool restarts = rollout_id.empty() || rollout_id != change.options.rollout_id;
    for (const auto& [other_id, other] : survey.members) {
      if (!restarts || other_id == id) break;
      if (const std::string why = why_member_is_down(survey, other); !why.empty()) {
        return refuse_change(
            "node_down",
            fmt::format("node {} {}, and the change would stop node {} as well", other_id, why, id),
            kRepairRemedy, 1);
      }
    }
    const SafeToStop advice = restarts && !has_waited ? ask(id) : SafeToStop{};
    has_waited = has_waited || rollout_id != surveyed_node(survey, lowest).options.rollout_id;
    if (advice.safe) {
      // The change may repair this node, and the others depend only on its catching up.
      const bool lags = member.has_every_partition && survey.under_replicated > 0;
      has_waited = has_waited || member.is_sick || (restarts && lags);
      continue;
    }
    // A reason that no waiting removes hides the others.
    if (advice.permanent && survey.under_replicated == 0) {
      verdict.warnings.push_back(
          fmt::format("the restart of node {} interrupts service: {}", id, advice.why));
      continue;
    }
    const std::string why =
        advice.permanent ? count_text(survey.under_replicated, "partition") + " must catch up first"
                         : advice.why;
    return refuse_change("not_safe_to_stop",
                         fmt::format("node {} is not safe to stop: {}", id, why), kRepairRemedy, 1);
  }
  return verdict;
}

}  // namespace

RolloutOptions RolloutOptions::parse(std::string_view configuration) {
  std::map<std::string_view, std::string_view> values;
  for (const auto part : std::views::split(configuration, '\n')) {
    const std::string_view line(part);
    const std::size_t at = line.find('=');
    if (at == std::string_view::npos) continue;
    const std::string_view value = line.substr(at + 1);
    if (value != "false" && value != "\"\"") values[line.substr(0, at)] = value;
  }
  return {
      .rollout_id = std::string(values["rollout-id"]),
      .has_certificate = values.contains("tls-cert"),
      .uses_tls = values.contains("tls-nodes") || values.contains("require-tls"),
      .requires_tls = values.contains("require-tls"),
      .can_authenticate = values.contains("cluster-secret-file") || values.contains("node-names"),
      .requires_auth = values.contains("require-auth")};
}

ChangeVerdict judge_change(const PlannedChange& change, const ClusterSurvey& survey,
                           const AskSafeToStop& ask) {
  if (survey.members.empty()) return judge_without_members(change, survey);
  if (change.must_stay_alone && survey.members.size() > 1 && change.nodes.value_or(2) > 1) {
    return refuse_change("join_required",
                         "the node would not start, because the cluster has other members and "
                         "--join names none of them",
                         "Set --join to the addresses of the metadata nodes.");
  }
  if (change.nodes.value_or(0) > 0) {
    if (ChangeVerdict verdict = judge_members(*change.nodes, survey); verdict.refusal) {
      verdict.patience = survey.is_from_controller ? 0 : 1;  // Other nodes can lag.
      return verdict;
    }
  }
  if (survey.controller == 0) {
    // The nodes that reject the new configuration may be a working majority.
    if (change.nodes == 0U && std::ranges::count(survey.nodes | std::views::values,
                                                 SurveyState::kRejecting, &SurveyedNode::state) > 0)
      return refuse_stop_of_all();
    return {.warnings = {"the cluster has no controller, so the change is permitted as a repair"},
            .patience = 1};
  }
  if (change.nodes == 0U) return refuse_stop_of_all();
  if (ChangeVerdict verdict = judge_stages(change, survey); verdict.refusal) return verdict;
  if (!survey.is_from_controller)
    return refuse_for_silence(fmt::format("node {} is its controller", survey.controller), 1);
  ChangeVerdict verdict = judge_restarts(change, survey, ask);
  if (survey.members.size() == 1 && change.nodes.value_or(1) > 1) {
    verdict.warnings.push_back(
        fmt::format("node {} accepts new nodes only while it runs with a --join list that names "
                    "them, so restart it without waiting for them",
                    survey.members.begin()->first));
  }
  return verdict;
}

}  // namespace andyx::server
