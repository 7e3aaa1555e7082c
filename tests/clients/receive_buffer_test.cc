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

constexpr std::uint64_t kForever = ~std::uint64_t{0};

// A buffer whose streams are open, with these terms.
struct Prefetching final : ReceiveBuffer::Owner {
  Prefetching(ConsumerOptions given, StreamTerms terms, std::uint32_t partitions = 1)
      : options(std::move(given)) {
    buffer.grow(partitions);
    buffer.set_attachment_lease(kForever);
    for (std::uint32_t i = 0; i < partitions; ++i) {
      buffer.stream_opened(i, terms);
      buffer.extend_stream_lease(i, kForever);
    }
  }
  void work_due() override {}
  bool may_wait() const override { return false; }

  void receive(OffsetRange range, std::uint32_t partition = 0) {
    buffer.add({.partition = partition, .ranges = {range}, .credit_messages = range.count()});
  }
  Ranges take() { return buffer.take(0).value().ranges; }
  void answer(AnswerKind kind, Offset offset) { buffer.answer(kind, 0, {offset, offset}, 0); }
  AnswerQueue::Group confirm_next(std::uint32_t partition = 0) {
    const AnswerQueue::Group group = buffer.take_answers(partition).value();
    buffer.answers_sent(partition, group, ReceiveBuffer::AnswerOutcome::kConfirmed);
    return group;
  }

  const ConsumerOptions options;
  ReceiveBuffer buffer{options, *this};
};

}  // namespace

TEST_CASE("a pipelined stream hands out nothing unless both of its leases are valid") {
  Prefetching consumer({}, {.pipelined = true});
  consumer.receive({0, 9});
  consumer.buffer.set_attachment_lease(ReceiveBuffer::clock_ms());
  CHECK(consumer.take().empty());
  consumer.buffer.set_attachment_lease(kForever);
  consumer.buffer.stream_ended(0, {}, true);
  consumer.buffer.stream_opened(0, {.pipelined = true});
  consumer.receive({0, 9});
  CHECK(consumer.take().empty());
  consumer.buffer.extend_stream_lease(0, kForever);
  CHECK(consumer.take() == Ranges{{0, 0}});
}

TEST_CASE("a pause at the granted limit is reported once, and only if messages are waiting") {
  Prefetching consumer({}, {.pipelined = true, .max_unconfirmed_acks = 2});
  const auto work_on = [&](Offset offset) {
    REQUIRE(consumer.take() == Ranges{{offset, offset}});
    consumer.answer(AnswerKind::kAcknowledge, offset);
    return consumer.buffer.take_credit(0).paused;
  };
  consumer.receive({0, 1});
  CHECK_FALSE(work_on(0));
  CHECK_FALSE(work_on(1));
  consumer.receive({2, 3});
  CHECK(consumer.buffer.take_credit(0).paused);
  consumer.receive({4, 9});
  CHECK_FALSE(consumer.buffer.take_credit(0).paused);
  CHECK(consumer.take().empty());
  consumer.confirm_next();
  CHECK_FALSE(work_on(2));
  CHECK(work_on(3));
}

TEST_CASE("a prefetched message that is acknowledged in advance is not handed out") {
  Prefetching consumer({}, {.pipelined = true});
  consumer.receive({0, 9});
  REQUIRE(consumer.take() == Ranges{{0, 0}});
  consumer.answer(AnswerKind::kSkip, 3);
  CHECK(consumer.take().empty());
  consumer.buffer.answer(AnswerKind::kAcknowledge, 0, {0, 2}, 0);
  CHECK(consumer.take() == Ranges{{4, 4}});
}

TEST_CASE("the client times out a pipelined message once, and a late acknowledgement counts") {
  Prefetching consumer({}, {.pipelined = true, .ack_timeout_ms = 60'000});
  consumer.receive({0, 9});
  REQUIRE(consumer.take() == Ranges{{0, 0}});
  consumer.answer(AnswerKind::kExtend, 0);
  const std::uint64_t now_ms = ReceiveBuffer::clock_ms();
  consumer.buffer.check_deadlines(now_ms);
  CHECK(consumer.buffer.to_extend(now_ms).at(0).empty());
  CHECK_FALSE(consumer.buffer.take_answers(0).has_value());

  for (const std::uint64_t later_ms : {60'000, 120'000})
    consumer.buffer.check_deadlines(now_ms + later_ms);
  CHECK(consumer.take().empty());
  consumer.buffer.taken_back(0, {{1, 9}});
  const auto failed = consumer.confirm_next();
  CHECK(failed.kind == AnswerKind::kUnacknowledge);
  CHECK(failed.given == 1);

  consumer.receive({0, 0});
  consumer.answer(AnswerKind::kAcknowledge, 0);
  CHECK(consumer.take().empty());
  CHECK(consumer.confirm_next().kind == AnswerKind::kAcknowledge);
  CHECK(consumer.buffer.flush_answers().has_value());
}

TEST_CASE("a slow worker of a queue prefetches from one partition after the other") {
  Prefetching consumer({.type = SubscriptionType::kQueue}, {}, 3);
  const auto credit = [&] {
    std::vector<std::uint64_t> messages;
    for (const std::uint32_t i : {0, 1, 2})
      messages.push_back(consumer.buffer.take_credit(i).messages);
    return messages;
  };
  for (const std::uint32_t i : {1, 2}) consumer.receive({0, 0}, i);
  consumer.buffer.check_deadlines(ReceiveBuffer::clock_ms() + 200);
  for (const std::uint32_t i : {1, 2})
    CHECK(consumer.confirm_next(i).kind == AnswerKind::kGiveBack);
  CHECK(credit() == std::vector<std::uint64_t>{0, 0, 0});

  for (const std::uint32_t i : {0, 1, 2}) {
    consumer.receive({1, 1}, i);
    REQUIRE(consumer.take() == Ranges{{1, 1}});
    std::vector<std::uint64_t> expected(3);
    expected[(i + 1) % 3] = 1;
    CHECK(credit() == expected);
  }
  CHECK(consumer.take().empty());  // It has run out, so every partition may send again.
  CHECK(credit() == std::vector<std::uint64_t>{0, 1, 1});
}

TEST_CASE("an idle worker of a queue gets its job, however long it sleeps between polls") {
  Prefetching consumer({.type = SubscriptionType::kQueue}, {});
  REQUIRE(consumer.take().empty());
  consumer.receive({0, 0});
  consumer.buffer.check_deadlines(ReceiveBuffer::clock_ms() + 1'000);
  CHECK(consumer.take() == Ranges{{0, 0}});
}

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
