// andyx-cli: usage, topics, node status, and how it finds (or does not find) its server.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"

namespace andyx::test::cli_admin_test {
namespace {

std::vector<std::string> listed_topics(const Cli& cli) {
  std::vector<std::string> names;
  const Json listed = cli.json({"topic", "list"});
  for (const Json& topic : listed.at("topics")) {
    names.push_back(topic.at("topic"));
  }
  return names;
}

bool is_listed(const Cli& cli, const std::string& topic) {
  const std::vector<std::string> names = listed_topics(cli);
  return std::ranges::find(names, "andyx://default/default/default/" + topic) != names.end();
}

TEST_CASE("help and version are there for the program, and help for every command") {
  const std::vector<std::vector<std::string>> commands = {
      {},
      {"topic"},
      {"topic", "create"},
      {"produce"},
      {"read"},
      {"consume"},
      {"subscription"},
      {"subscription", "reset"},
      {"node", "status"},
      {"tenant"},
      {"product", "create"},
      {"component", "settings"},
      {"retention", "set"},
      {"topic", "alter"},
      {"topic", "settings"},
  };
  for (std::vector<std::string> arguments : commands) {
    arguments.insert(arguments.begin(), cli_binary());
    arguments.push_back("--help");
    const CommandResult result = run_command({.argv = arguments});
    INFO("arguments: ", arguments.size() > 1 ? arguments[1] : "", " ", result.err);
    CHECK(result.exit_code == kDone);
    CHECK(!result.out.empty());
  }
  const CommandResult version = run_command({.argv = {cli_binary(), "--version"}});
  CHECK(version.exit_code == kDone);
  CHECK(version.out.find("andyx-cli") != std::string::npos);
}

TEST_CASE("wrong usage is status 1 and says what is wrong, without a server") {
  const std::vector<std::vector<std::string>> wrong = {
      {},
      {"nonsense"},
      {"topic"},
      {"topic", "create"},
      {"topic", "create", "t", "--partitions", "0"},
      {"topic", "create", "t", "--partitions", "many"},
      {"produce"},
      {"produce", "t", "--acks", "some"},
      {"produce", "t", "--compression", "rar"},
      {"produce", "t", "--key", "k", "--key-separator", ":"},
      {"produce", "t", "--header", "novalue"},
      {"read", "t", "--from", "offset:minus"},
      {"read", "t", "--from", "yesterday-ish"},
      {"read", "t", "--print", "xml"},
      {"consume", "t"},
      {"consume", "t", "--subscription", "s", "--answer", "maybe"},
      {"consume", "t", "--subscription", "s", "--from", "nowhere"},
      {"subscription", "reset", "t", "s"},
      {"topic", "alter", "t"},
      {"topic", "alter", "t", "--partitions", "0"},
      {"topic", "settings", "t", "--set", "no-value"},
      {"tenant", "create"},
      {"tenant", "create", "a/b"},
      {"product", "list"},
      {"product", "create", "a"},
      {"component", "describe", "a/b/c/d"},
      {"retention", "set", "a"},
      {"retention", "set", "a", "--retention-soft", "soon"},
      {"retention", "set", "a", "--retention-size", "10XB"},
      {"--output", "xml", "topic", "list"},
      {"--server", "no-port", "topic", "list"},
  };
  for (std::vector<std::string> arguments : wrong) {
    arguments.insert(arguments.begin(), cli_binary());
    const CommandResult result = run_command({.argv = arguments});
    INFO("arguments: ", arguments.size(), " last: ", arguments.back(), " said: ", result.err);
    CHECK(result.exit_code == kWrongUsage);
    CHECK(!result.err.empty());
  }
}

TEST_CASE("a file that cannot be read is wrong usage") {
  const Cli cli(shared_server());
  const CommandResult result = cli.run({"produce", "no-file", "--file", "/nonexistent/file"});
  CHECK(result.exit_code == kWrongUsage);
  CHECK(result.err.find("/nonexistent/file") != std::string::npos);
}

TEST_CASE("no server: status 2 within seconds, with a remedy") {
  const std::string nobody = "127.0.0.1:" + std::to_string(free_port());
  const CommandResult result =
      run_command({.argv = {cli_binary(), "--server", nobody, "topic", "list"}});
  CHECK(result.exit_code == kNotReachable);
  check_error_text(result.err, ErrorCode::kUnreachable);
  CHECK(result.err.find(nobody) != std::string::npos);
  CHECK(result.err.contains("--server"));
}

TEST_CASE("a server that accepts and never answers is not reachable") {
  ServerProcess server;
  server.start();
  server.process().send_signal(SIGSTOP);
  const CommandResult result = Cli(server).run({"--timeout", "1000", "topic", "list"});
  server.process().send_signal(SIGCONT);
  CHECK(result.exit_code == kNotReachable);
}

TEST_CASE("the server comes from ANDYX_SERVER, and the flag wins") {
  ServerProcess& server = shared_server();
  const std::string environment = "ANDYX_SERVER=" + server.address();
  CHECK(run_command({.argv = {cli_binary(), "topic", "list"}, .environment = {environment}})
            .exit_code == kDone);
  CHECK(run_command({.argv = {cli_binary(), "--server", server.address(), "topic", "list"},
                     .environment = {"ANDYX_SERVER=127.0.0.1:1"}})
            .exit_code == kDone);
}

TEST_CASE("topics: create, describe, list, delete") {
  const Cli cli(shared_server());
  const Json created = cli.json({"topic", "create", "life", "--partitions", "3"});
  CHECK(created.at("topic") == "andyx://default/default/default/life");
  const Json described = cli.json({"topic", "describe", "life"});
  REQUIRE(described.at("partitions").size() == 3);
  for (std::size_t i = 0; i < 3; ++i) {
    const Json& partition = described.at("partitions")[i];
    CHECK(partition.at("partition") == i);
    CHECK(partition.at("main") == 1);
    CHECK(partition.at("start_offset") == 0);
    CHECK(partition.at("committed_offset") == 0);
  }
  CHECK(is_listed(cli, "life"));
  CHECK(cli.ok({"topic", "list"}).find("life") != std::string::npos);
  CHECK(cli.ok({"topic", "describe", "life"}).find("life") != std::string::npos);
  cli.ok({"topic", "delete", "life"});
  CHECK(!is_listed(cli, "life"));
  cli.refused(ErrorCode::kUnknownTopic, {"topic", "describe", "life"});
  cli.refused(ErrorCode::kUnknownTopic, {"topic", "delete", "life"});
}

TEST_CASE("a purge deletes messages, answered or not, and leaves the topic") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "purged"});
  cli.ok({"subscription", "create", "purged", "s", "--from", "earliest"});
  cli.ok({"produce", "purged"}, "a\nb\nc\nd\ne\n");
  const Json some = cli.json({"topic", "purge", "purged", "--before", "offset:3"});
  CHECK(some.at("partitions")[0].at("start_offset") == 3);
  CHECK(cli.ok({"read", "purged"}) == "d\ne\n");
  CHECK(cli.json({"subscription", "describe", "purged", "s"}).at("lag_messages") == 2);
  cli.refused(ErrorCode::kOffsetOutOfRange, {"topic", "purge", "purged", "--before", "offset:6"});
  cli.refused(ErrorCode::kUnknownPartition, {"topic", "purge", "purged", "--partition", "1"});
  CHECK(cli.ok({"read", "purged"}) == "d\ne\n");
  cli.ok({"topic", "purge", "purged"});
  CHECK(cli.ok({"read", "purged"}).empty());
  cli.ok({"produce", "purged"}, "f\n");
  CHECK(cli.json_lines({"read", "purged"}).at(0).at("offset") == 5);
  CHECK(cli.ok({"consume", "purged", "--subscription", "s", "--count", "1"}) == "f\n");
}

