// The server's side of queues, altered subscriptions and dead-letter actions, checked with raw
// frames so that no client library can hide a fault.
#include <doctest/doctest.h>

#include <deque>
#include <string>
#include <vector>

#include "tests/integration/support/node_group.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/integration/support/settle.h"

namespace andyx::test::delivery_protocol_test {
namespace {

using protocol::AnswerKind;
using protocol::DeadLetterAction;
using Type = protocol::SubscriptionType;
using Mode = protocol::SubscriptionMode;
using Offsets = std::vector<Offset>;

Offsets offsets_of(const flatbuffers::Vector<const protocol::OffsetRange*>* ranges) {
  Offsets offsets;
  if (ranges == nullptr) return offsets;
  for (const auto* range : *ranges)
    for (Offset offset = range->first(); offset <= range->last(); ++offset)
      offsets.push_back(offset);
  return offsets;
}

// A consumer of partition 0 of the topic "jobs".
class Peer {
 public:
  explicit Peer(const ServerProcess& server) : connection(server.port()) {
    connection.hello();
    connection.on_pushed([this](const Received& frame) { pushed_.push_back(frame); });
  }

  struct Wanted {
    Type type{};
    Mode mode{};
    bool queue = false, adopt = false;
  };
  Received subscribe(const char* name, Wanted wanted) {
    const protocol::Start start(protocol::StartKind::earliest, 0);
    return connection.request<protocol::Subscribe>([&](Builder& b) {
      return protocol::CreateSubscribeDirect(b, "jobs", name, wanted.type, wanted.mode, &start,
                                             true, nullptr, session_, 0, false, false, wanted.queue,
                                             wanted.adopt, wanted.adopt);
    });
  }
  // `current` sets the flags that clients since version 0.3.0 send.
  Received open(const Received& subscribed, bool current = true) {
    const auto* reply = subscribed.as<protocol::SubscribeReply>();
    REQUIRE(reply != nullptr);
    Received opened = connection.request<protocol::StreamOpen>([&](Builder& b) {
      return protocol::CreateStreamOpen(b, reply->topic_id(), 0, reply->subscription_id(),
                                        reply->partition_epochs()->Get(0), 1, 1'000'000, 1'000, 0,
                                        0, current, current);
    });
    REQUIRE(opened.as<protocol::StreamOpenReply>() != nullptr);
    return opened;
  }
  void answer(AnswerKind kind, Offset first, Offset last, const std::string& reason = {}) {
    const std::vector<protocol::OffsetRange> ranges{{first, last}};
    const Received done = connection.request<protocol::Answer>([&](Builder& b) {
      return protocol::CreateAnswerDirect(b, 1, kind, &ranges, 0, reason.c_str());
    });
    REQUIRE(done.as<protocol::Done>() != nullptr);
  }
  // Returns the next pushed frame of this kind, and drops those before it.
  template <typename Table>
  Received next() {
    while (true) {
      std::optional<Received> frame = pushed_.empty() ? connection.receive() : pushed_.front();
      if (!pushed_.empty()) pushed_.pop_front();
      REQUIRE(frame.has_value());
      if (frame->as<Table>() != nullptr) return *frame;
    }
  }
  Offsets receive(std::size_t count) {
    Offsets all;
    while (all.size() < count) {
      const Received frame = next<protocol::Deliver>();
      for (const Offset offset : offsets_of(frame.as<protocol::Deliver>()->ranges()))
        all.push_back(offset);
    }
    return all;
  }
  Received resolve(DeadLetterAction action, Offset first, Offset last, bool only_failed = false) {
    return connection.request<protocol::DeadLetterResolve>([&](Builder& b) {
      return protocol::CreateDeadLetterResolveDirect(b, "jobs", 0, first, last, action, nullptr,
                                                     only_failed);
    });
  }
  Offsets resolved(DeadLetterAction action, Offset first = 0, Offset last = kNoOffset,
                   bool only_failed = false) {
    const Received response = resolve(action, first, last, only_failed);
    const auto* error = response.as<protocol::ErrorReply>();
    REQUIRE_MESSAGE(error == nullptr, error->message()->str());
    return offsets_of(response.as<protocol::DeadLetterReply>()->offsets());
  }
  Received alter(const char* name, std::optional<Wanted> wanted, std::int64_t ack_timeout_ms = -1) {
    const Wanted to = wanted.value_or(Wanted{});
    return connection.request<protocol::SubscriptionAlter>([&](Builder& b) {
      return protocol::CreateSubscriptionAlterDirect(
          b, "jobs", name, wanted.has_value(), to.type, to.queue, wanted.has_value(), to.mode,
          false, false, protocol::CreateDeliverySettings(b, ack_timeout_ms));
    });
  }

  RawConnection connection;

