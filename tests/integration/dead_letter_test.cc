// Dead letters stay until someone deals with them, every topic can have them, and they have the
// permissions of their source topic.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test::dead_letter_test {
namespace {

const std::string component = "shop/p/c/", pay = component + "pay", pay_dead = pay + ".dead";

bool starts_at(const Cli& cli, const std::string& topic, int offset) {
  return cli.first_partition(topic).at("start_offset") == offset;
}

std::size_t count_dead_letters(const Cli& cli, const std::string& topic) {
  return split_lines(cli.ok({"dead", "list", topic})).size();
}

// Rejects the next `count` messages of `topic` and waits until they are dead letters.
void reject(const Cli& cli, const std::string& topic, std::size_t count) {
  const std::size_t before = count_dead_letters(cli, topic);
  cli.ok({"consume", topic, "-s", "worker", "--from", "earliest", "--answer", "unack",
          "--max-deliveries", "1", "--count", std::to_string(count)});
  REQUIRE(wait_until([&] { return count_dead_letters(cli, topic) == before + count; }));
}

void make_dead_letters(const Cli& cli, const std::string& topic, const std::string& lines) {
  cli.ok({"produce", topic}, lines);
  reject(cli, topic, split_lines(lines).size());
}

// Waits until retention has made a full pass over the tenant, whose policy must expire everything.
void wait_for_retention(const Cli& cli) {
  const std::string witness = component + "witness";
  for (int pass = 0; pass < 2; ++pass) {
    cli.ok({"produce", witness}, "x\n");
    const int end = cli.first_partition(witness).at("committed_offset");
    REQUIRE(wait_until([&] { return starts_at(cli, witness, end); }));
  }
}

// Returns the path of the topic that holds the dead letters of `topic`.
std::string find_dead_letter_topic(const Cli& cli, const std::string& topic) {
  for (const std::string& url : split_lines(cli.ok({"topic", "list", "--names"}))) {
    if (url.ends_with(".dead") && cli.ok({"read", url, "--print", "json"}).contains(topic + '"'))
      return url.substr(url.find(component));
  }
  FAIL("no dead-letter topic holds messages of ", topic);
  return {};
}

TEST_CASE("dead list and dead redrive explain their results on standard error") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  cli.ok({"topic", "create", pay});
  CHECK(cli.run({"dead", "list", pay}).err.contains("no waiting dead letters"));
  make_dead_letters(cli, pay, "a\n");
  cli.ok({"consume", pay, "-s", "other", "--from", "earliest", "--answer", "unack",
          "--max-deliveries", "1", "--count", "1"});
  REQUIRE(wait_until([&] { return count_dead_letters(cli, pay) == 2; }));
  const std::string notes = cli.run({"dead", "list", pay}).err;
  CHECK(notes.contains("columns"));
  CHECK(cli.run({"dead", "redrive", pay, "-s", "typo"}).err.contains("does not exist"));

  CHECK(cli.json({"dead", "redrive", pay, "-s", "other"}).at("redriven") == 1);
  CHECK(count_dead_letters(cli, pay) == 1);
  const std::string again = cli.run({"dead", "redrive", pay, "-s", "other"}).err;
  CHECK(again.contains("no waiting dead letters"));
  CHECK_FALSE(again.contains("does not exist"));
  CHECK(cli.json({"dead", "redrive", pay}).at("redriven") == 1);
  const CommandResult empty = cli.run({"dead", "list", pay});
  CHECK(empty.out.empty());
  CHECK(empty.err.contains("no waiting dead letters"));
}

// ---- Retention ----

