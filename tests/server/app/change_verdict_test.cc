// The verdicts on rollouts in states that real nodes keep only for moments.
#include "server/app/change_verdict.h"

#include <doctest/doctest.h>

#include <string>

namespace andyx::server::change_verdict_test {
namespace {

struct ThreeNodes {
  ClusterSurvey survey{.nodes = {}, .members = {}, .controller = 1, .is_from_controller = true};
  PlannedChange change{.options = {.rollout_id = "new"}, .nodes = 3};
  NodeId only_safe_node = 3;

  ThreeNodes() {
    for (const NodeId id : {1U, 2U, 3U}) {
      const std::string address = std::to_string(id);
      survey.members[id] = {.address = address, .is_alive = true, .status = "online"};
      survey.nodes[address] = {
          .state = SurveyedNode::State::kServing, .id = id, .options = {.rollout_id = "old"}};
    }
  }

  // Returns an empty string if the change is permitted.
  std::string refusal() const {
    const ChangeVerdict verdict = judge_change(change, survey, [this](NodeId id) {
      return id == only_safe_node ? SafeToStop{} : SafeToStop{false, "another node is unwell"};
    });
    return verdict.refusal ? std::string(verdict.refusal->code) : "";
  }
};

}  // namespace

TEST_CASE_FIXTURE(ThreeNodes, "a rollout may repair a sick node only if it begins with that one") {
  CHECK(refusal() == "not_safe_to_stop");
  survey.members[3].is_sick = true;
  CHECK(refusal().empty());
  survey.members[3].is_sick = false;
  survey.members[2].is_sick = true;
  only_safe_node = 2;
  CHECK(refusal() == "not_safe_to_stop");
}

TEST_CASE_FIXTURE(ThreeNodes, "a rollout may begin with a lagging node that has every partition") {
  survey.under_replicated = 1;
  CHECK(refusal() == "not_safe_to_stop");
  survey.members[3].has_every_partition = true;
  CHECK(refusal().empty());
}

TEST_CASE_FIXTURE(ThreeNodes, "a member of a cluster does not lose its join list") {
  change.must_stay_alone = true;
  CHECK(refusal() == "join_required");
  change.nodes = 1;
  CHECK(refusal() == "members_remain");
}

TEST_CASE_FIXTURE(ThreeNodes, "an isolated node does not make the cluster look stopped") {
  survey.controller = 0;
  change.nodes = 0;
  CHECK(refusal().empty());
  survey.nodes["1"].state = survey.nodes["2"].state = SurveyedNode::State::kRejecting;
  CHECK(refusal() == "cluster_running");
}

}  // namespace andyx::server::change_verdict_test
