// Client::work() and relative delays against a fake server. The conformance suite has the scenarios
// with a real one.
#include <doctest/doctest.h>

#include <atomic>
#include <limits>
#include <stdexcept>

#include "protocol/net/threads.h"
#include "tests/clients/client_setup.h"

namespace andyx::client {
namespace {

// A queue with one partition and four jobs, whose server accepts every claim.
struct WorkSetup {
  WorkSetup() {
    server.intercept([this](test::FakeServer::Session& session, const protocol::Frame& frame) {
      return serve(session, frame);
    });
    const auto on_warning = [this](const Warning& warning) {
      const std::lock_guard lock(mutex);
      warnings.push_back(warning.code);
    };
    client = Client::connect(
                 {.servers = {server.address()}, .backoff_max_ms = 20, .on_warning = on_warning})
                 .value();
    auto producer = client->producer({.topic = "t"}).value();
    for (const char* payload : {"0", "1", "2", "3"})
      REQUIRE(producer.send_and_wait({.payload = payload}));
  }

  bool serve(test::FakeServer::Session& session, const protocol::Frame& frame) {
    if (frame.body_as_Subscribe() != nullptr) {
      server.attached = &session;
      session.reply(frame.correlation_id(), protocol::Body::SubscribeReply, [](auto& b) {
        const std::vector<std::uint32_t> partitions{0};
        const std::vector<std::uint64_t> epochs{1};
        return protocol::CreateSubscribeReplyDirect(
            b, test::kTopicId, 9, 0, &partitions, &epochs, 10'000, true,
            protocol::SubscriptionType::shared, protocol::SubscriptionMode::nonresilient, false,
            true);
      });
      return true;
    }
    const auto* open = frame.body_as_StreamOpen();
    if (open == nullptr) return false;
    auto& claimed = claims.emplace_back();
    for (std::uint32_t i = 0; open->claims() != nullptr && i < open->claims()->size(); ++i)
      claimed.push_back(
          {open->claims()->Get(i)->offset(), open->claims()->Get(i)->append_time_us()});
    server.streams[0] = {&session, open->stream(), 0, 0, 1, 0, 0};
    session.reply(frame.correlation_id(), protocol::Body::StreamOpenReply, [open](auto& b) {
      return protocol::CreateStreamOpenReply(b, 0, 0, true, false, 30'000, true, 0,
                                             open->session() != 0 && open->worker());
    });
    return true;
  }

  void start(std::uint32_t concurrency, JobHandler handler) {
    working = std::jthread([this, concurrency,
                            run = std::move(handler)](const std::stop_token& stop) {
      result = client->work(
          {.topic = "t", .subscription = "s", .concurrency = concurrency, .shutdown_timeout_ms = 0},
          stop, run);
    });
    server.on([this] { shutdown = working.get_stop_token(); });
    REQUIRE(reaches([this] { return claims.size() == 1; }));
  }
  Status stop() {
    working = {};
    return result;
  }
  template <typename Condition>
  bool reaches(Condition condition) {
    return eventually([&] { return server.on([&] { return condition(); }); });
  }
  std::size_t answered(protocol::AnswerKind kind) const {
    std::size_t count = 0;
    for (const auto& answer : server.answers)
      for (const auto& [first, last] : answer.ranges)
        count += answer.kind == kind ? last - first + 1 : 0;
    return count;
  }