TEST_CASE("soft retention keeps a dead letter until it is redriven or acknowledged") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  make_dead_letters(cli, pay, "a\nb\nc\n");
  cli.ok({"retention", "set", "shop", "--retention-soft", "1ms"});
  wait_for_retention(cli);
  REQUIRE(cli.ok({"read", pay_dead}) == "a\nb\nc\n");

  CHECK(cli.json({"dead", "redrive", pay, "--count", "1"}).at("redriven") == 1);
  CHECK(wait_until([&] { return starts_at(cli, pay_dead, 1); }));
  cli.ok({"subscription", "delete", pay_dead, "andyx.redrive"});
  CHECK(cli.ok({"consume", pay_dead, "-s", "triage", "--from", "earliest", "--count", "1"}) ==
        "b\n");
  CHECK(wait_until([&] { return starts_at(cli, pay_dead, 2); }));
  CHECK(cli.ok({"read", pay_dead}) == "c\n");
  CHECK(cli.first_partition(pay_dead).at("expired_dead_letters") == 0);
}

TEST_CASE("a subscription that never saw a dead letter does not release it to soft retention") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  make_dead_letters(cli, pay, "a\nb\n");
  cli.ok({"subscription", "create", pay_dead, "late", "--from", "latest"});
  cli.ok({"subscription", "create", pay_dead, "moved", "--from", "earliest"});
  cli.ok({"subscription", "reset", pay_dead, "moved", "--to", "latest"});
  cli.ok({"retention", "set", "shop", "--retention-soft", "1ms"});
  wait_for_retention(cli);
  CHECK(cli.ok({"read", pay_dead}) == "a\nb\n");
}

TEST_CASE("hard retention reports the unhandled dead letters that it deletes") {
  Served served;
  ServerProcess& server = served.server();
  const Cli cli(server);
  make_dead_letters(cli, pay, "purged\nredriven\nc\nd\ne\n");
  cli.ok({"topic", "purge", pay_dead, "--before", "offset:1"});
  cli.ok({"dead", "redrive", pay, "--count", "1"});
  cli.ok({"retention", "set", "shop", "--retention", "1ms"});
  REQUIRE(wait_until([&] { return starts_at(cli, pay_dead, 5); }));
  CHECK(cli.first_partition(pay_dead).at("expired_dead_letters") == 3);
  CHECK(cli.first_partition(pay).at("expired_dead_letters") == 0);
  CHECK(wait_until([&] { return server.log().contains("expired_dead_letters=3"); }));
  CHECK(
      served.ask("/metrics")
          .body.contains("andyx_topic_expired_dead_letters_total{topic=\"" + pay_dead + "\"} 3\n"));

  REQUIRE(server.terminate() == 0);
  server.start();
  CHECK(cli.first_partition(pay_dead).at("expired_dead_letters") == 3);
}

TEST_CASE("size retention reports deleted dead letters, and the count survives a failover") {
  NodeGroup nodes({.size = 3, .failover = true});
  const Cli first(nodes.node(1));
  settle(first);
  make_dead_letters(first, pay, "a\nb\nc\n");
  const int main = first.first_partition(pay_dead).at("main");
  const Cli cli(nodes.node(main % 3 + 1));
  cli.ok(
      {"retention", "set", pay_dead, "--retention-size", "1B"});  // The newest batch always stays.
  REQUIRE(wait_until([&] { return starts_at(cli, pay_dead, 2); }));
  CHECK(cli.first_partition(pay_dead).at("expired_dead_letters") == 2);
  CHECK(wait_until([&] { return !cli.json({"cluster", "status"}).value("note", "").empty(); }));

  // This returns once the internal log, which also carries the count, is replicated.
  cli.ok({"subscription", "create", pay_dead, "triage"});
  nodes.node(main).kill_now();
  CHECK(wait_until([&] {
    const auto described = cli.run({"--output", "json", "topic", "describe", pay_dead});
    if (described.exit_code != kDone) return false;
    const Json partition = Json::parse(described.out).at("partitions").at(0);
    return partition.at("main") != main && partition.at("expired_dead_letters") == 2;
  }));
}

// ---- Every topic has a dead-letter topic ----

