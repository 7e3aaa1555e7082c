// The command line does not destroy data by accident.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/node_group.h"

namespace andyx::test::cli_safety_test {
namespace {

// Runs andyx-cli in a session whose controlling terminal is a new pseudo-terminal.
class Terminal {
 public:
  // Like a command that a person typed, the CLI leads the foreground process group.
  static constexpr const char* kTyped = R"(exec "$@")";
  static constexpr const char* kInScript = R"("$@"; exit $?)";

  Terminal(const ServerProcess& server, const Words& arguments, const std::string& script = kTyped)
      : master_(::posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)) {
    REQUIRE(master_ >= 0);
    REQUIRE(::unlockpt(master_) == 0);
    Words argv = {"/bin/sh", "-c", R"(exec setsid --ctty "$@" <>"$0" >&0 2>&0)",
                  ::ptsname(master_)};
    argv.insert(argv.end(),
                {"/bin/sh", "-c", script, "sh", cli_binary(), "--server", server.address()});
    argv.insert(argv.end(), arguments.begin(), arguments.end());
    process_ = std::make_unique<Process>(Launch{.argv = argv});
  }
  ~Terminal() { ::close(master_); }

  const std::string& screen() {
    char block[4'096];
    for (ssize_t count = 0; (count = ::read(master_, block, sizeof block)) > 0;)
      screen_.append(block, static_cast<std::size_t>(count));
    return screen_;
  }

  // Waits until the command asks for confirmation or exits, and returns whether it asked.
  bool asks() {
    REQUIRE(wait_until([&] { return screen().contains("[y/N]") || !process_->running(); }));
    return screen().contains("[y/N]");
  }

  // Types the response to the question, and returns the exit status.
  int respond(const std::string& keys) {
    REQUIRE_MESSAGE(asks(), screen());
    REQUIRE(::write(master_, keys.data(), keys.size()) == static_cast<ssize_t>(keys.size()));
    return process_->wait().value_or(-1);
  }

  int status_without_question() {
    REQUIRE_MESSAGE(!asks(), screen());
    return process_->wait().value_or(-1);
  }

 private:
  int master_;
  std::unique_ptr<Process> process_;
  std::string screen_;
};

bool exists(const Cli& cli, const std::string& topic) {
  return cli.run({"topic", "describe", topic}).exit_code == kDone;
}

TEST_CASE("topic delete on a terminal shows the cluster and the loss, and only yes deletes") {
  const Cli cli(shared_server());
  cli.ok({"produce", "asked"}, "a\nb\nc\n");
  cli.ok({"subscription", "create", "asked", "s"});
  const std::string cluster_id = cli.json({"node", "status"}).at("cluster_id");
  for (const char* keys : {"n\n", "\n", "yesterday\n", "\x04"}) {
    Terminal terminal(shared_server(), {"topic", "delete", "asked"});
    CHECK(terminal.respond(keys) == kWrongUsage);
    for (const std::string& text :
         Words{shared_server().address(), cluster_id, "/asked ", "3 messages", "1 subscription"})
      CHECK_MESSAGE(terminal.screen().contains(text), terminal.screen());
    REQUIRE(exists(cli, "asked"));
  }
  CHECK(Terminal(shared_server(), {"topic", "delete", "asked"}, R"(exec "$@" 2>/dev/null)")
            .respond("Yes\n") == kDone);
  CHECK_FALSE(exists(cli, "asked"));
  CHECK(Terminal(shared_server(), {"topic", "delete", "asked"}).status_without_question() ==
        kRefused);
}

TEST_CASE("a script that was started from a terminal is not asked, nor is redirected input") {
  const Cli cli(shared_server());
  for (const char* script : {Terminal::kInScript, R"(exec "$@" </dev/null)"}) {
    cli.ok({"produce", "scripted"}, "a\n");
    CHECK(Terminal(shared_server(), {"topic", "delete", "scripted"}, script)
              .status_without_question() == kDone);
    CHECK_FALSE(exists(cli, "scripted"));
  }
}

TEST_CASE("a pattern is confirmed on a terminal, and still needs --yes in a script") {
  const Cli cli(shared_server());
  for (const char* topic : {"several.a", "several.b"}) cli.ok({"produce", topic}, "a\n");
  const Words remove = {"topic", "delete", "several.*"};
  CHECK(Terminal(shared_server(), remove, Terminal::kInScript).status_without_question() ==
        kWrongUsage);
  REQUIRE(exists(cli, "several.a"));
  Terminal terminal(shared_server(), remove);
  CHECK(terminal.respond("y\n") == kDone);
  CHECK(terminal.screen().contains("several.b with 1 message"));
  CHECK_FALSE(exists(cli, "several.a"));
  CHECK_FALSE(exists(cli, "several.b"));
}

TEST_CASE("every destructive command asks, changes nothing if declined, and accepts --yes") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  cli.ok({"produce", "t"}, "a\nb\nc\nd\n");
  cli.ok({"consume", "t", "-s", "s", "--from", "earliest", "--count", "1"});
  cli.ok({"producer", "create", "t", "p"});
  cli.ok({"tenant", "create", "x"});
  cli.ok({"product", "create", "x/y"});
  cli.ok({"component", "create", "x/y/z"});
  cli.ok({"user", "create", "alice", "--certificate", "--consume", "x"});
  const std::string token = cli.json({"token", "create", "x", "--consume"}).at("token");
  struct Case {
    Words command;
    std::string shown;
    Words observer;
  };
  const Words subscription = {"subscription", "describe", "t", "s"};
  const auto observe = [&](const Words& observer) {
    return observer == subscription ? cli.json(observer).at("lag_messages").dump()
                                    : cli.ok(observer);
  };
  for (Case one : std::vector<Case>{
           {{"subscription", "reset", "t", "s", "--to", "latest"}, "skips up to 3 ", subscription},
           {{"subscription", "reset", "t", "s", "--to", "offset:2"},
            "redelivers up to 2 ",
            subscription},
           {{"topic", "purge", "t", "--before", "offset:3"}, "3 messages", subscription},
           {{"subscription", "delete", "t", "s"},
            "1 unacknowledged",
            {"subscription", "list", "t", "--names"}},
           {{"producer", "delete", "t", "p"}, "producer p", {"producer", "list", "t"}},
           {{"user", "delete", "alice"}, "alice", {"user", "list"}},
           {{"token", "delete", token}, token, {"token", "list"}},
           {{"component", "delete", "x/y/z"}, "x/y/z", {"component", "list", "x/y"}},
           {{"product", "delete", "x/y"}, "x/y", {"product", "list", "x"}},
           {{"tenant", "delete", "x"}, "tenant x", {"tenant", "list"}},
           {{"topic", "delete", "t"}, "1 message", {"topic", "list"}}}) {
    INFO(one.command[0], " ", one.command[1]);
    const auto before = observe(one.observer);
    Terminal declined(server, one.command);
    CHECK(declined.respond("n\n") == kWrongUsage);
    CHECK_MESSAGE(declined.screen().contains(one.shown), declined.screen());
    CHECK(observe(one.observer) == before);
    one.command.emplace_back("--yes");
    CHECK(Terminal(server, one.command).status_without_question() == kDone);
    CHECK(observe(one.observer) != before);
  }
  cli.ok({"topic", "create", "t"});
  CHECK(Terminal(server, {"cluster", "remove", "1"}).respond("n\n") == kWrongUsage);
  Words elect = {"cluster", "elect", "t", "0", "--to", "1"};
  CHECK(Terminal(server, elect).status_without_question() == kDone);
  elect.emplace_back("--accept-data-loss");
  CHECK(Terminal(server, elect).respond("n\n") == kWrongUsage);
}

TEST_CASE("a retention change asks only if it deletes messages immediately") {
  ServerProcess& server = shared_server();
  const Cli cli(server);
  for (const char* topic : {"keep/p/c/old", "keep/p/c/own", "keeper/p/c/other"}) {
    cli.ok({"produce", topic}, std::string(5'000, 'x') + "\nb\n");
  }
  cli.ok({"subscription", "create", "keep/p/c/old", "s", "--from", "earliest"});
  cli.ok({"retention", "set", "keep/p/c/own", "--retention", "30d"});
  REQUIRE(
      wait_until([&] { return cli.ok({"read", "keeper/p/c/other", "--from", "-1s"}).empty(); }));
  const auto set = [](const char* option, const char* value) {
    return Words{"retention", "set", "keep", option, value};
  };
  CHECK(Terminal(server, set("--retention", "7d")).status_without_question() == kDone);
  CHECK(Terminal(server, set("--retention-size", "1GB")).status_without_question() == kDone);
  // The subscription still needs both messages.
  CHECK(Terminal(server, set("--retention-soft", "1s")).status_without_question() == kDone);

  Terminal by_age(server, set("--retention", "1s"));
  CHECK(by_age.respond("n\n") == kWrongUsage);
  CHECK_MESSAGE(by_age.screen().contains("/old: up to 2 messages"), by_age.screen());
  CHECK_FALSE(by_age.screen().contains("/own"));
  CHECK_FALSE(by_age.screen().contains("/other"));
  CHECK(Terminal(server, set("--retention-size", "1KB")).respond("n\n") == kWrongUsage);
  CHECK(cli.json({"retention", "describe", "keep"}).at("retention").at("soft_ms") == 1'000);

  // Without its own policy, the topic inherits the tenant's.
  const Words inherit = {"retention", "delete", "keep/p/c/own"};
  CHECK(Terminal(server, inherit).respond("n\n") == kWrongUsage);
  CHECK(Terminal(server, {"retention", "delete", "keep"}).status_without_question() == kDone);
  CHECK(Terminal(server, inherit).status_without_question() == kDone);

  CHECK(Terminal(server, set("--retention", "1s")).respond("y\n") == kDone);
  CHECK(wait_until([&] { return cli.ok({"read", "keep/p/c/old"}).empty(); }));
}

TEST_CASE("a new or shorter hard limit asks if delayed messages are waiting") {
  ServerProcess& server = shared_server();
  const Cli cli(server);
  const std::string topic = "later/p/c/t";
  cli.ok({"topic", "create", topic});
  cli.ok({"subscription", "create", topic, "s"});
  cli.ok({"produce", topic, "--deliver-at", "+3d"}, "a\nb\n");
  REQUIRE(wait_until([&] {
    return cli.json({"subscription", "describe", topic, "s"}).at("partitions")[0].at("delayed") ==
           2;
  }));
  const auto hard = [](const char* limit) {
    return Words{"retention", "set", "later", "--retention", limit};
  };
  CHECK(Terminal(server, {"retention", "set", "later", "--retention-soft", "1h"})
            .status_without_question() == kDone);
  Terminal first(server, hard("7d"));
  CHECK(first.respond("y\n") == kDone);
  CHECK_MESSAGE(first.screen().contains("2 delayed messages"), first.screen());
  CHECK(Terminal(server, hard("7d")).status_without_question() == kDone);
  CHECK(Terminal(server, hard("8d")).status_without_question() == kDone);
  CHECK(Terminal(server, hard("1d")).respond("n\n") == kWrongUsage);
}

TEST_CASE("lowering the replication factor asks, and mentions a lower min-in-sync") {
  NodeGroup nodes;
  for (const char* roles : {"metadata,broker", "broker", "broker"}) nodes.add(roles);
  ServerProcess& server = nodes.node(1);
  const Cli cli(server);
  cli.ok({"topic", "create", "t", "--replication-factor", "3"});
  const auto alter = [](const char* factor) {
    return Words{"topic", "alter", "t", "--replication-factor", factor};
  };
  const auto replicas = [&] {
    return cli.json({"topic", "describe", "t"}).at("partitions")[0].at("replicas").size();
  };
  CHECK(Terminal(server, alter("3")).status_without_question() == kDone);
  Terminal lower(server, alter("2"));
  CHECK(lower.respond("n\n") == kWrongUsage);
  CHECK_MESSAGE(lower.screen().contains("min-in-sync from 2 to 1"), lower.screen());
  REQUIRE(wait_until([&] {
    return cli.run({"topic", "alter", "t", "--set", "min-in-sync=2"}).exit_code == kDone;
  }));
  Terminal same_minimum(server, alter("2"));
  CHECK(same_minimum.respond("n\n") == kWrongUsage);
  CHECK_FALSE(same_minimum.screen().contains("min-in-sync"));
  CHECK(replicas() == 3);
  Words confirmed = alter("2");
  confirmed.emplace_back("--yes");
  CHECK(Terminal(server, confirmed).status_without_question() == kDone);
  CHECK(wait_until([&] { return replicas() == 2; }));
}

TEST_CASE("a timeout warns of a possible effect only if there can be one") {
  NodeGroup nodes({.failover = true});
  for (const char* role : {"metadata", "broker", "broker"}) nodes.add(role);
  const Cli cli(nodes.node(1));
  const auto partition = [&] { return cli.json({"topic", "describe", "t"}).at("partitions")[0]; };
  cli.ok({"cluster", "balance", "--pause"});
  cli.ok({"topic", "create", "t"});
  cli.ok({"cluster", "elect", "t", "0", "--to", "2"});
  REQUIRE(wait_until([&] {
    return cli.run({"topic", "alter", "t", "--set", "min-in-sync=2"}).exit_code == kDone;
  }));
  nodes.node(3).kill_now();
  REQUIRE(wait_until([&] { return partition().at("in_sync").size() == 1; }));
  // An attempt that is in flight when the timeout expires may have been stored.
  CHECK(wait_until([&] {
    const CommandResult produced = cli.run({"--timeout", "1000", "produce", "t"}, "a\n");
    return produced.exit_code == kTimedOut && produced.err.contains("were not stored");
  }));
  nodes.node(2).kill_now();
  const CommandResult read = cli.run({"--timeout", "1000", "read", "t"});
  CHECK(read.exit_code != kDone);
  CHECK_FALSE_MESSAGE(read.err.contains("taken effect"), read.err);
}

TEST_CASE("deleting a topic reports the dead-letter topic that remains") {
  const Cli cli(shared_server());
  for (const char* topic : {"left", "left.dead", "both", "both.dead"})
    cli.ok({"produce", topic}, "a\n");
  for (const char* name : {"left", "lef?"}) {
    Terminal terminal(shared_server(), {"topic", "delete", name});
    CHECK(terminal.respond("n\n") == kWrongUsage);
    CHECK_MESSAGE(terminal.screen().contains("1 dead letter"), terminal.screen());
  }
  CHECK(cli.run({"topic", "delete", "left"}).err.contains("topic delete left.dead"));
  CHECK(cli.run({"topic", "delete", "left.dead"}).err.empty());
  CHECK(cli.run({"topic", "delete", "both*", "--yes"}).err.empty());
}

TEST_CASE("topic purge reports how many messages it deleted") {
  const Cli cli(shared_server());
  cli.ok({"produce", "counted"}, "a\nb\nc\n");
  CHECK(
      cli.run({"topic", "purge", "counted", "--before", "offset:1"}).err.contains(" 1 message\n"));
  CHECK(cli.run({"topic", "purge", "counted"}).err.contains(" 2 messages\n"));
}

TEST_CASE("spreadsheet quoting causes one warning, and bad first lines send nothing") {
  const Cli cli(shared_server());
  const Words produce = {"produce", "sheet", "--input", "tsv"};
  const CommandResult quoted = cli.run(produce, "k\tplain\nk\t\"one\ntwo\"\tx\nk\t\"again\n");
  CHECK(quoted.exit_code == kDone);
  CHECK(quoted.err.contains("warning: line 2 "));
  CHECK(quoted.err.find("warning: ") == quoted.err.rfind("warning: "));
  CHECK(cli.run(produce, "no tab\n").err.contains("nothing was sent"));
  CHECK(cli.run(produce, "k\ta\nno tab\n").err.contains("1 message acknowledged"));
}

TEST_CASE("new users and tokens come with a note if permissions are not enforced") {
  ServerProcess open, closed({.flags = {"--require-auth"}});
  open.start();
  closed.start();
  for (const Words& create : {Words{"user", "create", "alice", "--certificate", "--consume", "*"},
                              Words{"token", "create", "*", "--consume"}}) {
    CHECK(Cli(open).run(create).err.contains("not enforced"));
    const CommandResult enforced = Cli(closed.data_dir() + "/admin.sock").run(create);
    CHECK(enforced.exit_code == kDone);
    CHECK_FALSE(enforced.err.contains("not enforced"));
  }
}

TEST_CASE("help and settings avoid misleading wording") {
  const Cli cli(shared_server());
  CHECK_FALSE(cli.ok({"retention", "set", "--help"}).contains("[Between"));
  CHECK_FALSE(cli.ok({"token", "create", "--help"}).contains("[Between"));
  CHECK_FALSE(cli.ok({"user", "create", "--help"}).contains("key of a token"));
  cli.ok({"topic", "create", "origins"});
  CHECK(cli.ok({"topic", "settings", "origins"}).contains("(server default)\n"));
}

// Runs andyx-cli without --server, with profiles that belong to one test.
class Shell {
 public:
  CommandResult run(Words environment, Words arguments) const {
    environment.insert(environment.begin(), "XDG_CONFIG_HOME=" + home_.path());
    environment.insert(environment.begin(), "/usr/bin/env");
    environment.push_back(cli_binary());
    arguments.insert(arguments.begin(), environment.begin(), environment.end());
    return run_command({.argv = arguments});
  }
  int status(Words environment, Words arguments) const {
    return run(std::move(environment), std::move(arguments)).exit_code;
  }

 private:
  TempDir home_;
};

TEST_CASE("--profile wins over ANDYX_SERVER and the variables that were exported with it") {
  ServerProcess dev;
  dev.start();
  const Cli in_dev(dev), in_production(shared_server());
  for (const Cli* cli : {&in_dev, &in_production}) cli->ok({"topic", "create", "in-both"});
  const Shell shell;
  REQUIRE(shell.status({}, {"profile", "create", "dev", "--server", dev.address()}) == kDone);
  const std::string production = "ANDYX_SERVER=" + shared_server().address();
  CHECK(shell.status({production}, {"--profile", "dev", "topic", "delete", "in-both"}) == kDone);
  CHECK(exists(in_production, "in-both"));
  CHECK_FALSE(exists(in_dev, "in-both"));

  for (const char* variable : {"ANDYX_TLS=1", "ANDYX_TLS_CA=/missing", "ANDYX_TOKEN_FILE=/missing",
                               "ANDYX_TOKEN=wrong", "ANDYX_USER=alice", "ANDYX_PROFILE=missing"}) {
    CAPTURE(variable);
    CHECK(shell.status({production, variable}, {"topic", "list", "--profile", "dev"}) == kDone);
  }
  const Words describe = {"topic", "describe", "in-both"};
  CHECK(shell.status({production, "ANDYX_PROFILE=dev"}, describe) == kDone);
  CHECK(shell.status({"ANDYX_PROFILE=dev"}, describe) == kRefused);
  CHECK(shell.status({}, {"--profile", "dev", "--server", shared_server().address(), "topic",
                          "describe", "in-both"}) == kDone);
  CHECK(shell.status({production}, {"--profile", "missing", "topic", "list"}) == kWrongUsage);
  CHECK(shell.status({production, "ANDYX_TLS=perhaps"}, describe) == kWrongUsage);
}

TEST_CASE("the credentials of a profile win over variables, and yield to the command line") {
  ServerProcess server({.flags = {"--require-auth"}});
  server.start();
  const Cli owner(server.data_dir() + "/admin.sock");
  const std::string token = owner.json({"token", "create", "*", "--admin"}).at("secret");
  owner.ok({"user", "create", "alice", "--admin", "*"}, "a long password\n");
  const Shell shell;
  const auto add = [&](const char* name, const Words& credentials) {
    Words words = {"profile", "create", name, "--server", server.address()};
    words.insert(words.end(), credentials.begin(), credentials.end());
    REQUIRE(shell.status({}, words) == kDone);
  };
  add("token", {"--token", token});
  add("user", {"--user", "alice"});
  add("bare", {});
  const auto list = [](const char* profile) {
    return Words{"--profile", profile, "topic", "list"};
  };
  CHECK(shell.status({"ANDYX_USER=bob", "ANDYX_TOKEN=wrong"}, list("token")) == kDone);
  CHECK(shell.status({"ANDYX_PASSWORD=a long password"}, list("user")) == kDone);
  CHECK(shell.status({"ANDYX_TOKEN=" + token}, list("bare")) == kDone);
  CHECK(shell.status({"ANDYX_TOKEN=" + token, "ANDYX_SERVER=" + shared_server().address()},
                     list("bare")) == kRefused);
  CHECK(shell.status({}, {"--profile", "user", "--token", token, "topic", "list"}) == kDone);
}

TEST_CASE("files with CRLF and blank lines are stored once, without a CR") {
  const Cli cli(shared_server());
  cli.ok({"produce", "exported", "--input", "tsv"}, "k\ta\r\n\r\nk\tb\r\n\r\n");
  cli.ok({"produce", "exported", "--input", "json"}, "{\"payload\":\"c\"}\r\n\n");
  CHECK(cli.ok({"read", "exported"}) == "a\nb\nc\n");
}

TEST_CASE("a message id on a topic without a deduplication window causes one warning") {
  const Cli cli(shared_server());
  cli.ok({"topic", "create", "with-ids"});
  const Words produce = {"produce", "with-ids", "--header", "id=1", "--message-id-header", "id"};
  const CommandResult ignored = cli.run(produce, "a\nb\n");
  CHECK(ignored.exit_code == kDone);
  REQUIRE(ignored.err.contains("warning: "));
  CHECK(ignored.err.find("warning: ") == ignored.err.rfind("warning: "));
  CHECK(ignored.err.contains("--set dedup-window-ms="));
  cli.ok({"topic", "alter", "with-ids", "--set", "dedup-window-ms=60000"});
  CHECK(cli.run(produce, "c\n").err.empty());
}

TEST_CASE("produce fails with acknowledged_lost if a failover discards what it has sent") {
  NodeGroup nodes({.failover = true});
  for (const char* role : {"metadata", "broker", "broker"}) nodes.add(role);
  const Cli cli(nodes.node(1));
  const auto becomes = [&](const char* field, const Json& value) {
    return wait_until([&] {
      return cli.json({"topic", "describe", "t"}).at("partitions")[0].at(field) == value;
    });
  };
  cli.ok({"cluster", "balance", "--pause"});
  cli.ok({"topic", "create", "t"});
  cli.ok({"cluster", "elect", "t", "0", "--to", "2"});
  cli.ok({"produce", "t"}, "kept\n");
  nodes.node(3).kill_now();
  REQUIRE(becomes("in_sync", Json::array({2})));

  const TempDir directory;
  const std::string pipe = directory.file("pipe");
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const auto producer = cli.start({"produce", "t", "--acks", "main", "--file", pipe});
  const int input = ::open(pipe.c_str(), O_WRONLY | O_CLOEXEC);
  REQUIRE(::write(input, "lost\n", 5) == 5);
  REQUIRE(becomes("committed_offset", 2));
  nodes.node(2).kill_now();
  REQUIRE(becomes("main", 0));
  nodes.node(3).start();
  cli.ok({"cluster", "elect", "t", "0", "--to", "3", "--accept-data-loss"});
  REQUIRE(::write(input, "next\n", 5) == 5);
  ::close(input);

  CHECK(producer->wait().value_or(-1) == kRefused);
  check_error_text(producer->err(), ErrorCode::kAcknowledgedLost);
  CHECK(producer->out().empty());
  CHECK(cli.ok({"read", "t"}) == "kept\n");
  CHECK(becomes("discarded", 1));
}

}  // namespace
}  // namespace andyx::test::cli_safety_test
