// A key-ordered consumer hands out no later message of a key while an earlier one is redelivered.
#include <doctest/doctest.h>

#include "clients/cpp/src/receive_buffer.h"
#include "tests/clients/client_setup.h"

namespace andyx::client {
namespace {

using Ranges = ReceiveBuffer::Ranges;
using AnswerOutcome = ReceiveBuffer::AnswerOutcome;

ConsumerOptions key_ordered() {
  return {.type = SubscriptionType::kShared,
          .mode = SubscriptionMode::kNonresilient,
          .key_ordered = true};
}

// The application has read offset 0 of the batch 0..3, and 4..5 wait in the buffer. No call blocks,
// which is the same as a server that does not respond in time.
struct Reading final : ReceiveBuffer::Owner {
  Reading() {
    options.on_received = [this] { ++notifications; };
    buffer.grow(2);
    receive(0, {0, 3});
    batch = buffer.take(0)->progress;
    REQUIRE(batch->reach(0));
    receive(0, {4, 5});
  }
  void work_due() override {}
  bool may_wait() const override { return false; }

  void receive(std::uint32_t partition, OffsetRange range) {
    buffer.add({.partition = partition, .ranges = {range}, .redeliveries = {}});
  }
  Ranges take() { return buffer.take(0)->ranges; }

  ConsumerOptions options = key_ordered();
  ReceiveBuffer buffer{options, *this};
  std::shared_ptr<BatchProgress> batch;
  int notifications = 0;
};

}  // namespace

TEST_CASE("key order: a partition is on hold until the server confirms a request for redelivery") {
  auto kind = AnswerKind::kUnacknowledge;
  SUBCASE("unacknowledge") {}
  SUBCASE("give back") { kind = AnswerKind::kGiveBack; }
  Reading consumer;
  consumer.buffer.answer(kind, 0, {0, 0}, 0);
  CHECK_FALSE(consumer.batch->reach(1));
  CHECK(consumer.take().empty());
  consumer.receive(1, {7, 7});
  CHECK(consumer.take() == Ranges{{7, 7}});  // other partitions continue

  std::vector<AnswerQueue::Group> sent;
  while (auto group = consumer.buffer.take_answers(0)) sent.push_back(std::move(*group));
  REQUIRE_FALSE(sent.empty());
  CHECK(sent.back().kind == AnswerKind::kGiveBack);  // the unread rest of the batch
  CHECK(sent.back().ranges.back().last == 3);
  consumer.buffer.taken_back(0, {{4, 4}});
  consumer.notifications = 0;
  for (auto& group : sent) {
    CHECK(consumer.take().empty());
    consumer.buffer.answers_sent(0, std::move(group), AnswerOutcome::kConfirmed);
  }
  CHECK(consumer.notifications == 1);
  CHECK(consumer.take() == Ranges{{5, 5}});
}

TEST_CASE("key order: after a reconnect, delivery starts again at the unacknowledged message") {
  Reading consumer;
  const auto unacknowledge = [&] {
    consumer.buffer.answer(AnswerKind::kUnacknowledge, 0, {0, 0}, 0);
  };
  const auto disconnect = [&] { consumer.buffer.stream_ended(0, {}, true); };
  const auto reconnect = [&] {
    consumer.buffer.stream_opened(0, {});
    consumer.receive(0, {0, 5});
  };
  SUBCASE("unacknowledged before the outage") {
    unacknowledge();
    disconnect();
    reconnect();
  }
  SUBCASE("during the outage") {
    disconnect();
    unacknowledge();
    reconnect();
  }
  SUBCASE("after the outage") {
    disconnect();
    reconnect();
    unacknowledge();
  }
  CHECK_FALSE(consumer.batch->reach(1));
  CHECK_FALSE(consumer.buffer.take_answers(0).has_value());
  CHECK(consumer.take() == Ranges{{0, 5}});
}

TEST_CASE("key order: messages that an outage removed from a batch cannot be acknowledged unseen") {
  Reading consumer;
  SUBCASE("the stream is lost") {}
  SUBCASE("the consumer attaches again") { consumer.buffer.take_unseen(); }
  consumer.buffer.stream_ended(0, {}, true);
  consumer.buffer.answer(AnswerKind::kAcknowledge, 0, {0, 3}, 0);
  CHECK(consumer.buffer.take_answers(0).value().ranges == Ranges{{0, 0}});
  CHECK(consumer.buffer.stats().answers_refused == 3);
}

TEST_CASE("key order: the stream is reopened if the server cannot take messages back") {
  ConsumerSetup setup(1, 4);
  setup.server.intercept([](test::FakeServer::Session& session, const protocol::Frame& frame) {
    if (frame.body_type() != protocol::Body::Answer) return false;
    session.error(frame.correlation_id(), ErrorCode::kBadArgument);
    return true;
  });
  auto consumer = setup.subscribe(key_ordered()).value();
  setup.server.deliver(0, 0, 3);
  auto batch = next(consumer);
  Message message;
  REQUIRE(batch.next(message));
  consumer.answer(AnswerKind::kUnacknowledge, 0, {0, 0});
  REQUIRE_FALSE(batch.next(message));
  setup.wait_for(
      [&] { return !setup.server.closed_streams.empty() && !setup.server.streams.empty(); });
  setup.server.deliver(0, 0, 3);
  CHECK(next(consumer).count() == 4);
}

}  // namespace andyx::client
