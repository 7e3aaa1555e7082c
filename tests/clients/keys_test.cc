// What the client sends for keys and outputs, in cases that a real server does not produce on
// demand. The conformance suite covers the rest.
#include <array>
#include <atomic>

#include "clients/cpp/src/inner_client.h"
#include "tests/clients/client_setup.h"

namespace andyx::client {
namespace {

struct KeysSetup {
  Client connect(std::uint32_t request_timeout_ms = 30'000) const {
    return Client::connect({.servers = {server.address()},
                            .request_timeout_ms = request_timeout_ms,
                            .backoff_min_ms = 1,
                            .backoff_max_ms = 20})
        .value();
  }
  // Returns a consumer that has received this many messages, starting at offset 0.
  Consumer consumer_of(Client& client, Offset messages) {
    for (Offset i = 0; i < messages; ++i) REQUIRE(client.keys("t").put("input", "x"));
    auto consumer = client.subscribe({.topic = "t", .subscription = "s"}).value();
    server.deliver(0, 0, messages - 1);
    REQUIRE(next(consumer).count() == messages);
    return consumer;
  }

  std::atomic<int> seen{0};
  std::vector<Offset> offsets;  // on the server's loop
  test::FakeServer server;
};

constexpr std::array kOneOutput{Output{.topic = "t", .message = {.payload = "output"}}};

}  // namespace

TEST_CASE("writes of keys share metadata and a producer, even after a rejection") {
  KeysSetup setup;
  Client client = setup.connect();
  REQUIRE(client.keys("t").put("k", "0"));
  const auto requests = setup.server.on([&] { return setup.server.metadata_requests; });
  setup.server.intercept([&](auto& session, const protocol::Frame& frame) {
    if (frame.body_as_Produce() == nullptr || setup.seen++ != 0) return false;
    session.error(frame.correlation_id(), ErrorCode::kConditionFailed);
    return true;
  });
  CHECK(client.keys("t").put("k", "x", 5).error().stored == Storedness::kNotStored);
  CHECK(client.keys("t").put("k", "1").value().offset == 1);
  setup.server.on([&] {
    CHECK(setup.server.producers_opened == 1);
    CHECK(setup.server.metadata_requests == requests);
  });
}

TEST_CASE("the producer of a write that is maybe stored is not used again") {
  KeysSetup setup;
  Client client = setup.connect();
  setup.server.intercept([&](auto& session, const protocol::Frame& frame) {
    if (frame.body_as_Produce() == nullptr || setup.seen > 1) return false;
    session.error(frame.correlation_id(),
                  setup.seen++ == 0 ? ErrorCode::kTimedOut : ErrorCode::kTopicReadOnly);
    return true;
  });
  const KeyWriteError error = client.keys("t").put("k", "x").error();
  CHECK(error.code == ErrorCode::kTopicReadOnly);
  CHECK(error.stored == Storedness::kMaybeStored);
  REQUIRE(client.keys("t").put("k", "y"));
  setup.server.on([&] { CHECK(setup.server.producers_opened == 2); });
}

TEST_CASE("a key request that runs out of time reports the server's last error") {
  KeysSetup setup;
  Client client = setup.connect(1'000);
  setup.server.intercept([&](auto& session, const protocol::Frame& frame) {
    if (frame.body_as_KeyRead() == nullptr) return false;
    ++setup.seen;
    session.error(frame.correlation_id(), ErrorCode::kTransactionBusy);
    return true;
  });
  CHECK(client.keys("t").get("k").error().code == ErrorCode::kTransactionBusy);
  CHECK(setup.seen > 1);
}

TEST_CASE("a version of another topic is not sent as a condition") {
  KeysSetup setup;
  Client client = setup.connect();
  setup.server.intercept([&](auto&, const protocol::Frame& frame) {
    if (const auto* produce = frame.body_as_Produce())
      setup.offsets.push_back(produce->conditions()->Get(0)->offset());
    return false;
  });
  const std::array write{KeyWrite{.message = {.key = "k"}, .if_offset = 3}};
  for (const TopicId id : {test::kTopicId, test::kTopicId - 1})
    REQUIRE(client.keys("t").write(write, {.if_topic_id = id}));
  setup.server.on([&] { CHECK(setup.offsets == std::vector<Offset>{3, kKeyPresent - 1}); });
}

TEST_CASE("long polls leave room for writes, and end when the client is closed") {
  constexpr int kWatches = 1'100;  // more than a connection's window
  KeysSetup setup;
  std::atomic<int> closed{0};
  setup.server.intercept([&](auto& session, const protocol::Frame& frame) {
    const auto* read = frame.body_as_KeyRead();
    if (read != nullptr && read->max_wait_ms() == 0)
      session.reply(frame.correlation_id(), protocol::Body::KeyReadReply, [](auto& builder) {
        return protocol::CreateKeyReadReply(builder, kKeyAbsent);
      });
    return read != nullptr;
  });
  Client client = setup.connect(10'000);
  for (int i = 0; i < kWatches; ++i) {
    InnerClient::read(
        client.keys("t"),
        {.key = "k", .kind = KeyQuery::Kind::kChanged, .offset = kKeyAbsent, .wait_ms = 60'000},
        [&](const Result<KeyReply>& reply) {
          if (!reply && reply.error().code == ErrorCode::kShuttingDown) ++closed;
        });
  }
  CHECK(client.keys("t").put("other", "v"));
  client.close();
  CHECK(closed == kWatches);
  CHECK(client.keys("t").get("k").error().code == ErrorCode::kShuttingDown);
}

TEST_CASE("outputs are pipelined, and are resent separately and in their order") {
  constexpr Offset kMessages = 8;  // more than the window of other answers
  std::vector<std::uint64_t> held;
  KeysSetup setup;
  Client client = setup.connect();
  Consumer consumer = setup.consumer_of(client, kMessages);
  setup.server.intercept([&](auto& session, const protocol::Frame& frame) {
    const auto* answer = frame.body_as_Answer();
    if (answer == nullptr) return false;
    if (held.size() == kMessages) {
      if (answer->outputs() != nullptr && answer->outputs()->size() == 1)
        setup.offsets.push_back(answer->ranges()->Get(0)->last());
      return false;
    }
    held.push_back(frame.correlation_id());
    if (held.size() == kMessages)
      for (const std::uint64_t id : held) session.error(id, ErrorCode::kOverloaded);
    return true;
  });
  for (Offset i = 0; i < kMessages; ++i) REQUIRE(consumer.acknowledge({.offset = i}, kOneOutput));
  CHECK(consumer.flush_answers());
  setup.server.on([&] { CHECK(setup.offsets == std::vector<Offset>{0, 1, 2, 3, 4, 5, 6, 7}); });
}

TEST_CASE("the outcome of outputs is reported once, to the caller that waits for it") {
  KeysSetup setup;
  Client client = setup.connect();
  Consumer consumer = setup.consumer_of(client, 4);
  setup.server.intercept([&](auto& session, const protocol::Frame& frame) {
    const auto* answer = frame.body_as_Answer();
    const Offset offset = answer == nullptr ? 0 : answer->ranges()->Get(0)->first();
    if (offset == 0) return false;
    session.error(frame.correlation_id(),
                  offset == 1 ? ErrorCode::kNotYours : ErrorCode::kUnauthorized);
    return true;
  });
  bool queued = true;
  const std::array unknown{Output{.topic = "missing"}};
  CHECK(consumer.acknowledge_and_wait({}, unknown, &queued).error().code ==
        ErrorCode::kUnknownTopic);
  CHECK_FALSE(queued);
  CHECK(consumer.acknowledge_and_wait({}, kOneOutput, &queued));
  CHECK(queued);
  CHECK(consumer.acknowledge_and_wait({.offset = 1}, kOneOutput).error().code ==
        ErrorCode::kNotYours);
  CHECK(consumer.acknowledge_and_wait({.offset = 2}, kOneOutput).error().code ==
        ErrorCode::kUnauthorized);
  CHECK(consumer.flush_answers());
  REQUIRE(consumer.acknowledge({.offset = 3}, kOneOutput));
  CHECK(consumer.flush_answers().error().code == ErrorCode::kUnauthorized);
  CHECK(consumer.flush_answers());
}

}  // namespace andyx::client
