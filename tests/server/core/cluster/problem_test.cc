#include "server/core/cluster/problem.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/apply.h"
#include "server/core/metadata/problem_mutes.h"

namespace andyx::server::test {
namespace {

Problem problem_in(const ProblemKind& kind, const std::string& tenant, int topic = 0) {
  Problem one(kind, "summary");
  one.tenant = tenant;
  one.topic = tenant + "/p/c/" + std::to_string(topic);
  return one;
}

struct MutedCluster {
  Image image;

  MutedCluster() { image.feature_level = kOldestServedLevel; }
  Status mute(const ProblemMute& one, TimeUs time_us = 0) {
    return MuteProblemsCommand{{one}}.apply(image, time_us).status;
  }
  bool alerts(const Problem& one, TimeUs time_us = 0) const {
    Problems all{one};
    apply_mutes(all, image, time_us);
    return !all.empty() && all.front().muted_until_us == 0;
  }
};

TEST_CASE("retries and their steps neither postpone nor clear a stall") {
  constexpr WorkLimits kTestLimits{.failing_ms = 10, .waiting_ms = 100};
  WorkProgress work;
  CHECK(work.stalled_ms(1'000, kTestLimits) == 0);
  work.begin(1'000);
  work.advance(1'050);
  CHECK(work.stalled_ms(1'150, kTestLimits) == 0);
  CHECK(work.stalled_ms(1'151, kTestLimits) == 101);
  work.end(fail(ErrorCode::kIo, "failed"));
  work.begin(1'055);
  CHECK(work.stalled_ms(1'061, kTestLimits) == 0);
  work.end(fail(ErrorCode::kIo, "failed again"));
  work.begin(1'056);
  work.advance(1'060);
  CHECK(work.stalled_ms(1'061, kTestLimits) == 11);
  work.end({});
  CHECK(work.stalled_ms(9'000, kTestLimits) == 0);
}

TEST_CASE("the stalled partitions of a topic are one problem that began with the first") {
  Problems all;
  for (std::uint32_t index = 10'000; index-- > 0;) {
    Problem& one = all.emplace_back(problem_in(problems::kCompactionStalled, "shop"));
    one.nodes = {1 + (index % 3)};
    one.partitions = {index};
    one.since_us = 5 + index;
  }
  merge_problems(all);
  REQUIRE(all.size() == 1);
  CHECK(all[0].nodes == std::vector<NodeId>{1, 2, 3});
  CHECK(all[0].partitions.size() == 100);
  CHECK(all[0].since_us == 5);
}

TEST_CASE("many problems of one kind hide neither another kind nor another tenant") {
  Problems all;
  for (int topic = 0; topic < 1'000; ++topic)
    all.push_back(problem_in(problems::kDeadLetters, "noisy", topic));
  all.push_back(problem_in(problems::kMessagesLost, "noisy"));
  all.push_back(problem_in(problems::kDeadLetters, "quiet"));
  CHECK(limit_problems(all, 10) == 992);
  CHECK(all.front().code == "messages_lost");
  CHECK(std::ranges::count(all, "quiet", &Problem::tenant) == 1);
}

TEST_CASE("an error is listed however many tenants have warnings") {
  Problems all;
  for (int tenant = 0; tenant < 1'000; ++tenant)
    all.push_back(problem_in(problems::kDeadLetters, std::to_string(tenant)));
  all.push_back(problem_in(problems::kMessagesLost, "999"));
  limit_problems(all, 10);
  CHECK(all.front().code == "messages_lost");
}

TEST_CASE_FIXTURE(MutedCluster, "a mute ends at its time, or if its warning becomes an error") {
  Problem one = problem_in(problems::kDeadLetters, "shop");
  REQUIRE(mute({one.id(), 100}));
  CHECK_FALSE(alerts(one, 99));
  CHECK(alerts(one, 100));
  CHECK(alerts(problem_in(problems::kDeadLetters, "bank")));
  one.is_error = true;
  CHECK(alerts(one));
  REQUIRE(mute({one.code, 200, true}, 100));
  CHECK_FALSE(alerts(one, 100));
  CHECK(list_mutes(image).size() == 1);
}

TEST_CASE_FIXTURE(MutedCluster, "an accepted loss does not hide a later one") {
  Problem loss = problem_in(problems::kMessagesLost, "shop");
  loss.messages = 7;
  REQUIRE(mute({.problem = loss.id(), .accepted_messages = 7}));
  CHECK_FALSE(alerts(loss));
  ++loss.messages;
  CHECK(alerts(loss));
}

TEST_CASE_FIXTURE(MutedCluster, "mutes are bounded") {
  MuteProblemsCommand many;
  for (int index = 0; index < 5'000; ++index) many.mutes.push_back({std::to_string(index), 100});
  REQUIRE(many.apply(image, 0).status);
  CHECK(mute({"another", 200}).error().code == ErrorCode::kLimitReached);
  CHECK(mute({"another", 200}, 100));
}

}  // namespace
}  // namespace andyx::server::test
