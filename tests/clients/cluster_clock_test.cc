#include "clients/cpp/src/cluster_clock.h"

#include <doctest/doctest.h>

namespace andyx::client {
namespace {

constexpr TimeUs clock_seconds(TimeUs count) { return count * 1'000'000; }

ClusterClock::Reading reading_at(TimeUs wall_s, TimeUs steady_s) {
  return {clock_seconds(wall_s), clock_seconds(steady_s)};
}

TEST_CASE("a client uses its own clock until a node has a confirmed time") {
  ClusterClock clock;
  clock.learn(0, reading_at(700, 5), reading_at(700, 5));
  CHECK(clock.now_us(reading_at(701, 6)) == clock_seconds(701));
}

TEST_CASE("a slow response does not make a right clock look wrong") {
  ClusterClock clock;
  clock.learn(clock_seconds(1'000), reading_at(1'000, 5), reading_at(1'030, 35));
  CHECK(clock.now_us(reading_at(1'031, 36)) == clock_seconds(1'031));
}

TEST_CASE("a client whose clock is wrong follows the cluster, also if that clock is set") {
  for (const TimeUs wall_s : {700, 1'300}) {
    ClusterClock clock;
    clock.learn(clock_seconds(1'000), reading_at(wall_s, 5), reading_at(wall_s, 5));
    CHECK(clock.now_us(reading_at(wall_s + 10, 15)) == clock_seconds(1'010));
    CHECK(clock.now_us(reading_at(1'010, 15)) == clock_seconds(1'010));
    CHECK(clock.now_us(reading_at(1, 15)) == clock_seconds(1'010));
  }
}

TEST_CASE("a suspended machine does not make a delay end early") {
  ClusterClock clock;
  clock.learn(clock_seconds(1'000), reading_at(700, 5), reading_at(700, 5));
  CHECK(clock.now_us(reading_at(4'300, 6)) == clock_seconds(4'600));
}

}  // namespace
}  // namespace andyx::client
