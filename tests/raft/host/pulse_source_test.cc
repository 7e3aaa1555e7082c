#include "raft/host/pulse_source.h"

#include <doctest/doctest.h>

#include <initializer_list>

namespace andyx::raft {
namespace {

// Peer 1 leads, with the pulse 7.
struct PulsingLeader {
  static constexpr std::uint64_t kIntervalMs = 500;

  // Lets these peers store their pulse, and returns the leader's after the next interval.
  Pulse beat(std::initializer_list<PeerId> present) {
    for (const PeerId peer : present) source.stored(peer, source.pulse_for(1, commit));
    now_ms += kIntervalMs;
    REQUIRE(source.is_due(now_ms));
    source.raise(conf, commit, now_ms);
    return source.pulse_for(1, commit);
  }

  ConfState conf{.voters = {1, 2, 3}};
  Index commit = 20;
  std::uint64_t now_ms = 0;
  PulseSource source{1, {.number = 7}, 20, kIntervalMs, 0};
};

TEST_CASE_FIXTURE(PulsingLeader, "the pulse is bare with a minimal majority, and stops below it") {
  CHECK(beat({1, 2, 3}) == Pulse{.number = 8});
  CHECK_FALSE(source.is_due(now_ms));
  CHECK(beat({1, 2}) == Pulse{.number = 9, .is_bare = true});
  CHECK(source.pulse_for(2, commit).is_bare);
  CHECK(source.pulse_for(3, commit) == Pulse{.number = 9});  // The others do not need it.
  CHECK(beat({1}).number == 9);
  CHECK(beat({1, 2, 3}) == Pulse{.number = 10});
}

TEST_CASE_FIXTURE(PulsingLeader, "learners and two voters raise no pulse") {
  CHECK(beat({1, 4}).number == 7);
  conf.voters = {1, 2};
  CHECK(beat({1, 2}).number == 7);
}

TEST_CASE_FIXTURE(PulsingLeader, "a peer gets the pulse only with the committed entries") {
  CHECK(source.pulse_for(1, 19).number == 0);
  commit = 30;
  beat({1, 2, 3});
  CHECK(source.pulse_for(2, 29).number == 0);
  CHECK(source.pulse_for(2, 30).number == 8);
}

TEST_CASE_FIXTURE(PulsingLeader, "a leader that has missed pulses continues with the newest") {
  source.stored(2, {.number = 100, .is_bare = true, .is_latest = true});
  CHECK(source.pulse_for(1, commit) == Pulse{.number = 100});
  CHECK(beat({1, 2}) == Pulse{.number = 101, .is_bare = true});
}

}  // namespace
}  // namespace andyx::raft
