#include "clients/cpp/src/batch_accumulator.h"

#include <doctest/doctest.h>

namespace andyx::client {
namespace {

struct QuietOwner final : BatchAccumulator::Owner {
  void batches_ready() override {}
  void linger_begins() override {}
  void look_soon() override { looks = true; }
  bool may_wait() const override { return false; }

  bool looks = false;
};

TEST_CASE("messages that cannot be sent yet gather in one batch, and hold no other partition up") {
  for (const std::uint32_t linger_ms : {0, 2}) {
    for (const std::string_view by : {"answer", "time", "waiter"}) {
      CAPTURE(linger_ms);
      CAPTURE(by);
      const ProducerOptions options{
          .topic = "t", .linger_ms = linger_ms, .max_in_flight_batches = 1};
      QuietOwner owner;
      BatchAccumulator batches(options, "t", owner);
      batches.grow(2, {}, 0);
      const auto send = [&](std::uint32_t partition) {
        REQUIRE(batches.add({.payload = "m", .partition = partition}, nullptr,
                            BatchAccumulator::WhenFull::kRefuse));
        batches.linger_is_over();
        return batches.take_ready();
      };
      const auto first = send(0);
      REQUIRE(first.size() == 1);
      for (int i = 0; i < 3; ++i) CHECK(send(0).empty());
      CHECK(send(1).size() == 1);
      CHECK(owner.looks);
      if (by == "answer")
        batches.batch_answered({.count = 1}, first[0].charged_bytes, first[0].sealed_us, 1, 0);
      if (by == "time") batches.look();
      if (by == "waiter") batches.seal_for_waiter();
      const auto gathered = batches.take_ready();
      REQUIRE(gathered.size() == 1);
      CHECK(gathered[0].count == 3);
    }
  }
}

TEST_CASE("a batch for a distant server grows until it can be sent") {
  const ProducerOptions options{.topic = "t", .max_in_flight_batches = 1};
  QuietOwner owner;
  BatchAccumulator batches(options, "t", owner);
  batches.grow(1, {}, 0);
  const auto send = [&](std::size_t bytes) {
    REQUIRE(batches.add({.payload = std::string(bytes, 'm')}, nullptr,
                        BatchAccumulator::WhenFull::kRefuse));
    batches.linger_is_over();
    batches.look();
    return batches.take_ready();
  };
  const auto acknowledge_after_two_seconds = [&](const auto& batch) {
    batches.batch_answered({.count = 1}, batch.charged_bytes, batch.sealed_us - 2'000'000, 1, 0);
  };
  acknowledge_after_two_seconds(send(1).at(0));
  const auto in_flight = send(1);
  for (int i = 0; i < 15; ++i) CHECK(send(options.batch_bytes).empty());
  SUBCASE("up to a limit") { CHECK(send(options.batch_bytes).at(0).count == 16); }
  SUBCASE("the response releases it") {
    acknowledge_after_two_seconds(in_flight.at(0));
    CHECK(batches.take_ready().at(0).count == 15);
  }
}

TEST_CASE("by default, a message waits only while other batches are in flight") {
  const ProducerOptions options{.topic = "t"};
  QuietOwner owner;
  BatchAccumulator batches(options, "t", owner);
  batches.grow(2, {}, 0);
  const auto send_and_wait = [&](std::uint32_t partition) {
    REQUIRE(batches.add({.payload = "m", .partition = partition}, nullptr,
                        BatchAccumulator::WhenFull::kRefuse));
    batches.seal_for_waiter();
    return batches.take_ready();
  };
  CHECK(batches.linger_ms() == 0);
  const auto first = send_and_wait(0);
  REQUIRE(first.size() == 1);
  for (int i = 0; i < 3; ++i) CHECK(send_and_wait(1).empty());
  CHECK(batches.linger_ms() == 2);

  SUBCASE("the acknowledgement ends the wait") {
    batches.batch_answered({.count = 1}, first[0].charged_bytes, first[0].sealed_us, 1, 0);
  }
  SUBCASE("the timer ends the wait if no acknowledgement arrives") { batches.linger_is_over(); }
  const auto shared = batches.take_ready();
  REQUIRE(shared.size() == 1);
  CHECK(shared[0].count == 3);
}

TEST_CASE("an explicit linger also applies while nothing is in flight") {
  const ProducerOptions options{.topic = "t", .linger_ms = 2};
  QuietOwner owner;
  BatchAccumulator batches(options, "t", owner);
  batches.grow(1, {}, 0);
  CHECK(batches.linger_ms() == 2);
  REQUIRE(batches.add({.payload = "m"}, nullptr, BatchAccumulator::WhenFull::kRefuse));
  batches.seal_for_waiter();
  const auto first = batches.take_ready();
  REQUIRE(first.size() == 1);
  REQUIRE(batches.add({.payload = "m"}, nullptr, BatchAccumulator::WhenFull::kRefuse));
  batches.batch_answered({.count = 1}, first[0].charged_bytes, first[0].sealed_us, 1, 0);
  CHECK(batches.take_ready().empty());
}

TEST_CASE("a batch that became full while it could not be sent does not wait for its linger") {
  const ProducerOptions options{
      .topic = "t", .linger_ms = 60'000, .batch_bytes = 1'000, .max_in_flight_batches = 1};
  QuietOwner owner;
  BatchAccumulator batches(options, "t", owner);
  batches.grow(1, {}, 0);
  const std::string payload(1'000, 'm');
  for (int i = 0; i < 2; ++i)
    REQUIRE(batches.add({.payload = payload}, nullptr, BatchAccumulator::WhenFull::kRefuse));
  const auto first = batches.take_ready();
  REQUIRE(first.size() == 1);
  CHECK(owner.looks);
  batches.batch_answered({.count = 1}, first[0].charged_bytes, first[0].sealed_us, 1, 0);
  CHECK(batches.take_ready().size() == 1);
}

TEST_CASE("a message that joins an open batch is held to the same limits as the first one") {
  const ProducerOptions options{.topic = "t", .batch_bytes = 5'000, .buffer_bytes = 7'000};
  QuietOwner owner;
  BatchAccumulator batches(options, "t", owner);
  batches.grow(1, {}, 0);
  batches.set_max_message_bytes(3);
  const auto add = [&](const OutMessage& message) {
    const Status added = batches.add(message, nullptr, BatchAccumulator::WhenFull::kRefuse);
    return added ? ErrorCode::kOk : added.error().code;
  };
  const OutMessage ten_bytes{.payload = "abc", .time_us = 1};
  for (int i = 0; i < 600; ++i) REQUIRE(add(ten_bytes) == ErrorCode::kOk);
  CHECK(batches.take_ready().at(0).bytes.size() == 5'008);
  CHECK(add({.payload = "abcd"}) == ErrorCode::kMessageTooLarge);
  CHECK(add({.payload = "a", .partition = 1}) == ErrorCode::kUnknownPartition);
  SUBCASE("full") {
    for (int i = 0; i < 200; ++i) add(ten_bytes);
    CHECK(batches.stats().buffered_bytes == 7'006);
  }
  SUBCASE("closed") {
    batches.close({ErrorCode::kShuttingDown, "closed"});
    CHECK(add(ten_bytes) == ErrorCode::kShuttingDown);
  }
  SUBCASE("fenced") {
    batches.fail_for_good({ErrorCode::kProducerFenced, "fenced"});
    CHECK(add(ten_bytes) == ErrorCode::kProducerFenced);
  }
}

TEST_CASE("partitions that do not answer gather no more than their share of messages") {
  const ProducerOptions options{.topic = "t", .linger_ms = 0};
  QuietOwner owner;
  BatchAccumulator batches(options, "t", owner);
  batches.grow(48, {}, 0);
  for (int i = 0; i < 3'000; ++i) {
    REQUIRE(batches.add({.payload = "m"}, nullptr, BatchAccumulator::WhenFull::kRefuse));
    batches.linger_is_over();
    for (const SealedBatch& batch : batches.take_ready()) {
      if (batch.partition % 3 == 0) continue;
      batches.batch_answered({.partition = batch.partition, .count = batch.count},
                             batch.charged_bytes, batch.sealed_us, 1, 0);
    }
  }
  CHECK(batches.stats().messages_acked >= 1'950);
}

}  // namespace
}  // namespace andyx::client
