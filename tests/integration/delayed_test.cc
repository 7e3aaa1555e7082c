// Delayed messages and keys that wait for a retry.
#include <doctest/doctest.h>

#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "tests/integration/support/cli.h"
#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test::delayed_test {
namespace {

constexpr std::uint32_t kHourMs = 3'600'000;

void create(const Cli& cli, const Words& options = {}) {
  cli.ok(with({"topic", "create", "t", "--partitions", "1"}, options));
  cli.ok({"subscription", "create", "t", "s", "--mode", "nonresilient"});
}

std::string repeated(const std::string& lines, int times) {
  std::string all;
  for (int i = 0; i < times; ++i) all += lines;
  return all;
}

void produce_delayed(const Cli& cli, const std::string& when, int count = 1) {
  cli.ok({"produce", "t", "--deliver-at", when}, repeated("later\n", count));
}

// Makes delivery pass all delayed messages, by consuming a message that follows them.
void pass_delayed(const Cli& cli) {
  cli.ok({"produce", "t"}, "now\n");
  CHECK(cli.ok({"consume", "t", "--subscription", "s", "--count", "1"}) == "now\n");
}

// Waits until the subscription's partition has these values, and returns it.
Json expect(const Cli& cli, const Json& values, const std::string& subscription = "s") {
  Json partition;
  const bool reached = wait_until([&] {
    const auto result =
        cli.run({"--output", "json", "subscription", "describe", "t", subscription});
    if (result.exit_code != kDone) return false;  // during a failover
    partition = Json::parse(result.out).at("partitions").at(0);
    Json wanted = partition;
    wanted.update(values);
    return partition == wanted;
  });
  REQUIRE_MESSAGE(reached, "expected ", values.dump(), " in ", partition.dump());
  return partition;
}

double metric(const Served& served, const std::string& name) {
  std::istringstream lines(served.ask("/metrics").body);
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(name + "{")) return std::stod(line.substr(line.rfind(' ')));
  return -1;
}

TEST_CASE("a message that hard retention would delete before it is due is rejected") {
  Served served;
  const Cli cli(served.server());
  create(cli);
  cli.ok({"retention", "set", "default/default/default", "--retention", "1h"});  // inherited

  const auto rejected = cli.run({"produce", "t", "--deliver-at", "+2h"}, "m\n");
  CHECK(rejected.exit_code == kRefused);
  CHECK(rejected.err.contains("bad_argument"));
  CHECK(rejected.err.contains("hard retention"));
  const Answer http = served.ask("/api/v3/topics/t/messages",
                                 {"--header", "Andyx-Deliver-At: +2h", "--data-binary", "m"});
  CHECK(http.status == 400);
  CHECK(http.body.contains("hard retention"));
  CHECK_FALSE(http.json().contains("stored"));  // it never reached a batch that requests share

  produce_delayed(cli, "+59m");
  cli.ok({"retention", "set", "t", "--retention-soft", "1h"});
  produce_delayed(cli, "+2h");
  expect(cli, {{"committed_offset", 2}, {"delayed", 2}});
}