  std::vector<std::vector<std::pair<Offset, TimeUs>>> claims;  // of each StreamOpen
  std::mutex mutex;
  std::vector<std::string> warnings;
  test::FakeServer server;
  std::optional<Client> client;
  Status result;
  std::stop_token shutdown;
  std::jthread working;
};

Outcome fail_when_cancelled(const std::stop_token& cancelled) {
  const net::Promise<> stopped;
  const std::stop_callback on_stop(cancelled, [&stopped] { stopped.set(); });
  stopped.get();
  return Outcome::retry("cancelled");
}

}  // namespace

TEST_CASE("work responds to each outcome, and reports every failure including an exception") {
  WorkSetup setup;
  setup.start(1, [](Job& job, const std::stop_token&) {
    if (job.payload == "1") throw std::runtime_error("broken");
    if (job.payload == "2") return Outcome::retry("busy", 70);
    return job.payload == "3" ? Outcome::reject("invalid") : Outcome::done();
  });
  for (Offset offset = 0; offset < 4; ++offset) {
    const auto responses = [&] {
      return setup.server.answers.size() - setup.answered(protocol::AnswerKind::extend);
    };
    setup.server.deliver(0, offset, offset);
    REQUIRE(setup.reaches([&] { return responses() == offset + 1; }));
  }
  CHECK(setup.stop());
  CHECK(setup.warnings == std::vector<std::string>(3, "job_failed"));
  setup.server.on([&] {
    CHECK(setup.answered(protocol::AnswerKind::acknowledge) == 1);
    CHECK(setup.answered(protocol::AnswerKind::unacknowledge) == 2);
    CHECK(setup.answered(protocol::AnswerKind::dead_letter) == 1);
  });
}

TEST_CASE("a worker keeps its stream through a new epoch, and claims its running jobs afterwards") {
  std::atomic<int> started = 0;
  std::atomic<TimeUs> append_time_us = 0;
  WorkSetup setup;
  setup.start(2, [&](Job& job, const std::stop_token& cancelled) {
    if (job.offset == 1) append_time_us = job.append_time_us;
    ++started;
    return fail_when_cancelled(cancelled);
  });
  setup.server.deliver(0, 0, 1);
  REQUIRE(eventually([&] { return started == 2; }));
  setup.server.assign({{0, 2}});
  // Without a free slot, the next jobs return to the server.
  setup.server.deliver(0, 2, 3);
  REQUIRE(setup.reaches([&] { return setup.answered(protocol::AnswerKind::give_back) == 2; }));
  CHECK(setup.server.on([&] { return setup.claims.size(); }) == 1);

  setup.server.end_stream(0, ErrorCode::kNotMain);
  REQUIRE(setup.reaches([&] { return setup.claims.size() == 2; }));
  setup.server.on([&] {
    CHECK(setup.server.closed_streams.empty());
    REQUIRE(setup.claims[1].size() == 2);
    CHECK(setup.claims[1][1] == std::pair<Offset, TimeUs>(1, append_time_us));
  });
  CHECK(setup.reaches([&] { return setup.answered(protocol::AnswerKind::extend) >= 2; }));
  CHECK(setup.stop());
  CHECK(started == 2);
  CHECK(setup.server.on([&] { return setup.answered(protocol::AnswerKind::give_back); }) == 4);
  CHECK(setup.warnings == std::vector<std::string>(2, "job_interrupted"));
}

TEST_CASE("a worker that ends while its main moves closes a stream on the new main, if one opens") {
  int rejections_left = 0, opens = 0;
  SUBCASE("the new main is ready soon") { rejections_left = 3; }
  SUBCASE("there is no new main") { rejections_left = std::numeric_limits<int>::max(); }
  const bool reopens = rejections_left == 3;
  WorkSetup setup;
  setup.start(1, [](Job&, const std::stop_token&) { return Outcome::done(); });
  setup.server.intercept([&](test::FakeServer::Session& session, const protocol::Frame& frame) {
    if (frame.body_as_StreamOpen() == nullptr || rejections_left == 0)
      return setup.serve(session, frame);
    ++opens;
    if (setup.shutdown.stop_requested()) --rejections_left;
    session.error(frame.correlation_id(), ErrorCode::kNotMain);
    return true;
  });
  setup.server.end_stream(0, ErrorCode::kNotMain);
  REQUIRE(setup.reaches([&] { return opens > 0; }));
  CHECK(setup.stop());
  if (reopens) CHECK(setup.reaches([&] { return setup.server.closed_streams.size() == 1; }));
  CHECK(setup.server.on([&] { return setup.claims.size(); }) == (reopens ? 2 : 1));
}

TEST_CASE("a shutdown extends and acknowledges a job whose handler ignores its cancellation") {
  std::atomic<bool> started = false;
  const net::Promise<> may_return;
  WorkSetup setup;
  setup.start(1, [&](Job&, const std::stop_token&) {
    started = true;
    may_return.get();
    return Outcome::done();
  });
  setup.server.deliver(0, 0, 0);
  REQUIRE(eventually([&] { return started.load(); }));
  setup.working.request_stop();
  CHECK(eventually([&] {
    const std::lock_guard lock(setup.mutex);
    return !setup.warnings.empty();
  }));
  const auto extensions = [&] { return setup.answered(protocol::AnswerKind::extend); };
  const std::size_t before = setup.server.on(extensions);
  CHECK(setup.reaches([&] { return extensions() > before; }));
  CHECK(setup.server.on([&] { return setup.server.closed_streams.empty(); }));
  may_return.set();
  CHECK(setup.stop());
  CHECK(setup.server.on([&] { return setup.answered(protocol::AnswerKind::acknowledge); }) == 1);
  CHECK(setup.warnings == std::vector<std::string>{"shutdown_delayed"});
}

TEST_CASE("a shutdown waits four seconds past its timeout for a server that does not confirm") {
  std::atomic<bool> has_result = false;
  WorkSetup setup;
  setup.server.intercept(
      [&setup](test::FakeServer::Session& session, const protocol::Frame& frame) {
        return frame.body_as_Answer() != nullptr || frame.body_as_Unsubscribe() != nullptr ||
               setup.serve(session, frame);
      });
  setup.start(1, [&](Job&, const std::stop_token&) {
    has_result = true;
    return Outcome::done();
  });
  setup.server.deliver(0, 0, 0);
  REQUIRE(eventually([&] { return has_result.load(); }));
  const net::Instant began = net::steady_now();
  const Status worked = setup.stop();
  const auto took = net::steady_now() - began;
  CHECK(took >= std::chrono::seconds(4));
  CHECK(took < std::chrono::seconds(9));
  REQUIRE_FALSE(worked);
  CHECK(worked.error().code == ErrorCode::kTimedOut);
  CHECK(worked.error().message.contains("before the end of the shutdown"));
}

TEST_CASE("closing the client cancels the handlers, and ends work with an error") {
  std::atomic<bool> started = false;
  WorkSetup setup;
  setup.start(1, [&](Job&, const std::stop_token& cancelled) {
    started = true;
    return fail_when_cancelled(cancelled);
  });
  setup.server.deliver(0, 0, 0);
  REQUIRE(eventually([&] { return started.load(); }));
  setup.client->close();
  setup.working.join();
  REQUIRE_FALSE(setup.result);
  CHECK(setup.result.error().code == ErrorCode::kShuttingDown);
}

TEST_CASE("a producer warns once of a delivery time in the wrong unit, and checks a delay") {
  WorkSetup setup;
  auto producer = setup.client->producer({.topic = "t"}).value();
  REQUIRE(producer.send_and_wait({.payload = "later", .delay_ms = 1'000}));
  CHECK(producer.send({.deliver_at_us = net::wall_time_us(), .delay_ms = 1}).error().code ==
        ErrorCode::kBadArgument);
  CHECK(producer.send({.delay_ms = ~std::uint64_t{0}}).error().code == ErrorCode::kBadArgument);
  CHECK(setup.warnings.empty());
  for (int i = 0; i < 2; ++i)
    REQUIRE(producer.send_and_wait({.deliver_at_us = net::wall_time_us() / 1'000}));
  CHECK(setup.warnings == std::vector<std::string>{"deliver_at_in_past"});
}

}  // namespace andyx::client