TEST_CASE("a deleted topic's name can be used again, and nothing of the old one is left") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "again"});
  cli.ok({"produce", "again"}, "old\n");
  const Json old = cli.json({"topic", "describe", "again"});
  cli.ok({"topic", "delete", "again"});
  cli.ok({"topic", "create", "again"});
  const Json renewed = cli.json({"topic", "describe", "again"});
  CHECK(renewed.at("topic_id") != old.at("topic_id"));
  CHECK(renewed.at("partitions")[0].at("partition_id") !=
        old.at("partitions")[0].at("partition_id"));
  CHECK(cli.ok({"read", "again"}).empty());
}

TEST_CASE("full and bare names mean the same topic") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "andyx://shop/orders/web/placed"});
  cli.ok({"produce", "andyx://shop/orders/web/placed"}, "one\n");
  CHECK(cli.ok({"read", "shop/orders/web/placed"}) == "one\n");
  cli.ok({"topic", "create", "bare"});
  CHECK(cli.json({"topic", "describe", "andyx://default/default/default/bare"}).at("topic") ==
        "andyx://default/default/default/bare");
}

TEST_CASE("bad names are refused with bad_name, wherever a name is given") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "good"});
  const std::vector<std::string> bad = {"..",
                                        "sp ace",
                                        std::string(250, 'x'),
                                        "sl/ash",
                                        "uml\xC3\xA4ut",
                                        "andyx://a/b/c",
                                        "andyx://a/b/c/d/e"};
  for (const std::string& name : bad) {
    INFO("name: ", name);
    cli.refused(ErrorCode::kBadName, {"topic", "create", name});
    cli.refused(ErrorCode::kBadName, {"produce", name}, "x\n");
    cli.refused(ErrorCode::kBadName, {"read", name});
    cli.refused(ErrorCode::kBadName, {"subscription", "create", "good", name});
  }
  cli.ok({"topic", "create", std::string(249, 'x')});
}

