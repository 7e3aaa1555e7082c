// The data, the command line and the clients of a released version, with today's server.
#include <doctest/doctest.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/environment.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test {
namespace {

constexpr std::uint16_t kFirstPort = 26'811;  // of the cluster, whose nodes know each other by it
constexpr int kOldestServedLevel = 5, kCurrentLevel = 6;

std::string from_environment(const char* name) {
  const char* value = std::getenv(name);
  REQUIRE_MESSAGE(value != nullptr, name, " is not set");
  return value;
}

constexpr int kSkipped = 77;  // the exit status that meson reports as a skip

[[noreturn]] void skip(const std::string& reason) {
  std::printf("skipped: %s\n", reason.c_str());
  std::exit(kSkipped);
}

bool is_before_0_3_0() {
  const std::string folder = from_environment("ANDYX_RELEASED");
  return folder.ends_with("2251891") || folder.ends_with("9cef01d");
}

// Its folder, unpacked.
struct Released {
  TempDir directory;

  Released() {
    const std::string folder = from_environment("ANDYX_RELEASED");
    for (const char* archive : {"data.tar.xz", "expected.tar.xz"}) {
      const auto unpacked =
          run_command({.argv = {"tar", "-xf", folder + '/' + archive, "-C", directory.path()}});
      REQUIRE_MESSAGE(unpacked.exit_code == 0, unpacked.err);
    }
  }

  std::string expected(const std::string& name) const {
    return sorted(read_file(directory.file("exp/" + name + ".json")));
  }
  ServerOptions node(const std::string& name, Words flags = {}) const {
    return {.flags = std::move(flags), .environment = {}, .data_dir = directory.file(name)};
  }
  ServerOptions cluster_node(int id, const Words& flags = {}) const {
    ServerOptions options =
        node("c" + std::to_string(id), with({"--node-id", std::to_string(id)}, flags));
    options.port = static_cast<std::uint16_t>(kFirstPort + id - 1);
    return options;
  }

  // Returns the environment of a server whose clock shows an hour after the stored backups, so that
  // nothing in the data has expired or become due.
  Words with_original_clock() const {
    const std::string name =
        std::filesystem::path(files_in(directory.file("objects/backups")).back()).filename();
    // The name starts with NUMBER-RANDOM-MICROSECONDS.
    const std::chrono::microseconds then(
        std::stoll(name.substr(name.find('-', name.find('-') + 1) + 1)));
    const std::int64_t shift_us =
        (then + std::chrono::hours(1) - std::chrono::system_clock::now().time_since_epoch()) /
        std::chrono::microseconds(1);
    const std::string path = directory.file("clock-shift");
    write_file(path, {reinterpret_cast<const char*>(&shift_us), sizeof shift_us});
    return with_preloaded(required_variable("ANDYX_CLOCK_SHIM"), {"CLOCK_SHIM_FILE=" + path});
  }

