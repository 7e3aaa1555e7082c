// The affected topics follow the metadata, and decide which problems a tenant sees.
#include "server/core/cluster/visible_topics.h"

#include <doctest/doctest.h>

#include <memory>
#include <utility>
#include <vector>

#include "server/core/cluster/cluster_problems.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/given_up.h"
#include "tests/server/core/metadata/cluster_history.h"

namespace andyx::server::test::visible_topics_test {
namespace {

constexpr TopicId kTriple = 1, kSingle = 2;

struct TwoTopics : Cluster {
  TwoTopics() : Cluster(3) {
    REQUIRE(create("triple", 1, 3).status);
    REQUIRE(create("single", 1, 1).status);
  }

  // Returns what remains of `one` for a tenant who has only `own`.
  Problems seen(TopicId own, Problem one, std::vector<NodeId> nodes = {}) {
    one.nodes = std::move(nodes);
    Problems all{std::move(one)};
    VisibleTopics(image(), affected.update(image()), {}, [own](const Topic& topic) {
      return topic.id == own;
    }).keep_what_affects_them(all);
    return all;
  }

  AffectedTopics affected;
};

TEST_CASE_FIXTURE(TwoTopics, "differences between images give the same topics as a full count") {
  std::vector<std::shared_ptr<const Image>> images{std::make_shared<const Image>(image())};
  const auto record = [&](const Outcome& outcome) {
    REQUIRE(outcome.status);
    images.push_back(std::make_shared<const Image>(image()));
  };
  record(create("wide", 40, 3));
  record(lose(2));
  record(create("async", 3, 2, true));
  record(lose(3));
  record(add_node(4));
  record(find(2));
  CHECK(AffectedTopics().update(*images.front()).empty());
  CHECK(AffectedTopics().update(image()).size() >= 2);
  for (const auto& from : images) {
    for (const auto& to : images) {
      affected.update(*from);
      CHECK(affected.update(*to) == AffectedTopics().update(*to));
    }
  }
}

TEST_CASE_FIXTURE(TwoTopics, "a tenant sees too few replicas only in its topics") {
  const NodeId main = at(kTriple).main;
  REQUIRE(propose({main, (main % 3) + 1}).status);
  Problem total(problems::kUnderReplicated, "of all tenants");
  total.is_error = true;
  CHECK(seen(kSingle, total).empty());
  CHECK_FALSE(seen(kTriple, total).at(0).is_error);
  CHECK(seen(kTriple, total).at(0).effects.at(0).contains("triple"));
  REQUIRE(propose({main}).status);
  CHECK(seen(kTriple, total).at(0).is_error);
}

TEST_CASE_FIXTURE(TwoTopics, "a tenant sees the problems of the nodes that hold its replicas") {
  const NodeId holder = at(kSingle).main, other = (holder % 3) + 1;
  for (const ProblemKind* kind : {&problems::kLowDisk, &problems::kNodeOffline,
                                  &problems::kStorageStopped, &problems::kKafkaListenerMissing}) {
    CHECK(seen(kSingle, {*kind, ""}, {holder}).size() == 1);
    CHECK(seen(kSingle, {*kind, ""}, {other}).empty());
  }
  CHECK(seen(kSingle, {problems::kNoController, ""}, {other}).size() == 1);
  for (const ProblemKind* kind : {&problems::kUpgradeHeld, &problems::kUpgradeIncomplete,
                                  &problems::kSingleVoter, &problems::kVoterZonesUneven})
    CHECK(seen(kSingle, {*kind, ""}, {holder}).empty());
  CHECK(seen(kSingle, discard_problem(5)).empty());
}

TEST_CASE_FIXTURE(TwoTopics, "each replica that is given up changes the time") {
  Image changed = image();
  changed.feature_level = FeatureLevel::kVersion070;
  CHECK_FALSE(NoteGivenUpCommand{99}.apply(changed, 1).status);
  TimeUs previous_us = 0;
  for (int loss = 0; loss < 2; ++loss) {
    REQUIRE(NoteGivenUpCommand{kSingle}.apply(changed, 1).status);
    const TimeUs time_us = affected.update(changed).at(kSingle).given_up_us;
    CHECK(time_us > previous_us);
    previous_us = time_us;
  }
  CHECK(given_up_us(*changed.find_topic(kTriple)) == 0);
}

}  // namespace
}  // namespace andyx::server::test::visible_topics_test
