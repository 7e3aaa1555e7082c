// What a queue is made of: inherited settings, back-off, adaptive prefetch and immediate dead
// letters; and changing a subscription's type.
#include "tests/server/core/subscription/subscription_core_fixture.h"

namespace andyx::server {
namespace {

constexpr TimeUs kSecond = 1'000'000;
const DeliveryPolicy kPolicy{.queue = true,
                             .ack_timeout_ms = 60'000,
                             .backoff_ms = 1'000,
                             .max_backoff_ms = 3'000,
                             .max_deliveries = 4};

StreamOptions worker(bool adaptive = false) {
  return {.attach_epoch = 1,
          .credit_bytes = 100'000'000,
          .credit_messages = 100'000,
          .inherit = true,
          .adaptive = adaptive};
}

struct QueueFixture : CoreFixture {
  explicit QueueFixture(Offset committed) : CoreFixture(Mode::nonresilient, committed) {
    now.steady_us = kSecond;
    core.set_policy(kPolicy);
  }
  std::uint64_t deliver_count() {
    std::uint64_t count = 0;
    for (const auto& range : deliver_all()) count += range.last - range.first + 1;
    return count;
  }
  void take(std::uint64_t messages, StreamId stream = kAlice) {
    REQUIRE(core.credit(stream, 0, messages, now).has_value());
  }
  void restart() {
    const CursorChange state = core.state();
    core = SubscriptionCore(5, Type::shared, Mode::nonresilient, false);
    core.apply(decode_cursor_record(encode_cursor_record({&state, 1})).value().changes.at(0));
    core.open(0, 10, now);
  }
};

TEST_CASE("the back-off doubles up to its maximum, and the delivery limit ends it") {
  QueueFixture f(1);
  f.attach(kAlice, worker());
  REQUIRE(f.deliver_count() == 1);
  for (const TimeUs delay : {kSecond, 2 * kSecond, 3 * kSecond}) {
    REQUIRE(f.answer(Kind::unacknowledge, {{0, 0}}) == ErrorCode::kOk);
    f.pass_time(delay - 1);
    CHECK(f.deliver_count() == 0);
    f.pass_time(1);
    REQUIRE(f.deliver_count() == 1);
  }
  REQUIRE(f.answer(Kind::unacknowledge, {{0, 0}}) == ErrorCode::kOk);
  CHECK(f.core.stats().dead_waiting == 1);
  CHECK(backoff_due_us({.backoff_ms = 1'000}, 4'000'000'000, 0) == 60 * kSecond);
  CHECK(backoff_due_us({.backoff_ms = 90'000}, 2, 0) == 90 * kSecond);
}

TEST_CASE("a consumer's own values win, and a released client inherits nothing") {
  QueueFixture f(1);
  SUBCASE("own values") {
    StreamOptions own = worker();
    own.ack_timeout_us = 5;
    own.max_deliveries = 2;
    CHECK(f.core.attach(kAlice, own, f.now)->ack_timeout_us == 5);
    f.deliver_all();
    REQUIRE(f.answer(Kind::unacknowledge, {{0, 0}}, kAlice, 10) == ErrorCode::kOk);
    f.pass_time(10);
    CHECK(f.deliver_count() == 1);
    f.pass_time(5);
    CHECK(f.core.stats().dead_waiting == 1);
  }
  SUBCASE("released client") {
    f.attach();
    for (int i = 0; i < 10; ++i) {
      REQUIRE(f.deliver_count() == 1);
      f.pass_time(100 * kSecond);
      REQUIRE(f.core.stats().in_flight == 1);
      REQUIRE(f.answer(Kind::unacknowledge, {{0, 0}}) == ErrorCode::kOk);
    }
  }
}

TEST_CASE("after a change of the ack timeout, a stream ends when it holds nothing") {
  QueueFixture f(10);
  f.attach(kAlice, worker(true));
  REQUIRE(f.deliver_count() == 1);
  f.take(1);
  f.core.set_policy({.ack_timeout_ms = 5});
  CHECK(f.deliver_count() == 0);
  CHECK(f.core.end_outdated().empty());
  REQUIRE(f.answer(Kind::acknowledge, {{0, 0}}) == ErrorCode::kOk);
  CHECK(f.core.end_outdated() == std::vector{kAlice});
  CHECK(f.core.attach(kBob, worker(), f.now)->ack_timeout_us == 5'000);
}

TEST_CASE("the prefetch of an adaptive stream follows the worker's speed") {
  QueueFixture f(100'000);
  f.attach(kAlice, worker(true));
  for (int job = 0; job < 5; ++job) {
    REQUIRE(f.deliver_count() == 1);
    f.pass_time(job == 0 ? 1'000 : 100'000);  // The worker is idle when the first job arrives.
    f.take(1);
  }
  std::uint64_t prefetched = 0;
  for (int round = 0; round < 20; ++round) {
    prefetched = f.deliver_count();
    f.pass_time(1'000);
    f.take(prefetched);
  }
  CHECK(prefetched == 4'000);
  f.pass_time(kSecond);
  CHECK(f.deliver_count() == 1);
}

TEST_CASE("jobs that a worker gives back do not count as its speed") {
  QueueFixture f(100'000);
  f.attach(kAlice, worker(true));
  for (int round = 0; round < 20; ++round) f.take(f.deliver_count());
  const Ranges prefetched = ranges_of(f.deliver_all());
  f.pass_time(200'000);
  f.take(600);
  REQUIRE(f.answer(Kind::give_back, prefetched) == ErrorCode::kOk);
  REQUIRE_FALSE(f.core.next_want());  // The stream has just lost its room.
  f.take(400);
  CHECK(f.deliver_count() == 1);
}

TEST_CASE("a new job goes to an idle worker rather than into the buffer of a busy one") {
  QueueFixture f(1);
  f.attach(kAlice, worker(true));
  f.attach(kBob, worker(true));
  const StreamId busy = f.deliver_all().at(0).stream;
  f.take(1, busy);
  for (Offset job = 1; job < 5; ++job) {
    f.core.committed(job + 1);
    const StreamId chosen = f.deliver_all().at(0).stream;
    REQUIRE(chosen != busy);
    f.take(1, chosen);
    REQUIRE(f.answer(Kind::acknowledge, {{job, job}}, chosen) == ErrorCode::kOk);
  }
}

TEST_CASE("a rejected message becomes a dead letter with its reason, also after a restart") {
  QueueFixture f(10);
  f.attach(kAlice, worker());
  f.deliver_all();
  const auto reject = [&](Offset offset, std::string_view reason) {
    REQUIRE(f.core.answer(kAlice, Kind::dead_letter, Ranges{{offset, offset}}, 0, f.now, reason)
                .has_value());
  };
  reject(2, "no such customer");
  f.restart();
  f.attach(kAlice, worker());
  reject(2, "no such customer");  // repeated, because it was not confirmed
  reject(7, "");                  // the first attempt was lost
  CHECK(ranges_of(f.deliver_all()) == Ranges{{0, 1}, {3, 6}, {8, 9}});
  REQUIRE(f.core.begin_dead_round());
  f.restart();
  const auto letters = f.core.dead_round()->letters;
  REQUIRE(letters.size() == 2);
  CHECK(letters[0].reason == "no such customer");
  CHECK(letters[0].deliveries == 1);
  CHECK(letters[1].reason == "rejected");
}

TEST_CASE("a record stays small however many different reasons it has") {
  CursorChange change{.subscription = 5};
  for (Offset at = 0; at < 2'000; ++at)
    change.redeliveries.push_back({at, at, 1, 1, 0, std::to_string(at) + std::string(500, 'x')});
  const auto bytes = encode_cursor_record({&change, 1});
  CHECK(bytes.size() <= change_bytes(change));
  CHECK(bytes.size() < 256 * limits::kKiB);
  const auto decoded = decode_cursor_record(bytes).value().changes.at(0).redeliveries;
  CHECK(decoded.front() == change.redeliveries.front());
  CHECK(decoded.back().dead_reason == "rejected");
}

TEST_CASE("a change of the type keeps acknowledgements, failures and order") {
  QueueFixture f(10);
  f.attach();
  f.deliver_all();
  REQUIRE(f.answer(Kind::acknowledge, {{0, 1}, {4, 4}}) == ErrorCode::kOk);
  REQUIRE(f.answer(Kind::unacknowledge, {{6, 6}}) == ErrorCode::kOk);
  f.core.detach(kAlice, f.now);
  f.core.change_type(Type::unique, Mode::resilient, false, f.now);
  StreamOptions pipelined = options(2, 1'000'000, 1'000);
  pipelined.pipelined = true;
  f.attach(kAlice, pipelined);
  CHECK(ranges_of(f.deliver_all()) == Ranges{{2, 3}, {5, 5}});
  REQUIRE(f.answer(Kind::acknowledge, {{2, 5}}) == ErrorCode::kOk);
  const Delivered failed = f.deliver_all();
  REQUIRE(ranges_of(failed) == Ranges{{6, 6}});
  CHECK(failed[0].delivered_before == 1);
}

}  // namespace
}  // namespace andyx::server