  // Partitions are read beside each other.
  static std::string sorted(const std::string& text) {
    std::vector<std::string> lines = split_lines(text);
    std::ranges::sort(lines);
    std::string joined;
    for (const std::string& line : lines) joined += line + '\n';
    return joined;
  }
};

int feature_level(const Cli& cli) {
  return cli.json({"cluster", "status"}).at("feature_level").get<int>();
}

// A node must have upgraded its data by the time at which it serves.
void start_upgraded(ServerProcess& server) {
  server.start();
  CHECK(feature_level(Cli(server)) >= kOldestServedLevel);
}

void run_offline(const Words& command, const ServerProcess& server) {
  const auto result = run_command(
      {.argv = with(with({server_binary()}, command), {"--data-dir", server.data_dir()})});
  REQUIRE_MESSAGE(result.exit_code == 0, result.err);
}

std::string find_cli_archive() {
  std::string path = from_environment("ANDYX_RELEASED_BINARIES") + "/andyx-cli.xz";
  if (std::filesystem::exists(path)) return path;
  skip("the released programs are missing; run tools/support/released-programs");
}

// Removes the member that 0.3.0 added for repeated headers. Everything else must be as released.
std::string without_header_lists(const std::string& text) {
  std::string kept;
  for (std::string line : split_lines(text)) {
    if (const auto at = line.find(R"(,"header_list":[)"); at != std::string::npos)
      line.erase(at, line.find(R"(,"payload)", at) - at);
    kept += line + '\n';
  }
  return kept;
}

void check_messages(const Released& released, const ServerProcess& server) {
  const Cli cli(server);
  const auto read = [&](const std::string& topic) {
    const std::string printed = cli.ok({"read", topic, "--print", "json"});
    return Released::sorted(is_before_0_3_0() ? without_header_lists(printed) : printed);
  };
  CHECK(read("shop/orders/web/placed") == released.expected("all"));
  for (const char* topic : {"plain", "jobs", "jobs.dead"})
    CHECK(read(topic) == released.expected(topic));
  CHECK(cli.json({"subscription", "describe", "shop/orders/web/placed", "billing"})
            .at("lag_messages") == 3'800);
}

TEST_CASE("a stopped node's data is there, whole, also after another start" *
          doctest::test_suite("data")) {
  const Released released;
  ServerProcess server(
      {.flags = {}, .environment = {}, .data_dir = released.directory.file("one")});
  SUBCASE("in the same cluster") {}
  SUBCASE("in a fork") { run_offline({"metadata", "fork"}, server); }
  for (int start = 0; start < 2; ++start) {
    start_upgraded(server);
    check_messages(released, server);
    CHECK(server.terminate() == 0);
  }
}

TEST_CASE("a killed node's data is there" * doctest::test_suite("data")) {
  const Released released;
  ServerProcess server(
      {.flags = {}, .environment = {}, .data_dir = released.directory.file("one-killed")});
  start_upgraded(server);
  const Cli cli(server);
  const Json topics = cli.json({"topic", "list"}).at("topics");
  CHECK_FALSE(topics.empty());
  for (const Json& topic : topics) {
    std::size_t stored = 0;
    const std::string name = topic.at("topic");
    const Json described = cli.json({"topic", "describe", name});
    for (const Json& partition : described.at("partitions"))
      stored += partition.at("committed_offset").get<std::size_t>();
    if (name.ends_with("/purged")) stored -= 50;  // Its log starts at this offset.
    CHECK(stored > 0);
    CHECK(cli.json_lines({"read", name}).size() == stored);
  }
}

std::vector<std::unique_ptr<ServerProcess>> start_cluster(const Released& released, int size,
                                                          const Words& flags = {}) {
  std::vector<std::unique_ptr<ServerProcess>> nodes;
  for (int id = 1; id <= size; ++id)
    nodes.emplace_back(std::make_unique<ServerProcess>(released.cluster_node(id, flags)))->launch();
  for (const auto& node : nodes) node->wait_ready();
  return nodes;
}

TEST_CASE("a cluster goes on from its data" * doctest::test_suite("data")) {
  const Released released;
  const auto nodes = start_cluster(released, 3);
  const Cli cli(*nodes.back());
  CHECK(feature_level(cli) >= kOldestServedLevel);
  CHECK(wait_until([&] { return cli.json({"cluster", "status"}).at("status") == "online"; }));
  CHECK(cli.json_lines({"read", "ledger"}).size() == 3'000);
  CHECK(wait_until([&] { return feature_level(cli) == kCurrentLevel; }));
}

void check_ledger_continues(const Cli& cli) {
  CHECK(wait_until([&] { return split_lines(cli.run({"read", "ledger"}).out).size() == 3'000; }));
  cli.ok({"produce", "ledger"}, "new\n");
  CHECK(cli.json_lines({"read", "ledger"}).size() == 3'001);
}

TEST_CASE("a cluster is upgraded and serves although a node never starts" *
          doctest::test_suite("data")) {
  const Released released;
  const auto nodes = start_cluster(released, 2);
  for (const auto& node : nodes) CHECK(feature_level(Cli(*node)) == kOldestServedLevel);
  // Releases before 0.7.0 leave no proof of a clean stop, so a main can be waiting for node 3.
  const Cli cli(*nodes.back());
  REQUIRE(wait_until([&] {
    return cli.run({"cluster", "replace", "3", "--accept-data-loss", "--yes"}).exit_code == kDone;
  }));
  check_ledger_continues(cli);
}

TEST_CASE("one node of a cluster continues after a forced recovery" * doctest::test_suite("data")) {
  const Released released;
  ServerProcess survivor(released.cluster_node(1));
  run_offline({"metadata", "force-recover", "--accept-data-loss"}, survivor);
  start_upgraded(survivor);
  // In some releases, the node left the in-sync sets when the stored cluster was stopped.
  const Cli cli(survivor);
  cli.ok({"topic", "settings", "ledger", "--set", "min-in-sync=1"});
  const Json topic = cli.json({"topic", "describe", "ledger"});
  for (std::size_t partition = 0; partition < topic.at("partitions").size(); ++partition) {
    if (topic.at("partitions").at(partition).at("main") != 1)
      cli.ok({"cluster", "elect", "ledger", std::to_string(partition), "--to", "1",
              "--accept-data-loss", "--yes"});
  }
  check_ledger_continues(cli);
}

// Returns a hash for each file in a directory, and 0 for each subdirectory.
std::map<std::string, std::size_t> hashes_in(const std::string& directory) {
  std::map<std::string, std::size_t> hashes;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    hashes[entry.path()] =
        entry.is_directory() ? 0 : std::hash<std::string>{}(read_file(entry.path()));
  }
  return hashes;
}

// Starts a node that must refuse its directory. Calls `meanwhile` until the node has exited.
void check_refuses(const ServerOptions& options, const Words& steps, const auto& meanwhile) {
  const auto before = hashes_in(options.data_dir);
  ServerProcess server(options);
  server.launch();
  REQUIRE(wait_until([&] {
    meanwhile();
    return !server.running();
  }));
  CHECK(server.process().wait() == 1);
  const std::string log = server.log();
  for (const std::string& expected : with(steps, {"unsupported_version"}))
    CHECK_MESSAGE(log.contains(expected), log);
  CHECK(hashes_in(options.data_dir) == before);
}

TEST_CASE("a node refuses to hold the upgrade of older data, and changes no byte" *
          doctest::test_suite("refusals")) {
  const Released released;
  const Words hold{"--hold-upgrade"};
  for (const ServerOptions& options :
       {released.node("one", hold), released.node("one-killed", hold),
        released.cluster_node(1, hold)}) {
    CAPTURE(options.data_dir);
    check_refuses(options, {"cluster upgrade finish", "without --hold-upgrade"}, [] {});
  }
}

// Node 2 of the stored cluster, as far as a starting node sees it: it answers Hello and Ping, and
// closes the connection at any other request.
class OldPeer {
 public:
  OldPeer(std::string version, unsigned ability_count)
      : version_(std::move(version)), abilities_((std::uint64_t{1} << ability_count) - 1) {
    listener_.set_option(SO_REUSEADDR);
    REQUIRE(listener_.bind(kFirstPort + 1));
    REQUIRE(listener_.listen(SOMAXCONN));
  }

  // Answers the requests that have arrived.
  void serve() {
    pollfd waiting{.fd = listener_.fd(), .events = POLLIN, .revents = 0};
    while (poll(&waiting, 1, 0) == 1)
      connections_.push_back(std::make_unique<RawConnection>(listener_.accept()));
    std::erase_if(connections_, [this](const auto& connection) { return !answer(*connection); });
  }

 private:
  bool answer(RawConnection& connection) const {
    while (const auto request = connection.receive(Millis(1))) {
      const std::uint64_t id = request->frame->correlation_id();
      if (const auto* hello = request->as<protocol::Hello>()) {
        connection.send(make_frame<protocol::HelloReply>(id, [&](Builder& builder) {
          const char* cluster = hello->cluster_id() == nullptr ? "" : hello->cluster_id()->c_str();
          return protocol::CreateHelloReplyDirect(builder, 3, version_.c_str(), cluster, 2, 1,
                                                  1U << 20, 1U << 19, 60'000, false, abilities_);
        }));
      } else if (request->as<protocol::Ping>() != nullptr) {
        connection.send(make_frame<protocol::Pong>(
            id, [](Builder& builder) { return protocol::CreatePong(builder); }));
      } else {
        return false;
      }
    }
    return !connection.closed();
  }

  std::string version_;
  std::uint64_t abilities_;
  PlainSocket listener_;
  std::vector<std::unique_ptr<RawConnection>> connections_;
};

TEST_CASE("a node refuses to upgrade older data beside an older peer, and changes no byte" *
          doctest::test_suite("refusals")) {
  const Released released;
  // A peer of 0.7.0 may be holding the cluster at its old level.
  for (const auto& [version, ability_count] : {std::pair{"0.6.0", 15U}, std::pair{"0.7.0", 17U}}) {
    OldPeer peer(version, ability_count);
    check_refuses(released.cluster_node(1), {"0.7.0", "cluster upgrade finish", "stop all nodes"},
                  [&] { peer.serve(); });
  }
}

TEST_CASE("purges, delayed messages and dead letters keep their state" *
          doctest::test_suite("metadata")) {
  const Released released;
  ServerProcess server(
      {.flags = {}, .environment = {}, .data_dir = released.directory.file("one")});
  server.start();
  const Cli cli(server);
  for (const char* topic : {"purged", "delayed"})
    CHECK(Released::sorted(cli.ok({"read", topic, "--print", "json"})) == released.expected(topic));
  cli.ok({"produce", "jobs"}, "new\n");
  CHECK(cli.ok({"consume", "jobs", "-s", "w", "--answer", "unack", "--max-deliveries", "1",
                "--count", "1"}) == "new\n");
  CHECK(wait_until([&] { return cli.ok({"read", "jobs.dead"}) == "poison\nfine\nnew\n"; }));
}

TEST_CASE("users and tokens keep their secrets and permissions" * doctest::test_suite("metadata")) {
  const Released released;
  ServerProcess server(
      {.flags = {"--require-auth"}, .environment = {}, .data_dir = released.directory.file("one")});
  server.start();
  const Cli cli(server);
  const std::string password = released.directory.file("password");
  write_file(password, "a good password\n");
  for (const Words& user : {Words{"--user", "alice", "--password-file", password},
                            Words{"--token-file", released.directory.file("exp/token")}}) {
    CHECK(cli.json_lines(with(user, {"read", "shop/orders/web/placed"})).size() == 5'000);
    cli.refused(ErrorCode::kUnauthorized, with(user, {"read", "plain"}));
  }
}

TEST_CASE("its metadata backup can be restored" * doctest::test_suite("metadata")) {
  const Released released;
  ServerProcess server;
  run_offline({"metadata", "restore", released.directory.file("exp/metadata.backup")}, server);
  start_upgraded(server);
  const Cli cli(server);
  CHECK(cli.json({"topic", "describe", "shop/orders/web/placed"}).at("partition_count") == 4);
  CHECK(cli.json({"user", "list"}).at("users").size() == 1);
}

TEST_CASE("its metadata backup can be restored next to its messages" *
          doctest::test_suite("metadata")) {
  const Released released;
  ServerProcess server(released.node("one"));
  run_offline({"metadata", "restore", released.directory.file("exp/metadata.backup"), "--force"},
              server);
  start_upgraded(server);
  check_messages(released, server);
}

TEST_CASE("a node whose metadata is in SQLite continues" * doctest::test_suite("metadata")) {
  const Released released;
  const std::string store = "odbc:Driver=SQLite3;Database=" + released.directory.file("sql.sqlite");
  ServerProcess server({.flags = {"--metadata-store", store},
                        .environment = {},
                        .data_dir = released.directory.file("sql")});
  start_upgraded(server);
  const Cli cli(server);
  cli.ok({"produce", "plain"}, "new\n");
  CHECK(cli.json_lines({"read", "plain"}).size() == 1'001);
}

// Returns the sorted `total` of the Avro messages that a command prints.
std::vector<int> totals_of(const Cli& cli, const Words& command) {
  std::vector<int> totals;
  for (const Json& message : cli.json_lines(with(command, {"--decode"})))
    totals.push_back(message.at("decoded").at("total").get<int>());
  std::ranges::sort(totals);
  return totals;
}

std::vector<int> numbers_between(int first, int last) {
  std::vector<int> numbers;
  for (int number = first; number <= last; ++number) numbers.push_back(number);
  return numbers;
}

// Checks the tiered topic, its schema and its filter. Then checks that today's backups continue the
// released ones, by restoring the topic from a new one.
void check_tiered_orders(ServerProcess& server) {
  start_upgraded(server);
  const Cli cli(server);
  CHECK(totals_of(cli, {"read", "orders"}) == numbers_between(1, 20'000));
  CHECK(totals_of(cli, {"consume", "orders", "-s", "large", "--no-create", "--count", "100"}) ==
        numbers_between(19'901, 20'000));
  cli.ok({"produce", "orders", "--encode"}, "{\"total\":20001}\n");
  cli.ok({"backup", "create"});

  REQUIRE(server.terminate() == 0);
  server.start();
  cli.ok({"backup", "restore-topic", "orders", "--as", "copy"});
  for (const char* topic : {"orders", "copy"})
    CHECK(totals_of(cli, {"read", topic}) == numbers_between(1, 20'001));
}

TEST_CASE("a node with two disks and tiered messages continues" * doctest::test_suite("tiered")) {
  const Released released;
  ServerProcess server({.flags = {"--disks", released.directory.file("disk2"), "--object-store",
                                  "file://" + released.directory.file("objects")},
                        .environment = {},
                        .data_dir = released.directory.file("tiered")});
  check_tiered_orders(server);
}

TEST_CASE("a cluster can be restored from its object store alone" * doctest::test_suite("tiered")) {
  const Released released;
  const std::string store = "file://" + released.directory.file("objects");
  ServerProcess server({.flags = {"--object-store", store}, .environment = {}, .data_dir = {}});
  run_offline({"backup", "restore", "--object-store", store, "--take-over"}, server);
  check_tiered_orders(server);
}

TEST_CASE("a topic can be restored from a backup that it wrote" * doctest::test_suite("tiered")) {
  const Released released;
  const std::string objects = released.directory.file("objects");
  const std::string newest = std::to_string(files_in(objects + "/backups").size());
  ServerOptions options = released.node("tiered", {"--disks", released.directory.file("disk2"),
                                                   "--object-store", "file://" + objects});
  options.environment = released.with_original_clock();
  ServerProcess server(options);
  start_upgraded(server);
  const Cli cli(server);
  cli.ok({"backup", "restore-topic", "orders", "--as", "copy", "--backup", newest});
  CHECK(totals_of(cli, {"read", "copy"}) == numbers_between(1, 20'000));
}

TEST_CASE("sorted extents, keys, outputs and controls keep their state" *
          doctest::test_suite("keys")) {
  const Released released;
  ServerProcess server(
      {.flags = {}, .environment = {}, .data_dir = released.directory.file("keys")});
  SUBCASE("in the same cluster") {}
  SUBCASE("in a fork") { run_offline({"metadata", "fork"}, server); }
  for (const char* subscription : {"first-start", "second-start"}) {
    CAPTURE(subscription);
    start_upgraded(server);
    const Cli cli(server);
    const auto numbers_in = [&](const std::string& topic) {
      std::vector<int> numbers;
      for (const std::string& line : split_lines(cli.ok({"read", topic})))
        numbers.push_back(std::stoi(line));
      std::ranges::sort(numbers);
      return numbers;
    };
    cli.ok({"apply", released.directory.file("exp/keys.toml"), "--dry-run", "--check"});
    CHECK(numbers_in("wide") == numbers_between(0, 11'999));
    CHECK(numbers_in("outputs") == numbers_between(1, 10));
    CHECK(cli.ok({"key", "get", "settings", "k5"}) == "v2005\n");
    cli.refused(ErrorCode::kUnknownKey, {"key", "get", "settings", "k7"});
    cli.refused(ErrorCode::kProtected, {"topic", "delete", "settings"});
    CHECK(cli.json({"subscription", "describe", "jobs", "paused"}).at("paused") == true);
    CHECK(cli.ok({"consume", "reminders", "-s", subscription, "--from", "earliest", "--count",
                  "1"}) == "kept\n");
    CHECK(wait_until([&] {
      return cli.json({"subscription", "describe", "reminders", subscription}).at("lag_messages") ==
             0;
    }));
    cli.ok({"subscription", "delete", "reminders", subscription});
    CHECK(server.terminate() == 0);
  }
}

TEST_CASE("key versions, jobs and mutes keep their state" * doctest::test_suite("jobs")) {
  const Released released;
  ServerOptions options = released.node("jobs");
  options.environment = released.with_original_clock();
  ServerProcess server(options);
  start_upgraded(server);
  const Cli cli(server);
  cli.ok({"apply", released.directory.file("exp/jobs.toml"), "--dry-run", "--check"});
  CHECK(cli.ok({"key", "get", "locks", "billing", "--print", "json"}) == released.expected("lock"));

  CHECK(cli.ok({"consume", "tasks", "-s", "workers", "--no-create", "--count", "1"}) ==
        "running\n");
  const auto queue = [&] { return cli.json({"subscription", "describe", "tasks", "workers"}); };
  CHECK(wait_until([&] { return queue().at("lag_messages") == 0; }));
  CHECK(queue().at("partitions").at(0).at("delayed") == 1);
  CHECK(cli.ok({"read", "tasks.dead"}) == "bad\n");

  // The mute is for a code that this version does not report.
  const auto mutes = [&] { return cli.json({"problems"}).at("mutes"); };
  CHECK(mutes().at(0).at("problem") == "node_note");
  cli.ok({"problems", "unmute", "node_note"});
  CHECK(wait_until([&] { return mutes().empty(); }));
}

TEST_CASE("its command line works with this server" * doctest::test_suite("cli")) {
  const std::string archive = find_cli_archive();
  const TempDir directory;
  const std::string program = directory.file("andyx-cli");
  const auto unpacked = run_command({.argv = {"xz", "-dc", archive}, .stdout_path = program});
  REQUIRE_MESSAGE(unpacked.exit_code == 0, unpacked.err);
  std::filesystem::permissions(program, std::filesystem::perms::owner_all);
  ServerProcess server;
  server.start();
  const auto run = [&](std::vector<std::string> words, std::string input = {}) {
    words.insert(words.begin(), {program, "--server", server.address()});
    const auto result = run_command({.argv = words, .input = std::move(input)});
    CHECK_MESSAGE(result.exit_code == 0, result.err);
    return result.out;
  };
  run({"topic", "create", "t", "--partitions", "2"});
  run({"produce", "t"}, "a\nb\nc\n");
  CHECK(Released::sorted(run({"read", "t"})) == "a\nb\nc\n");
  CHECK(Released::sorted(run({"consume", "t", "--subscription", "s", "--from", "earliest",
                              "--count", "3"})) == "a\nb\nc\n");
  run({"tenant", "describe", "default"});
  Cli(server).ok({"tenant", "settings", "default", "--set", "quota-bytes-in=10000", "--set",
                  "quota-bytes-out=10000"});
  const std::string long_lines = std::string(30'000, 'a') + '\n' + std::string(30'000, 'b') + '\n';
  run({"produce", "slow"}, long_lines);
  CHECK(run({"read", "slow"}) == long_lines);
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
           {"topic", "list"},
           {"topic", "describe", "t"},
           {"subscription", "describe", "t", "s"},
           {"retention", "set", "default/default/default/t", "--retention-size", "10MB"},
           {"cluster", "status"},
           {"cluster", "nodes"},
           {"node", "status"},
           {"topic", "delete", "t"}}) {
    run(words);
  }
}

TEST_CASE("a program against its C++ API works with this client and server" *
          doctest::test_suite("cpp")) {
  ServerProcess server;
  server.start();
  const auto result =
      run_command({.argv = {from_environment("ANDYX_RELEASED_PROGRAM"), server.address()}});
  CHECK_MESSAGE(result.exit_code == 0, result.out, result.err);
  CHECK(result.out == "ok\n");
}

void check_client(const std::string& language) {
  const std::filesystem::path folder = from_environment("ANDYX_RELEASED");
  auto directory = std::make_unique<TempDir>();
  const auto built = run_command({.argv = {folder.parent_path() / "build-client", language,
                                           folder.filename(), directory->path()}},
                                 Millis(200'000));
  if (built.exit_code == kSkipped) {
    directory.reset();
    skip(built.err);
  }
  REQUIRE_MESSAGE(built.exit_code == 0, built.err);

  NodeGroup nodes({.size = 3});
  const Cli cli(nodes.node(1));
  cli.ok({"topic", "create", "plain", "--replication-factor", "3"});
  const auto result =
      run_command({.argv = {directory->file("client"), nodes.node(2).address(), "plain"}});
  REQUIRE_MESSAGE(result.exit_code == 0, result.err);
  CHECK(cli.json({"subscription", "describe", "plain", "released"}).at("lag_messages") == 0);
  CHECK(std::stoi(result.out) >= 2);  // the replicas that had a message at its acknowledgement
}

TEST_CASE("its Python client works with this server" * doctest::test_suite("python")) {
  check_client("python");
}

TEST_CASE("its Go client works with this server" * doctest::test_suite("go")) {
  check_client("go");
}

}  // namespace
}  // namespace andyx::test