TEST_CASE("delayed messages are not lag in any view, with or without a consumer") {
  Served served;
  const Cli cli(served.server());
  create(cli);
  produce_delayed(cli, "+1h", 10'000);  // more than one read of the index
  const auto check_views = [&] {
    expect(cli, {{"delayed", 10'000}, {"lag_messages", 0}, {"lag_ms", 0}, {"lag_bytes", 0}});
    const Json listed = cli.json({"subscription", "list", "t"}).at("subscriptions").at(0);
    CHECK(listed.at("lag_messages") == 0);
    CHECK(listed.at("lag_ms") == 0);
    CHECK(
        served.ask("/api/v3/activities/subscriptions/lagging").json().at("subscriptions").empty());
    CHECK(metric(served, "andyx_subscription_delayed_messages") == 10'000);
    CHECK(metric(served, "andyx_subscription_lag_messages") == 0);
    CHECK(metric(served, "andyx_subscription_lag_seconds") == 0);
  };
  for (const bool consumed : {false, true}) {
    CAPTURE(consumed);
    if (consumed) pass_delayed(cli);
    check_views();
    served.server().kill_now();
    served.server().start();
    check_views();
  }

  cli.ok({"subscription", "create", "t", "middle", "--from", "offset:4000"});
  expect(cli, {{"delayed", 6'000}, {"lag_messages", 1}}, "middle");
  cli.ok({"subscription", "reset", "t", "middle", "--to", "latest"});
  expect(cli, {{"delayed", 0}, {"lag_messages", 0}}, "middle");
  cli.ok({"subscription", "reset", "t", "middle", "--to", "earliest"});
  expect(cli, {{"delayed", 10'000}, {"lag_messages", 1}}, "middle");
}

TEST_CASE("delayed messages become lag when they are due, even more than can be in delivery") {
  Served served;
  const Cli cli(served.server());
  create(cli);
  produce_delayed(cli, "+1h");
  produce_delayed(cli, "+3s", 12'000);
  SUBCASE("without a consumer") {}
  SUBCASE("after a consumer has left") {
    cli.ok({"consume", "t", "--subscription", "s", "--answer", "unack", "--count", "1"});
  }
  CHECK(expect(cli, {{"delayed", 1}, {"lag_messages", 12'000}}).at("lag_ms") > 0);
}

TEST_CASE("the counts of delayed messages survive a failover") {
  NodeGroup nodes({.size = 3, .failover = true});
  const Cli cli(nodes.node(1));
  settle(cli);
  create(cli, {"--replication-factor", "3"});
  const auto partition = [&] {
    return cli.json({"topic", "describe", "t"}).at("partitions").at(0);
  };
  settle(cli);
  produce_delayed(cli, "+1h", 3);
  pass_delayed(cli);
  produce_delayed(cli, "+1h", 2);
  expect(cli, {{"delayed", 5}, {"lag_messages", 0}});

  const int main = partition().at("main");
  nodes.node(main).kill_now();
  expect(Cli(nodes.node(main % 3 + 1)), {{"delayed", 5}, {"lag_messages", 0}, {"expired", 0}});
}

TEST_CASE("delayed messages that retention deletes count as expired, once, and are reported") {
  Served served;
  const Cli cli(served.server());
  create(cli);
  produce_delayed(cli, "+1h", 3);
  pass_delayed(cli);
  produce_delayed(cli, "+1h", 2);  // no consumer has come to these
  std::uint64_t lag = 0;
  SUBCASE("hard retention is shortened") { cli.ok({"retention", "set", "t", "--retention", "1s"}); }
  SUBCASE("size retention") {
    cli.ok({"produce", "t"}, std::string(2'000, 'x') + "\n");
    cli.ok({"retention", "set", "t", "--retention-size", "1000B"});
    lag = 1;  // the newest batch always stays
  }
  const Json after = {{"expired", 5}, {"delayed", 0}, {"lag_messages", lag}};
  expect(cli, after);
  CHECK(wait_until([&] { return served.server().log().contains("retention deleted delayed"); }));
  REQUIRE(served.server().terminate() == 0);
  served.server().start();
  expect(cli, after);
}

TEST_CASE("soft retention keeps a delayed message until it has been acknowledged") {
  Served served;
  const Cli cli(served.server());
  create(cli);
  cli.ok({"retention", "set", "t", "--retention-soft", "1ms"});
  pass_delayed(cli);
  produce_delayed(cli, "+4s");
  // Delivery passes the message unless it is due already. It stays unacknowledged either way.
  cli.ok({"consume", "t", "--subscription", "s", "--answer", "unack", "--delay", "1000",
          "--idle-exit", "300"});
  expect(cli, {{"start_offset", 1}});
  served.server().kill_now();
  served.server().start();
  expect(cli, {{"start_offset", 1}, {"delayed", 0}, {"lag_messages", 1}});
  CHECK(cli.ok({"consume", "t", "--subscription", "s", "--count", "1"}) == "later\n");
  expect(cli, {{"start_offset", 2}, {"expired", 0}});
}

// A key-ordered consumer that checks that each key's messages arrive in order.
class KeyedConsumer {
 public:
  explicit KeyedConsumer(const ServerProcess& server) {
    auto client = client::Client::connect({.servers = {server.address()}});
    REQUIRE(client.has_value());
    client_ = std::move(*client);
    auto consumer = client_->subscribe({.topic = "t",
                                        .subscription = "s",
                                        .type = client::SubscriptionType::kShared,
                                        .mode = client::SubscriptionMode::kNonresilient,
                                        .start = client::Start::earliest(),
                                        .key_ordered = true});
    REQUIRE(consumer.has_value());
    consumer_ = std::move(*consumer);
  }

  // Acknowledges messages until `key` has had `count`. A message of a key in `retry_ms` is instead
  // retried once, after that delay.
  void consume_until(const std::string& key, std::uint64_t count) {
    REQUIRE(wait_until([&] {
      auto batch = consumer_->poll(50);
      REQUIRE_MESSAGE(batch.has_value(), batch.error().message);
      for (client::Message message; batch->next(message);) handle(message);
      return acknowledged[key] >= count;
    }));
    REQUIRE(consumer_->flush_answers());
  }

  std::map<std::string, std::uint32_t> retry_ms;
  std::map<std::string, std::uint64_t> acknowledged;

 private:
  void handle(const client::Message& message) {
    const std::string key(message.key.value_or(""));
    if (const auto retry = retry_ms.extract(key))
      return consumer_->unacknowledge(message, retry.mapped());
    if (acknowledged[key]++ > 0 && message.offset <= last_[key]) FAIL(key, " is out of order");
    last_[key] = message.offset;
    consumer_->acknowledge(message);
  }

  std::optional<client::Client> client_;
  std::optional<client::Consumer> consumer_;
  std::map<std::string, Offset> last_;
};

TEST_CASE("keys that wait for a retry do not stop other keys, also after a restart") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  cli.ok({"topic", "create", "t", "--partitions", "1"});
  const auto produce = [&](const std::string& lines, int times) {
    cli.ok({"produce", "t", "--key-separator", ":"}, repeated(lines, times));
  };
  {
    KeyedConsumer consumer(server);
    consumer.retry_ms = {{"stuck", kHourMs}, {"slow", 5'000}};
    produce("stuck:x\nslow:x\nok:x\n", 1);
    consumer.consume_until("ok", 1);
    produce("stuck:x\nslow:x\nok:x\n", 11'000);
    consumer.consume_until("ok", 11'001);
    consumer.consume_until("slow", 11'001);
    CHECK(consumer.acknowledged["stuck"] == 0);
  }
  server.kill_now();
  server.start();
  produce("stuck:x\nok:x\n", 10);
  KeyedConsumer consumer(server);
  consumer.consume_until("ok", 10);
  CHECK(consumer.acknowledged["stuck"] == 0);
  expect(cli, {{"lag_messages", 11'011}});
}

}  // namespace
}  // namespace andyx::test::delayed_test
