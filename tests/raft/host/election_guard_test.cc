#include "raft/host/election_guard.h"

#include <doctest/doctest.h>

namespace andyx::raft {
namespace {

// Peer 1 has restarted with an outdated log. Peer 2 lags behind peer 3.
struct StartedVoter {
  using LogPosition = ElectionGuard::LogPosition;
  static constexpr LogPosition kOutdated{2, 10}, kLagging{2, 12}, kComplete{3, 11};
  static constexpr std::uint64_t kSilenceMs = 3'000, kDayMs = 86'400'000;

  bool admits(MessageType type, PeerId from, LogPosition log, Pulse pulse) {
    return guard.admits(
        {.type = type, .from = from, .log_term = log.first, .index = log.second, .pulse = pulse},
        kOutdated, conf, now_ms);
  }
  void hear(PeerId from, LogPosition log, Pulse pulse) {
    CHECK(admits(MessageType::kPreVote, from, log, pulse));
  }
  bool votes_for(PeerId from, LogPosition log, Pulse pulse) {
    return admits(MessageType::kVote, from, log, pulse);
  }
  std::vector<PeerId> awaited() const { return guard.awaited(kOutdated, conf, now_ms); }
  void restart(Pulse own) { guard = ElectionGuard(1, own, kSilenceMs, now_ms); }

  ConfState conf{.voters = {1, 2, 3}};
  std::uint64_t now_ms = 0;
  ElectionGuard guard{1, {.number = 10}, kSilenceMs, 0};
};

TEST_CASE_FIXTURE(StartedVoter, "a starting voter votes only for the most recent of all logs") {
  CHECK(awaited().empty());  // It is alone, which no command could change.
  CHECK_FALSE(votes_for(2, kLagging, {20}));
  CHECK(awaited() == std::vector<PeerId>{3});
  hear(3, kComplete, {30});
  CHECK(awaited().empty());
  CHECK_FALSE(votes_for(2, kLagging, {20}));
  CHECK(votes_for(3, kComplete, {30}));
}

TEST_CASE_FIXTURE(StartedVoter, "a starting voter campaigns only if no other log is ahead") {
  CHECK_FALSE(admits(MessageType::kPreVoteReply, 2, {}, {5}));
  SUBCASE("all grant the pre-vote") { CHECK(admits(MessageType::kPreVoteReply, 3, {}, {5})); }
  SUBCASE("one is ahead") {
    hear(3, kComplete, {10});
    CHECK_FALSE(admits(MessageType::kPreVoteReply, 2, {}, {10}));
  }
}

TEST_CASE_FIXTURE(StartedVoter, "time ends the wait for a voter only if no voter has a pulse") {
  now_ms = kDayMs;
  CHECK_FALSE(votes_for(2, kLagging, {20}));
  restart({});
  CHECK_FALSE(votes_for(2, kLagging, {}));
  now_ms += ElectionGuard::kWaitWithoutPulseMs;
  CHECK(votes_for(2, kLagging, {}));
  CHECK_FALSE(votes_for(2, kLagging, {20}));
}

TEST_CASE_FIXTURE(StartedVoter, "a majority continues if its voters have failed together") {
  for (const std::uint64_t number : {9U, 10U, 11U}) CHECK(votes_for(2, kLagging, {number}));
  for (const std::uint64_t number : {8U, 12U}) CHECK_FALSE(votes_for(2, kLagging, {number}));
}

TEST_CASE_FIXTURE(StartedVoter, "a bare pulse counts only if it is the newest, without a crash") {
  CHECK(votes_for(2, kLagging, {.number = 20, .is_bare = true, .is_latest = true}));
  CHECK_FALSE(votes_for(2, kLagging, {.number = 20, .is_bare = true}));
  CHECK_FALSE(votes_for(2, kLagging, {.number = 20, .is_latest = true}));
  restart({.number = 10, .is_bare = true, .is_latest = true});
  CHECK(votes_for(2, kLagging, {5}));
  CHECK_FALSE(votes_for(2, kLagging, {20}));
}

TEST_CASE_FIXTURE(StartedVoter, "four of five voters are enough, and three must keep up") {
  conf.voters = {1, 2, 3, 4, 5};
  hear(2, kLagging, {10});
  CHECK_FALSE(votes_for(3, kComplete, {5}));
  CHECK(awaited() == std::vector<PeerId>{4, 5});
  CHECK(votes_for(3, kComplete, {10}));
  hear(4, kLagging, {1});
  CHECK(votes_for(3, kComplete, {5}));
}

TEST_CASE_FIXTURE(StartedVoter, "a voter that does not know of its promotion counts itself") {
  conf = {.voters = {2, 3}, .learners = {1}};
  CHECK(votes_for(2, kLagging, {11}));
  CHECK_FALSE(votes_for(2, kLagging, {20}));
  CHECK(awaited() == std::vector<PeerId>{3});
}

TEST_CASE_FIXTURE(StartedVoter, "a voter that was given up is respected if it appears") {
  guard.give_up(3);
  CHECK(votes_for(2, kLagging, {20}));
  CHECK(awaited().empty());
  hear(3, kComplete, {30});
  CHECK_FALSE(votes_for(2, kLagging, {20}));
}

TEST_CASE_FIXTURE(StartedVoter, "a voter that was ahead and fails again counts as missing") {
  bool has_continued = false;
  SUBCASE("it has failed with the others") {}
  SUBCASE("it has continued without them") { has_continued = true; }
  hear(3, kComplete, {has_continued ? 30U : 11U});
  CHECK_FALSE(votes_for(2, kLagging, {10}));
  now_ms += kSilenceMs;
  CHECK(votes_for(2, kLagging, {10}) == !has_continued);
  CHECK(awaited().size() == (has_continued ? 1 : 0));
}

TEST_CASE_FIXTURE(StartedVoter, "a starting voter has caught up with an entry of the leader") {
  const Message heartbeat{.type = MessageType::kHeartbeat, .from = 3, .term = 3};
  CHECK_FALSE(ElectionGuard::has_caught_up(heartbeat, kOutdated));
  CHECK(ElectionGuard::has_caught_up(heartbeat, kComplete));
}

}  // namespace
}  // namespace andyx::raft