TEST_CASE("a topic that exists, one that does not, and a partition that does not") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "exists", "--partitions", "2"});
  cli.refused(ErrorCode::kTopicExists, {"topic", "create", "exists"});
  cli.refused(ErrorCode::kUnknownPartition, {"read", "exists", "--partition", "2"});
  cli.ok({"subscription", "create", "exists", "s"});
  cli.refused(ErrorCode::kUnknownPartition,
              {"subscription", "reset", "exists", "s", "--to", "latest", "--partition", "2"});
}

TEST_CASE("an offset beyond the end is refused with the range there is, and moves nothing") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "short", "--partitions", "2"});
  cli.ok({"produce", "short", "--key", "k"}, "0\n1\n2\n");  // all to one partition
  cli.ok({"subscription", "create", "short", "s", "--from", "earliest"});
  const Json before = cli.json({"subscription", "describe", "short", "s"});
  CHECK(before.at("lag_messages") == 3);
  cli.refused(ErrorCode::kOffsetOutOfRange,
              {"subscription", "reset", "short", "s", "--to", "offset:99999"});
  cli.refused(ErrorCode::kOffsetOutOfRange,
              {"subscription", "create", "short", "t", "--from", "offset:99999"});
  CHECK(cli.json({"subscription", "describe", "short", "s"}).at("lag_messages") == 3);
  CHECK(cli.json({"subscription", "list", "short"}).at("subscriptions").size() == 1);

  const Json partitions = cli.json({"topic", "describe", "short"}).at("partitions");
  const int full = partitions[0].at("committed_offset") == 3 ? 0 : 1;
  const auto reset = [&cli](int partition, const std::string& to) {
    return cli.run(
        {"subscription", "reset", "short", "s", "-p", std::to_string(partition), "--to", to});
  };
  CHECK(reset(full, "offset:3").exit_code == kDone);
  const CommandResult beyond = reset(full, "offset:4");
  CHECK(beyond.exit_code == kRefused);
  CHECK(beyond.err.contains("partition " + std::to_string(full) + " has offsets 0 to 3"));
  CHECK(!beyond.err.contains("partition " + std::to_string(1 - full)));
}

TEST_CASE("every subscription of every topic at a glance") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  CHECK(cli.json({"subscription", "list"}).at("subscriptions").empty());
  cli.ok({"topic", "create", "orders", "--partitions", "2"});
  cli.ok({"produce", "orders"}, "0\n1\n2\n");
  cli.ok({"produce", "shop/orders/web/placed"}, "0\n");
  cli.ok({"subscription", "create", "orders", "billing", "--from", "earliest"});
  cli.ok({"subscription", "create", "orders", "mail"});
  cli.ok({"subscription", "create", "shop/orders/web/placed", "audit", "--from", "earliest"});
  const Json all = cli.json({"subscription", "list"}).at("subscriptions");
  REQUIRE(all.size() == 3);
  const auto lag = [&all](const std::string& name) {
    const auto found = std::ranges::find_if(
        all, [&name](const Json& one) { return one.at("subscription") == name; });
    REQUIRE(found != all.end());
    return found->at("lag_messages").get<int>();
  };
  CHECK(lag("billing") == 3);
  CHECK(lag("mail") == 0);
  CHECK(lag("audit") == 1);
  CHECK(cli.json({"subscription", "list", "orders"}).at("subscriptions").size() == 2);
  const std::string table = cli.ok({"subscription", "list"});
  CHECK(table.starts_with("TOPIC"));
  CHECK(table.contains("shop/orders/web/placed  audit"));
  CHECK(all[0].at("blocked_code") == "no_consumer");
  const std::string watched =
      cli.ok({"subscription", "list", "--watch", "--count", "2", "--interval", "1"});
  CHECK(watched.find("SUBSCRIPTION") != watched.rfind("SUBSCRIPTION"));
}

