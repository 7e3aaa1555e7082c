// Work queues, subscription alter and single dead letters, as a user of andyx-cli and of the C++
// client meets them. The conformance suite covers what all clients have in common.
#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "tests/integration/support/cli.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test::queue_test {
namespace {

std::vector<std::string> dead_letters(const Cli& cli, const std::string& topic) {
  return split_lines(cli.ok({"--wide", "dead", "list", topic}));
}

std::size_t count_consumers(const Cli& cli, const std::string& topic) {
  return cli.json({"subscription", "describe", topic, "s"}).at("consumers").size();
}

TEST_CASE("the error for a second worker contains a command that makes both workers run") {
  const Cli cli(shared_server());
  cli.ok({"produce", "second-worker"}, "before\n");
  const std::vector<std::string> work{"consume", "second-worker", "-s", "s", "--from", "earliest"};
  const auto first = cli.start(work);
  REQUIRE(wait_until([&] {
    return first->out() == "before\n" &&
           cli.json({"subscription", "describe", "second-worker", "s"}).at("lag_messages") == 0;
  }));
  CHECK(cli.run(work).err.contains("andyx-cli subscription alter second-worker s --type queue"));

  CHECK(cli.json({"subscription", "alter", "second-worker", "s", "--type", "queue"}).at("type") ==
        "queue");
  const auto second = cli.start(work);
  REQUIRE(wait_until([&] { return count_consumers(cli, "second-worker") == 2; }));
  cli.ok({"produce", "second-worker", "--count", "100"});
  const auto printed = [&] { return split_lines(first->out() + second->out()); };
  REQUIRE(wait_until([&] { return printed().size() >= 101; }));
  const auto lines = printed();
  CHECK(lines.size() == 101);
  CHECK(std::set(lines.begin(), lines.end()).size() == 101);
}

TEST_CASE("subscription alter changes one delivery setting and keeps the others") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "settings"});
  cli.ok({"subscription", "create", "settings", "s", "--type", "queue", "--backoff", "250"});
  const Json altered = cli.json({"subscription", "alter", "settings", "s", "--ack-timeout", "0"});
  CHECK(altered.at("ack_timeout_ms") == 0);
  CHECK(altered.at("backoff_ms") == 250);
  CHECK(altered.at("max_backoff_ms") == 60'000);
  CHECK(altered.at("max_deliveries") == 10);
  CHECK(cli.ok({"subscription", "describe", "settings", "s"}).contains("after 10 failures"));
  cli.refused(ErrorCode::kBadArgument,
              {"subscription", "alter", "settings", "s", "--mode", "resilient"});
  cli.refused(ErrorCode::kBadArgument,
              {"consume", "settings", "-s", "s", "--type", "queue", "--mode", "resilient"});
}

TEST_CASE("single dead letters are listed with their reason, discarded and redriven") {
  const Cli cli(shared_server());
  cli.ok({"produce", "rejected"}, "a\nb\nc\n");
  cli.ok({"consume", "rejected", "-s", "s", "--from", "earliest", "--count", "3", "--answer",
          "dead", "--reason", "two\nlines\tand a tab"});
  REQUIRE(wait_until([&] { return dead_letters(cli, "rejected").size() == 3; }));
  CHECK(dead_letters(cli, "rejected")[1] == "0:1\ts\t0:1\t1\t\"two\\nlines\\tand a tab\"\tb");

  // An unknown position is reported, and does not keep the others from being handled.
  cli.refused(ErrorCode::kOffsetOutOfRange, {"dead", "discard", "rejected", "0:1", "0:9", "7:0"});
  CHECK(dead_letters(cli, "rejected").size() == 2);
  cli.refused(ErrorCode::kOffsetOutOfRange, {"dead", "redrive", "rejected", "0:1"});
  cli.ok({"subscription", "create", "rejected", "other"});
  CHECK(cli.json({"dead", "redrive", "rejected", "0:2", "0:2", "--only-failed-subscription"})
            .at("redriven") == 1);
  CHECK(cli.json({"dead", "redrive", "rejected"}).at("redriven") == 1);
  CHECK(cli.ok({"consume", "rejected", "-s", "s", "--count", "2"}) == "c\na\n");
  CHECK(cli.ok({"consume", "rejected", "-s", "other", "--count", "1"}) == "a\n");
}

TEST_CASE("more dead letters than one request handles are listed and redriven") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "many", "--partitions", "2"});
  cli.ok({"produce", "many", "--count", "2500"});
  cli.ok({"consume", "many", "-s", "s", "--type", "queue", "--from", "earliest", "--count", "2500",
          "--answer", "dead"});
  REQUIRE(wait_until([&] { return dead_letters(cli, "many").size() == 2'500; }));
  CHECK(cli.json({"dead", "redrive", "many", "--count", "1200"}).at("redriven") == 1'200);
  CHECK(dead_letters(cli, "many").size() == 1'300);
  CHECK(cli.json({"dead", "redrive", "many"}).at("redriven") == 1'300);
  CHECK(dead_letters(cli, "many").empty());
}

TEST_CASE("an event loop is notified when an acknowledgement releases the next message") {
  const Cli cli(shared_server());
  cli.ok({"produce", "events", "--count", "200", "--compression", "lz4"});
  std::atomic<bool> ready = false;
  auto client = client::Client::connect({.servers = {shared_server().address()}}).value();
  auto consumer = client
                      .subscribe({.topic = "events",
                                  .subscription = "s",
                                  .start = client::Start::earliest(),
                                  .on_received = [&ready] { ready = true; }})
                      .value();
  for (Offset expected = 0; expected < 200;) {
    REQUIRE(wait_until([&] { return ready.exchange(false); }));
    auto batch = consumer.poll(0).value();
    if (batch.empty()) continue;
    client::Message message;
    REQUIRE(batch.count() == 1);
    REQUIRE(batch.next(message));
    REQUIRE(message.offset == expected++);
    CHECK_FALSE(batch.next(message));
    CHECK(consumer.poll(0).value().empty());
    consumer.acknowledge(batch);
  }
  CHECK(consumer.close().has_value());
}

}  // namespace
}  // namespace andyx::test::queue_test
