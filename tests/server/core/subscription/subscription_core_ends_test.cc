// What comes again when consumers end, or give back what their application never got.
#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>

#include "tests/server/core/subscription/subscription_core_fixture.h"

namespace andyx::server {
namespace {

StreamOptions dead_after(std::uint32_t deliveries, std::uint64_t epoch) {
  StreamOptions with = options(epoch, 1'000'000, 1'000);
  with.max_deliveries = deliveries;
  return with;
}

// Consumers that answer in order and end at `poison`, until it is dead. Returns how many ended.
int end_over(CoreFixture& f, Offset poison, std::uint32_t max_deliveries) {
  for (int ended = 0; ended < 100; ++ended) {
    f.attach(kAlice, dead_after(max_deliveries, 1 + static_cast<std::uint64_t>(ended)));
    Delivered delivered;
    do {
      delivered = f.deliver_all();
      for (const auto& range : delivered) {
        for (Offset offset = range.first; offset <= range.last; ++offset) {
          CHECK(range.delivered_before == (offset == poison ? std::max(ended - 2, 0) : 0));
          if (offset == poison) goto end;
          REQUIRE(f.answer(Kind::acknowledge, {{offset, offset}}) == ErrorCode::kOk);
        }
      }
    } while (!delivered.empty());
    return ended;
  end:
    f.core.detach(kAlice, f.now);
  }
  return -1;
}

// What a consumer gets that acknowledges all.
std::vector<Offset> consume_all(CoreFixture& f) {
  std::vector<Offset> got;
  for (Ranges some = ranges_of(f.deliver_all()); !some.empty(); some = ranges_of(f.deliver_all())) {
    for (const OffsetRange& range : some)
      for (Offset offset = range.first; offset <= range.last; ++offset) got.push_back(offset);
    REQUIRE(f.answer(Kind::acknowledge, some) == ErrorCode::kOk);
  }
  return got;
}

std::vector<Offset> offsets_below(Offset end) {
  std::vector<Offset> offsets(end);
  std::iota(offsets.begin(), offsets.end(), 0);
  return offsets;
}

TEST_CASE("a partition's only consumer gets suspects in their place, not before earlier ones") {
  for (const Type type : {Type::unique, Type::failover}) {
    CoreFixture f(Mode::nonresilient, 20, 0, type);
    f.attach(kAlice, 1, 10);
    f.deliver_all();
    f.attach(kAlice, 2, 6);
    f.deliver_all();
    CHECK(f.answer(Kind::give_back, {{1, 2}}) == ErrorCode::kOk);
    f.attach(kAlice, 3);  // two have ended with 0, 3, 4 and 5
    CHECK(consume_all(f) == offsets_below(20));
  }
}

TEST_CASE("suspects that are acquitted come before anything new") {
  CoreFixture f(Mode::nonresilient, 10'100, 0, Type::unique);
  for (const std::uint64_t epoch : {1, 2}) {
    f.attach(kAlice, epoch, 10'050, 100'000'000);
    f.deliver_all();
  }
  f.attach(kAlice, 3, 20'000, 100'000'000);
  CHECK(consume_all(f) == offsets_below(10'100));
}

TEST_CASE("a stream that is opened again, before the loss of the old one is noticed, ends that") {
  for (const Type type : {Type::unique, Type::failover}) {
    CoreFixture f(Mode::nonresilient, 20, 0, type);
    f.attach(kBob, 1, 5);
    f.deliver_all();
    CHECK(f.core.attach(kAlice, options(1, 1'000'000, 1'000), f.now)->ended == std::vector{kBob});
    CHECK(consume_all(f) == offsets_below(20));
  }
}

TEST_CASE("a message that ends its consumers becomes a dead letter, and its neighbours don't") {
  for (const Type type : {Type::unique, Type::failover, Type::shared}) {
    CoreFixture f(Mode::nonresilient, 100, 0, type);
    CHECK(end_over(f, 37, 3) == 5);  // the first two are not counted
    REQUIRE(f.core.begin_dead_round());
    const auto round = f.core.dead_round();
    REQUIRE(round.has_value());
    REQUIRE(round->letters.size() == 1);
    CHECK(round->letters[0].offset == 37);
    CHECK(round->letters[0].deliveries == 3);
    CHECK(f.core.stats().lag == 1);
  }
}

TEST_CASE("a suspect goes alone to one consumer, while the others go on") {
  CoreFixture f(Mode::nonresilient, 50);
  f.attach(kBob);
  f.attach(kAlice);
  f.core.detach(kBob, f.now);
  CHECK(f.deliver_all().size() == 5);
  f.core.detach(kAlice, f.now);
  f.attach(kAlice);
  f.deliver_all();
  f.core.detach(kAlice, f.now);  // for the second time with all of them

  f.attach(kAlice);
  f.attach(kBob);
  f.core.committed(100);
  const auto delivered = f.deliver_all();
  const auto suspect =
      std::ranges::find(delivered, Offset{0}, &SubscriptionCore::DeliveredRange::first);
  REQUIRE(suspect != delivered.end());
  CHECK(suspect->last == 0);
  CHECK(suspect->first_delivered_us == 1'000);
  const StreamId tester = suspect->stream;
  CHECK(ranges_of(delivered, tester) == Ranges{{0, 0}});
  Ranges rest = ranges_of(delivered, tester == kAlice ? kBob : kAlice);
  CHECK(rest.front().first == 50);
  CHECK(rest.back().last == 99);
  CHECK(f.answer(Kind::acknowledge, {{0, 0}}, tester) == ErrorCode::kOk);
  CHECK(f.deliver_ranges() == Ranges{{1, 1}});
}

TEST_CASE("a message that is a suspect no more does not keep its consumer to itself") {
  CoreFixture f(Mode::nonresilient, 2);
  for (const std::uint64_t epoch : {1, 2}) {
    f.attach(kAlice, epoch);
    f.deliver_all();
  }
  f.attach(kAlice, 3);
  f.attach(kBob, 3, 0);
  CHECK(ranges_of(f.deliver_all()) == Ranges{{0, 0}});
  CHECK(f.answer(Kind::unacknowledge, {{0, 0}}) == ErrorCode::kOk);
  CHECK(f.answer(Kind::acknowledge, {{1, 1}}) == ErrorCode::kOk);
  CHECK(ranges_of(f.deliver_all()) == Ranges{{0, 0}});

  // Others end over 2, which waits for Alice to answer, and is answered meanwhile.
  f.core.committed(3);
  f.core.pause(kAlice, true);
  for (int end = 0; end < 2; ++end) {
    f.attach(kBob, 3);
    CHECK(ranges_of(f.deliver_all()) == Ranges{{2, 2}});
    f.core.detach(kBob, f.now);
  }
  f.core.pause(kAlice, false);
  CHECK(f.deliver_all().empty());
  CHECK(f.answer(Kind::acknowledge, {{2, 2}}) == ErrorCode::kOk);
  f.core.committed(10);
  CHECK(ranges_of(f.deliver_all()) == Ranges{{3, 9}});
}

TEST_CASE("what the application never got comes again uncounted, before anything new") {
  CoreFixture f(Mode::nonresilient, 30, 0, Type::unique);
  f.attach(kAlice, dead_after(1, 1));
  f.deliver_all();
  CHECK(f.answer(Kind::acknowledge, {{0, 4}}) == ErrorCode::kOk);
  CHECK(f.answer(Kind::give_back, {{0, 29}}) == ErrorCode::kOk);
  f.core.detach(kAlice, f.now);
  f.core.committed(60);
  f.attach(kBob, dead_after(1, 2));
  const auto again = f.deliver();
  REQUIRE(again.size() == 1);
  CHECK(again[0].first == 5);
  CHECK(again[0].delivered_before == 0);
  CHECK(again[0].first_delivered_us == 0);
  CHECK(f.core.stats().dead_waiting == 0);
}

}  // namespace
}  // namespace andyx::server