TEST_CASE("topics with the longest names have dead-letter topics of their own") {
  Served served;
  const Cli cli(served.server());
  // The name that the topic of 124 characters is shortened to is a legal topic name too.
  const std::string shortened = std::string(89, 'x') + "..a3dc6de723c964122eaef13556fdaa3e";
  for (const std::string& name :
       {std::string(123, 'x'), std::string(124, 'x'), std::string(128, 'x'), shortened}) {
    CAPTURE(name);
    const std::string topic = component + name;
    make_dead_letters(cli, topic, name + "\n");
    CHECK(count_dead_letters(cli, topic) == 1);
    CHECK(
        served.ask("/api/v3/tenants/shop/products/p/components/c/topics/" + name + "/dead-letters")
            .json()
            .at("waiting") == 1);
    CHECK(cli.json({"dead", "redrive", topic}).at("redriven") == 1);
    CHECK(cli.ok({"consume", topic, "-s", "worker", "--count", "1"}) == name + "\n");
  }
  for (const std::string& stem : {std::string(123, 'x'), shortened})
    CHECK(cli.json_lines({"read", component + stem + ".dead"}).size() == 1);
}

TEST_CASE("a dead letter that fails again moves on, and is redriven one step at a time") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  make_dead_letters(cli, pay, "a\n");
  reject(cli, pay_dead, 1);
  CHECK(cli.ok({"read", pay_dead + ".dead"}) == "a\n");
  CHECK(cli.json({"dead", "redrive", pay_dead}).at("redriven") == 1);
  const std::vector<Json> letters = cli.json_lines({"read", pay_dead});
  REQUIRE(letters.size() == 2);
  Json marked = letters[0].at("headers");
  marked["andyx-redrive-count"] = "1";
  CHECK(letters[1].at("headers") == marked);
  CHECK(letters[1].at("headers").at("andyx-dead-topic") == pay);
}

TEST_CASE("partitions added to a topic do not lose their dead letters as duplicates") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  make_dead_letters(cli, pay, "first\n");
  cli.ok({"topic", "alter", pay, "--partitions", "2"});
  cli.ok({"produce", pay, "--key", "a"}, "second\n");
  REQUIRE(cli.first_partition(pay).at("committed_offset") == 1);  // It went to the new partition.
  reject(cli, pay, 1);
  CHECK(cli.ok({"read", pay_dead}) == "first\nsecond\n");
}

// ---- Permissions ----

struct Secured {
  Served served{{"--require-auth"}};
  Cli owner{served.server().data_dir() + "/admin.sock"};
  Cli cli{served.server()};
  TempDir files;

  // Creates a user and returns the options that authenticate as that user.
  Words user(const std::string& name, const Words& grants) const {
    owner.ok(with({"user", "create", name}, grants), "a test password\n");
    write_file(files.file(name), "a test password\n");
    return {"--user", name, "--password-file", files.file(name)};
  }
  void check_denied(const Words& user, const Words& command) const {
    cli.refused(ErrorCode::kUnauthorized, with(user, command));
  }
};

TEST_CASE("a user who is denied a topic is denied its dead letters") {
  Secured secured;
  make_dead_letters(secured.owner, pay, "confidential\n");
  reject(secured.owner, pay_dead, 1);
  make_dead_letters(secured.owner, component + "news", "public\n");
  const Words clerk = secured.user("clerk", {"--admin", "shop", "--nothing", pay});
  for (const std::string& topic : {pay_dead, pay_dead + ".dead"}) {
    secured.check_denied(clerk, {"read", topic});
    secured.check_denied(clerk, {"consume", topic, "-s", "s", "--count", "1"});
    secured.check_denied(clerk, {"topic", "describe", topic});
    secured.check_denied(clerk, {"topic", "delete", topic});
    secured.check_denied(clerk, {"retention", "set", topic, "--retention", "1ms"});
    secured.check_denied(clerk, {"token", "create", topic, "--consume"});
    secured.check_denied(clerk, {"token", "create", topic + "*", "--consume"});
  }
  CHECK(secured.cli.ok(with(clerk, {"read", component + "news.dead"})) == "public\n");
  const auto get = [&](const std::string& path) {
    return secured.served.ask(path, {"--user", "clerk:a test password"}).body;
  };
  for (const std::string& list : {secured.cli.ok(with(clerk, {"topic", "list"})),
                                  get("/api/v3/activities/topics"), get("/metrics")}) {
    CHECK(list.contains("news.dead"));
    CHECK_FALSE(list.contains("pay.dead"));
  }
  const Words similar = secured.user("similar", {"--consume", pay + ".*"});
  secured.check_denied(similar, {"read", pay_dead});
}

