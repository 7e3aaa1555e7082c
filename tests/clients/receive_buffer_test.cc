#include "clients/cpp/src/receive_buffer.h"

#include <doctest/doctest.h>

namespace andyx::client {
namespace {

using Ranges = ReceiveBuffer::Ranges;

// A buffer of one partition, on one thread.
struct Receiving final : ReceiveBuffer::Owner {
  Receiving() { buffer.grow(1); }
  void work_due() override {}
  bool may_wait() const override { return false; }

  void receive(OffsetRange range) {
    buffer.add({.ranges = {range}, .redeliveries = {}, .credit_messages = range.count()});
  }
  ReceiveBuffer::Received take() { return buffer.take(0).value(); }

  const ConsumerOptions options{.topic = "t", .subscription = "s", .ack_timeout_ms = 100};
  ReceiveBuffer buffer{options, *this};
};

}  // namespace

TEST_CASE("a message that comes once more before its answer is not handed out again after it") {
  Receiving consumer;
  consumer.receive({0, 3});
  CHECK(consumer.take().ranges == Ranges{{0, 3}});
  consumer.receive({0, 3});
  consumer.buffer.answer(AnswerKind::kAcknowledge, 0, {0, 2}, 0);
  CHECK(consumer.take().ranges == Ranges{{3, 3}});
  consumer.receive({1, 2});  // answered, and not sent: the server may not know
  CHECK(consumer.take().ranges == Ranges{{1, 2}});
  CHECK(consumer.buffer.take_credit(0).messages == 10);
}

TEST_CASE(
    "an application that stands still loses what it has not looked at, and its late answers") {
  Receiving consumer;
  consumer.receive({0, 9});
  const auto taken = consumer.take();
  REQUIRE(taken.progress->reach(1));  // two messages
  CHECK(consumer.buffer.to_extend(1'000) == ReceiveBuffer::RangesByPartition{{{0, 9}}});
  CHECK(consumer.buffer.to_extend(1'099) == ReceiveBuffer::RangesByPartition{{{2, 9}}});
  CHECK(consumer.buffer.to_extend(1'100).at(0).empty());
  CHECK_FALSE(taken.progress->reach(2));
  const auto given_back = consumer.buffer.take_answers(0);
  REQUIRE(given_back.has_value());
  CHECK(given_back->kind == AnswerKind::kGiveBack);
  CHECK(given_back->ranges == Ranges{{2, 9}});
  consumer.buffer.answer(AnswerKind::kAcknowledge, 0, {0, 9}, 0);
  CHECK(consumer.buffer.take_answers(0)->ranges == Ranges{{0, 1}});
  CHECK(consumer.buffer.stats().answers_refused == 8);
}

TEST_CASE(
    "a partition's only consumer that pauses keeps what waits: later messages would pass it") {
  Receiving consumer;
  consumer.receive({0, 9});
  consumer.buffer.leave_to_others();
  for (const std::uint64_t now_ms : {1'000, 2'000})
    CHECK(consumer.buffer.to_extend(now_ms).at(0) == Ranges{{0, 9}});
  CHECK_FALSE(consumer.buffer.take_answers(0).has_value());
  CHECK(consumer.take().ranges == Ranges{{0, 9}});
}

TEST_CASE("the batch that is being read ends when its partition goes to another consumer") {
  Receiving consumer;
  consumer.receive({0, 9});
  const auto taken = consumer.take();
  REQUIRE(taken.progress->reach(1));
  consumer.buffer.give_back_received(0);
  REQUIRE_FALSE(taken.progress->reach(2));
  CHECK(consumer.buffer.take_answers(0)->ranges == Ranges{{2, 9}});
}

TEST_CASE("acknowledgements of large deliveries gather, unless something waits for them") {
  Receiving owner;
  ConsumerOptions options{.topic = "t",
                          .subscription = "s",
                          .mode = SubscriptionMode::kNonresilient,
                          .answer_timeout_ms = 1};
  std::size_t bytes = 600'000;
  auto kind = AnswerKind::kAcknowledge;
  std::string_view ended_by;
  SUBCASE("until the time is over") { ended_by = "time"; }
  SUBCASE("until a flush") { ended_by = "flush"; }
  SUBCASE("small") { bytes = 1'000; }
  SUBCASE("unacknowledged") { kind = AnswerKind::kUnacknowledge; }
  SUBCASE("resilient") { options.mode = SubscriptionMode::kResilient; }
  SUBCASE("keys in order") { options.key_ordered = true; }
  SUBCASE("failover") { options.type = SubscriptionType::kFailover; }
  SUBCASE("ack timeout") { options.ack_timeout_ms = 100; }
  ReceiveBuffer buffer(options, owner);
  buffer.grow(1);
  for (const Offset offset : {0, 1}) {
    buffer.add({.batches = SharedBytes::allocate(bytes), .ranges = {{offset, offset}}});
    REQUIRE(buffer.take(0));
    buffer.answer(kind, 0, {offset, offset}, 0);
    if (!ended_by.empty()) {
      const auto work = buffer.take_work();
      CHECK(work.gathers);
      CHECK_FALSE(buffer.take_answers(0));
    }
    if (ended_by == "time") buffer.all_answers_due();
    if (ended_by == "flush") CHECK_FALSE(buffer.flush_answers());  // nobody confirms here
    CHECK(buffer.take_work().answers.size() == 1);
    CHECK(buffer.take_answers(0));
  }
}

}  // namespace andyx::client