 private:
  static inline std::uint64_t next_session = 1;
  std::uint64_t session_ = next_session++;
  std::deque<Received> pushed_;
};

constexpr Peer::Wanted kQueue{.type = Type::shared, .mode = Mode::nonresilient, .queue = true};
constexpr Peer::Wanted kShared{.type = Type::shared, .mode = Mode::nonresilient};

struct Jobs {
  ServerProcess server;
  Jobs() {
    server.start();
    Cli(server).ok({"produce", "jobs"}, "a\nb\nc\nd\n");
  }
};

TEST_CASE(
    "a pipelined stream is sent ahead, and a nack takes the rest back before it is confirmed") {
  const Jobs jobs;
  Peer peer(jobs.server);
  const Received opened = peer.open(peer.subscribe("s", {}));
  CHECK(opened.as<protocol::StreamOpenReply>()->pipelined());
  CHECK(peer.receive(4) == Offsets{0, 1, 2, 3});
  peer.answer(AnswerKind::acknowledge, 0, 0);
  peer.answer(AnswerKind::unacknowledge, 1, 1);
  const Received back = peer.next<protocol::Deliver>();
  CHECK(offsets_of(back.as<protocol::Deliver>()->taken_back()) == Offsets{2, 3});
  CHECK(peer.receive(1) == Offsets{1});
}

TEST_CASE("a queue keeps its settings across a restart, and only current clients inherit them") {
  Jobs jobs;
  {
    Peer peer(jobs.server);
    const Received subscribed = peer.subscribe("s", kQueue);
    const Received opened = peer.open(subscribed);
    CHECK(opened.as<protocol::StreamOpenReply>()->ack_timeout_ms() == 60'000);
    require_error(peer.alter("s", std::nullopt, -2), ErrorCode::kBadArgument);
    require_error(peer.alter("s", Peer::Wanted{.queue = true}), ErrorCode::kBadArgument);
    require_error(peer.alter("none", std::nullopt), ErrorCode::kUnknownSubscription);
    peer.receive(4);
    REQUIRE(peer.alter("s", std::nullopt, 90'000).as<protocol::SubscriptionReply>() != nullptr);
    peer.answer(AnswerKind::acknowledge, 0, 3);
    peer.next<protocol::StreamClosed>();
  }
  REQUIRE(jobs.server.terminate() == 0);
  jobs.server.start();
  Peer current(jobs.server), released(jobs.server);
  const Received adopted = current.subscribe("s", {.adopt = true});
  const Received opened = current.open(adopted);
  CHECK(adopted.as<protocol::SubscribeReply>()->queue());
  CHECK(opened.as<protocol::StreamOpenReply>()->ack_timeout_ms() == 90'000);
  require_error(released.subscribe("s", {}), ErrorCode::kSubscriptionConflict);
  const Received plain = released.open(released.subscribe("s", kShared), false);
  CHECK(plain.as<protocol::StreamOpenReply>()->ack_timeout_ms() == 0);
}

TEST_CASE("a worker keeps its stream if the only attached consumer of its connection leaves") {
  const Jobs jobs;
  Peer peer(jobs.server);
  const Received subscribed = peer.subscribe("s", kQueue);
  const auto* other = subscribed.as<protocol::SubscribeReply>();
  REQUIRE(other != nullptr);
  // After a failover, a worker opens its stream before it has attached again.
  constexpr std::uint64_t kWorkerSession = 1'000'001;
  const Received opened = peer.connection.request<protocol::StreamOpen>([&](Builder& b) {
    return protocol::CreateStreamOpen(b, other->topic_id(), 0, other->subscription_id(),
                                      other->partition_epochs()->Get(0), 1, 1'000'000, 1'000, 0, 0,
                                      true, false, false, 0, kWorkerSession, true);
  });
  REQUIRE(opened.as<protocol::StreamOpenReply>() != nullptr);
  REQUIRE(peer.receive(4) == Offsets{0, 1, 2, 3});

  const Received left = peer.connection.request<protocol::Unsubscribe>([&](Builder& b) {
    return protocol::CreateUnsubscribe(b, other->topic_id(), other->subscription_id(),
                                       other->attach_epoch());
  });
  REQUIRE(left.as<protocol::Done>() != nullptr);
  peer.answer(AnswerKind::acknowledge, 0, 3);
  Cli(jobs.server).ok({"produce", "jobs"}, "e\n");
  CHECK(peer.receive(1) == Offsets{4});
}

TEST_CASE("a change of the type makes consumers attach again, at the same position") {
  const Jobs jobs;
  Peer first(jobs.server), second(jobs.server);
  first.open(first.subscribe("s", {.adopt = true}));
  first.receive(4);
  first.answer(AnswerKind::acknowledge, 0, 1);
  require_error(second.subscribe("s", {.adopt = true}), ErrorCode::kSubscriptionBusy);
  require_error(second.subscribe("s", kQueue), ErrorCode::kSubscriptionConflict);

  REQUIRE(second.alter("s", kQueue).as<protocol::SubscriptionReply>() != nullptr);
  const Received detached = first.next<protocol::Detached>();
  CHECK(detached.as<protocol::Detached>()->error()->code() ==
        static_cast<int>(ErrorCode::kNotMain));
  second.open(second.subscribe("s", kQueue));
  CHECK(second.receive(2) == Offsets{2, 3});
  const Received reopened = first.open(first.subscribe("s", {.adopt = true}));
  CHECK_FALSE(reopened.as<protocol::StreamOpenReply>()->pipelined());
}

TEST_CASE(
    "single dead letters are redriven once or discarded, and a redrive can skip other subscriptions") {
  const Jobs jobs;
  const Cli cli(jobs.server);
  Peer worker(jobs.server), audit(jobs.server);
  CHECK(worker.resolved(DeadLetterAction::redrive).empty());
  worker.open(worker.subscribe("work", kQueue));
  audit.open(audit.subscribe("audit", kShared));
  worker.receive(4);
  audit.receive(4);
  const std::string prefix(511, 'x');
  worker.answer(AnswerKind::dead_letter, 0, 2, prefix + "äöü");
  REQUIRE(wait_until([&] { return worker.resolved(DeadLetterAction::list).size() == 3; }));
  CHECK(cli.ok({"read", "jobs.dead", "--print", "json"}).contains('"' + prefix + '"'));

  CHECK(worker.resolved(DeadLetterAction::discard, 0, 0) == Offsets{0});
  CHECK(worker.resolved(DeadLetterAction::redrive, 2, 2, true) == Offsets{2});
  CHECK(worker.resolved(DeadLetterAction::redrive, 2, 2).empty());
  CHECK(worker.resolved(DeadLetterAction::list) == Offsets{1});
  CHECK(worker.resolved(DeadLetterAction::redrive) == Offsets{1});
  require_error(worker.resolve(DeadLetterAction::list, 2, 1), ErrorCode::kBadArgument);
  CHECK(worker.receive(2) == Offsets{4, 5});
  CHECK(audit.receive(1) == Offsets{5});

  worker.answer(AnswerKind::dead_letter, 4, 4);
  REQUIRE(wait_until([&] { return !worker.resolved(DeadLetterAction::redrive).empty(); }));
  const auto messages = cli.json_lines({"read", "jobs"});
  REQUIRE(messages.size() == 7);
  CHECK(messages[4].at("headers") ==
        Json{{"andyx-redrive-count", "1"}, {"andyx-redrive-subscription", "work"}});
  CHECK(messages[6].at("headers") == Json{{"andyx-redrive-count", "2"}});
}

TEST_CASE("any node of a cluster redrives each dead letter to its key's partition") {
  NodeGroup nodes({.size = 3});
  const Cli cli(nodes.node(1));
  settle(cli);
  cli.ok({"topic", "create", "jobs", "--partitions", "3"});
  cli.ok({"topic", "create", "jobs.dead", "--partitions", "1"});
  for (int key = 0; key < 9; ++key)
    cli.ok({"produce", "jobs", "--key", std::to_string(key)}, "x\n");
  const auto ends = [&] {
    Offsets all;
    const Json topic = cli.json({"topic", "describe", "jobs"});
    for (const Json& partition : topic.at("partitions"))
      all.push_back(partition.at("committed_offset"));
    return all;
  };
  Offsets expected = ends();
  for (Offset& end : expected) end *= 2;
  cli.ok({"consume", "jobs", "-s", "work", "--from", "earliest", "--answer", "unack",
          "--max-deliveries", "1", "--count", "9"});
  Peer watcher(nodes.node(1));
  REQUIRE(wait_until([&] { return watcher.resolved(DeadLetterAction::list).size() == 9; }));
  for (int id = 1; id <= 3; ++id) {
    const auto first = 3 * static_cast<Offset>(id - 1);
    CHECK(Peer(nodes.node(id)).resolved(DeadLetterAction::redrive, 0, first + 2) ==
          Offsets{first, first + 1, first + 2});
  }
  CHECK(ends() == expected);
}

TEST_CASE("a user who may only consume can discard a dead letter, but not redrive it") {
  const Jobs jobs;
  const Cli cli(jobs.server), owner(jobs.server.data_dir() + "/admin.sock");
  Peer worker(jobs.server);
  worker.open(worker.subscribe("work", kQueue));
  worker.answer(AnswerKind::dead_letter, 0, 0);
  REQUIRE(wait_until([&] { return !worker.resolved(DeadLetterAction::list).empty(); }));
  owner.ok({"user", "create", "clerk", "--consume", "default"}, "a test password\n");
  owner.ok({"tenant", "settings", "default", "--set", "authorization=true"});
  require_error(Peer(jobs.server).resolve(DeadLetterAction::discard, 0, 0),
                ErrorCode::kUnauthorized);

  const TempDir files;
  write_file(files.file("password"), "a test password\n");
  const Words clerk{"--user", "clerk", "--password-file", files.file("password")};
  cli.refused(ErrorCode::kUnauthorized, with(clerk, {"dead", "redrive", "jobs"}));
  cli.ok(with(clerk, {"dead", "discard", "jobs", "0:0"}));
  CHECK(owner.ok({"dead", "list", "jobs"}).empty());
}

}  // namespace
}  // namespace andyx::test::delivery_protocol_test