TEST_CASE("the administrator of a topic administers its dead letters") {
  Secured secured;
  make_dead_letters(secured.owner, pay, "a\nb\n");
  const Words admin{"--token",
                    split_lines(secured.owner.ok({"token", "create", pay, "--admin"})).at(0)};
  const Cli& cli = secured.cli;
  CHECK(split_lines(cli.ok(with(admin, {"dead", "list", pay}))).size() == 2);
  CHECK(cli.json(with(admin, {"dead", "redrive", pay, "--count", "1"})).at("redriven") == 1);
  cli.ok(with(admin, {"token", "create", pay_dead, "--consume"}));
  cli.ok(with(admin, {"topic", "purge", pay_dead}));
  secured.check_denied(admin, {"token", "create", pay_dead + "*", "--consume"});
}

TEST_CASE("a grant that names a dead-letter topic overrides those of its source") {
  Secured secured;
  make_dead_letters(secured.owner, pay, "a\n");
  const Words triage = secured.user("triage", {"--consume", pay_dead});
  CHECK(secured.cli.ok(with(triage, {"read", pay_dead})) == "a\n");
  secured.check_denied(triage, {"read", pay});

  const Words limited = secured.user("limited", {"--admin", pay, "--nothing", pay_dead});
  CHECK(secured.cli.ok(with(limited, {"read", pay})) == "a\n");
  secured.check_denied(limited, {"read", pay_dead});
  secured.check_denied(limited, {"token", "create", pay, "--consume"});  // It would inherit them.
}

TEST_CASE("a shortened dead-letter topic has the permissions of its source, even a deleted one") {
  Secured secured;
  const std::string prefix = component + std::string(123, 'x');
  const std::string mine = prefix + "-mine", other = prefix + "-else";
  make_dead_letters(secured.owner, mine, "mine\n");
  make_dead_letters(secured.owner, other, "other\n");
  const std::string mine_dead = find_dead_letter_topic(secured.owner, mine);
  const std::string other_dead = find_dead_letter_topic(secured.owner, other);
  const Words exact = secured.user("exact", {"--consume", mine});
  const Words broad = secured.user("broad", {"--consume", "shop", "--nothing", prefix + "-e*"});
  CHECK(secured.cli.ok(with(broad, {"read", mine_dead})) == "mine\n");
  for (const bool deleted : {false, true}) {
    CAPTURE(deleted);
    if (deleted) {
      for (const std::string& topic : {mine, other}) secured.owner.ok({"topic", "delete", topic});
    }
    CHECK(secured.cli.ok(with(exact, {"read", mine_dead})) == "mine\n");
    CHECK(secured.owner.ok({"read", other_dead}) == "other\n");
    secured.check_denied(exact, {"read", other_dead});
    secured.check_denied(broad, {"read", other_dead});
  }
}

TEST_CASE("a dead-letter topic cannot be given weaker security settings than its source") {
  ServerProcess server;
  server.start();
  const Cli cli(server), owner(server.data_dir() + "/admin.sock");
  make_dead_letters(cli, pay, "a\n");
  owner.ok({"component", "settings", "shop/p/c", "--set", "authorization=true"});
  for (const char* setting : {"authorization=false", "encryption=false"})
    owner.refused(ErrorCode::kBadArgument, {"topic", "settings", pay_dead, "--set", setting});
  cli.refused(ErrorCode::kUnauthorized, {"read", pay_dead});
}

}  // namespace
}  // namespace andyx::test::dead_letter_test
