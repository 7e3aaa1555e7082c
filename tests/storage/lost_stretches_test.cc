#include "storage/lost_stretches.h"

#include <doctest/doctest.h>

#include <random>
#include <set>

#include "tests/seed.h"

using namespace andyx;
using namespace andyx::storage;

TEST_CASE("lost stretches are those of a plain set of offsets, joined") {
  const auto seed = andyx::test::printed_seed();
  std::mt19937 random(seed);
  constexpr Offset kEnd = 40;
  for (int trial = 0; trial < 200; ++trial) {
    LostStretches lost;
    std::set<Offset> model;
    for (int step = 0; step < 30; ++step) {
      const Offset from = random() % kEnd, to = from + 1 + random() % 8;
      const bool add = random() % 2 == 0;
      bool changes = false;
      for (Offset at = from; at < to; ++at)
        changes |= add ? model.insert(at).second : model.erase(at) != 0;
      if (add)
        CHECK(lost.add({.log = 1, .from = from, .to = to}) == changes);
      else
        CHECK(lost.remove(1, from, to) == changes);

      std::set<Offset> held;
      Offset last_to = 0;
      for (const LostStretch& stretch : lost.of(1)) {
        CHECK(stretch.from < stretch.to);
        CHECK((held.empty() || stretch.from > last_to));  // else it would be one
        last_to = stretch.to;
        for (Offset at = stretch.from; at < stretch.to; ++at) held.insert(at);
      }
      CHECK(held == model);
      CHECK(lost.size() == lost.all().size());
      for (Offset at = 0; at < kEnd + 8; ++at)
        CHECK(lost.holding(1, at).has_value() == model.contains(at));
    }
  }
}

TEST_CASE("a joined stretch has the epoch and time of what stands before it") {
  LostStretches lost;
  lost.add({.log = 1, .from = 10, .to = 20, .epoch = 5, .append_time_us = 50});
  lost.add({.log = 1, .from = 5, .to = 10, .epoch = 4, .append_time_us = 40});
  lost.add({.log = 1, .from = 20, .to = 30, .epoch = 6, .append_time_us = 60});
  lost.add({.log = 2, .from = 0, .to = 1});
  const LostStretch whole{.log = 1, .from = 5, .to = 30, .epoch = 4, .append_time_us = 40};
  CHECK(lost.all() == std::vector<LostStretch>{whole, {.log = 2, .from = 0, .to = 1}});
}