TEST_CASE("topics at a glance: messages and bytes, with a rate when they are watched") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "glance.a", "--partitions", "3"});
  cli.ok({"topic", "create", "glance.b"});
  cli.ok({"produce", "glance.a"}, "0\n1\n2\n");
  const Json plain = cli.json({"topic", "list", "glance.*"}).at("topics");
  REQUIRE(plain.size() == 2);
  CHECK(!plain[0].contains("messages"));
  const Json stats = cli.json({"topic", "list", "glance.*", "--stats"}).at("topics");
  REQUIRE(stats.size() == 2);
  CHECK(stats[0].at("topic") == "andyx://default/default/default/glance.a");
  CHECK(stats[0].at("messages") == 3);
  CHECK(stats[0].at("bytes") > 0);
  CHECK(stats[1].at("messages") == 0);
  const std::string watched = cli.ok({"--output", "json", "topic", "list", "glance.b", "--watch",
                                      "--count", "2", "--interval", "1"});
  const std::size_t second = watched.find('\n') + 1;
  CHECK(Json::parse(watched.substr(0, second)).at("topics")[0].at("messages_per_s").is_null());
  CHECK(Json::parse(watched.substr(second)).at("topics")[0].at("messages_per_s") == 0);
  CHECK(cli.ok({"topic", "list", "glance.*", "--names"}) == "glance.a\nglance.b\n");
}

TEST_CASE("deleting by pattern lists what goes, and needs --yes") {
  const Cli cli(shared_server());
  for (const char* name : {"pat.a", "pat.b", "pattern"}) cli.ok({"topic", "create", name});
  const CommandResult listed = cli.run({"topic", "delete", "pat.*"});
  CHECK(listed.exit_code == kWrongUsage);
  CHECK(listed.out.contains("/pat.a "));
  CHECK(listed.out.contains("/pat.b "));
  CHECK(!listed.out.contains("/pattern"));
  CHECK(listed.err.contains("--yes"));
  CHECK(is_listed(cli, "pat.a"));
  cli.ok({"topic", "delete", "pat.*", "--yes"});
  CHECK(!is_listed(cli, "pat.a"));
  CHECK(!is_listed(cli, "pat.b"));
  CHECK(is_listed(cli, "pattern"));
  cli.refused(ErrorCode::kUnknownTopic, {"topic", "delete", "pat.*", "--yes"});
}

// What the completion script of bash puts in for a line that ends where Tab is pressed.
std::vector<std::string> completed(const ServerProcess& server, const std::string& line) {
  const std::string script =
      "source <(\"$CLI\" completion bash); andyx-cli() { \"$CLI\" \"$@\"; }; "
      "COMP_LINE=$LINE; COMP_POINT=${#LINE}; _andyx_cli; "
      "printf '%s\\n' \"${COMPREPLY[@]}\"";
  const CommandResult result = run_command(
      {.argv = {"/bin/bash", "-c", script},
       .environment = {"CLI=" + cli_binary(), "LINE=" + line, "ANDYX_SERVER=" + server.address()}});
  INFO(result.err);
  CHECK(result.exit_code == kDone);
  std::vector<std::string> words;
  for (std::size_t from = 0, end; (end = result.out.find('\n', from)) != std::string::npos;
       from = end + 1)
    if (end > from) words.push_back(result.out.substr(from, end - from));
  return words;
}

