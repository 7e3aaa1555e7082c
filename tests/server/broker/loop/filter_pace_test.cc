#include "server/broker/loop/filter_pace.h"

#include <doctest/doctest.h>

namespace andyx::server::filter_pace_test {
namespace {

using namespace std::chrono_literals;
using Duration = FilterPace::Duration;

Duration fake_time{};

struct Scenario {
  bool is_loaded = true;
  Duration gap{};  // between the end of an evaluation and the next batch
  Duration lag{};
};

// Returns the part of 20 seconds in which a tenant evaluates, with steps of 1 ms. As on a loop, a
// pause ends only at a tick.
double share_of(Scenario scenario) {
  constexpr Duration kTotal = 20s, kWork = 1ms, kTick = 20ms;
  fake_time = {};
  storage::BackgroundBudget budget([] { return fake_time; });
  FilterPace pace;
  const auto pass = [&](Duration time) {
    fake_time += time;
    if (scenario.is_loaded) budget.count_foreground(time);
  };
  Duration worked{};
  bool has_paused_other = false;
  while (fake_time < kTotal) {
    while (pace.is_paused(budget, "busy")) {
      has_paused_other |= pace.is_paused(budget, "other");
      pass(kTick - fake_time % kTick);
    }
    pass(kWork);
    worked += kWork;
    pace.charge(budget, "busy", kWork, scenario.lag);
    pace.charge(budget, "other", 1us, {});
    pass(scenario.gap);
  }
  CHECK(!has_paused_other);
  return 1.0 * worked / fake_time;
}

TEST_CASE("filter pace: a busy filter gets a sixth of the time while clients wait for storage") {
  const double share = share_of({});
  CHECK(share > 0.15);
  CHECK(share < 0.18);
}

TEST_CASE("filter pace: nothing pauses on an idle node") {
  CHECK(share_of({.is_loaded = false}) == doctest::Approx(1));
}

TEST_CASE("filter pace: a filter that needs less than its share never pauses") {
  CHECK(share_of({.gap = 19ms}) == doctest::Approx(0.05));
}

TEST_CASE("filter pace: the share grows with the lag, so that the subscription catches up") {
  CHECK(share_of({.lag = FilterPace::kMaxLag / 3}) > 0.3);
  CHECK(share_of({.lag = FilterPace::kMaxLag}) == doctest::Approx(1));
}

}  // namespace
}  // namespace andyx::server::filter_pace_test