TEST_CASE("a shell completes commands, options, their values, and names of the server") {
  using Words = std::vector<std::string>;
  ServerProcess& server = shared_server();
  const Cli cli(server);
  cli.ok({"topic", "create", "complete.me"});
  cli.ok({"subscription", "create", "complete.me", "and-me"});
  CHECK(completed(server, "andyx-cli top") == Words{"topic"});
  CHECK(completed(server, "andyx-cli topic des") == Words{"describe"});
  CHECK(completed(server, "andyx-cli help topic des") == Words{"describe"});
  CHECK(completed(server, "andyx-cli topic create t --repl") == Words{"--replication-factor"});
  CHECK(completed(server, "andyx-cli topic delete -").back() == "-y");
  CHECK(completed(server, "andyx-cli consume complete.me -s and") == Words{"and-me"});
  CHECK(completed(server, "andyx-cli --output ") == Words{"table", "json"});
  CHECK(completed(server, "andyx-cli subscription create t s --from ") ==
        Words{"earliest", "latest"});
  CHECK(completed(server, "andyx-cli topic describe complete") == Words{"complete.me"});
  CHECK(completed(server, "andyx-cli --server " + server.address() +
                              " subscription describe complete.me and") == Words{"and-me"});
  CHECK(completed(server, "andyx-cli nonsense ").empty());
}

TEST_CASE("only producing creates a topic") {
  const Cli cli(shared_server());
  cli.refused(ErrorCode::kUnknownTopic, {"topic", "describe", "fresh"});
  cli.refused(ErrorCode::kUnknownTopic, {"read", "fresh"});
  cli.refused(ErrorCode::kUnknownTopic,
              {"consume", "fresh", "--subscription", "s", "--idle-exit", "100"});
  cli.refused(ErrorCode::kUnknownTopic, {"subscription", "create", "fresh", "s"});
  cli.refused(ErrorCode::kUnknownTopic, {"subscription", "list", "fresh"});
  CHECK(!is_listed(cli, "fresh"));
  cli.ok({"produce", "fresh"}, "made\n");
  CHECK(is_listed(cli, "fresh"));
  CHECK(cli.json({"topic", "describe", "fresh"}).at("partitions").size() == 1);
}

TEST_CASE("automatic creation follows the settings") {
  ServerProcess closed({.flags = {"--auto-create-topics", "false"}});
  closed.start();
  Cli(closed).refused(ErrorCode::kCreationNotAllowed, {"produce", "fresh"}, "x\n");
  Cli(closed).ok({"topic", "create", "fresh"});
  Cli(closed).ok({"produce", "fresh"}, "x\n");

  ServerProcess wide({.flags = {"--default-partitions", "3"}});
  wide.start();
  Cli(wide).ok({"produce", "fresh"}, "x\n");
  CHECK(Cli(wide).json({"topic", "describe", "fresh"}).at("partitions").size() == 3);
}

TEST_CASE("topics and messages are there after a clean restart and after a kill") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  cli.ok({"topic", "create", "kept", "--partitions", "2"});
  cli.ok({"produce", "kept", "--key", "k"}, "one\ntwo\n");
  const Json before = cli.json({"topic", "describe", "kept"});
  SUBCASE("SIGTERM") { REQUIRE(server.terminate().value_or(-1) == 0); }
  SUBCASE("SIGKILL") { server.kill_now(); }
  server.start();
  const Json after = cli.json({"topic", "describe", "kept"});
  CHECK(after.at("topic_id") == before.at("topic_id"));
  CHECK(after.at("created") == before.at("created"));
  CHECK(cli.ok({"read", "kept"}) == "one\ntwo\n");
}

TEST_CASE("node status") {
  ServerProcess& server = shared_server();
  const Json status = Cli(server).json({"node", "status"});
  CHECK(status.at("node_id") == 1);
  CHECK(status.at("listen") == server.address());
  CHECK(status.at("advertise") == server.address());
  CHECK(status.at("rss_bytes") > 0);
  CHECK(status.at("cpu_us") > 0);
  CHECK(status.at("connections") >= 1);
  CHECK(!status.at("cluster_id").get<std::string>().empty());
  REQUIRE(status.at("storage").size() >= 1);
  CHECK(status.at("storage")[0].at("state") == "serving");
  CHECK(status.at("storage")[0].at("fsync") == true);
  CHECK(status.at("storage")[0].contains("crc32c"));
  CHECK(status.at("loops").size() >= 1);
  CHECK(Cli(server).ok({"node", "status"}).find("serving") != std::string::npos);
}

}  // namespace
}  // namespace andyx::test::cli_admin_test
