// What operators and readers see while nodes of a real cluster are offline.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"

namespace andyx::test::cluster_health_test {
namespace {

// Three nodes in three zones. Node 1 is the controller, and serves HTTP.
struct HealthyCluster {
  HealthyCluster() {
    nodes.start(1, {"--zone", "z1", "--http-listen", "127.0.0.1:" + std::to_string(http_port)});
    for (const int id : {2, 3}) nodes.start(id, {"--zone", "z" + std::to_string(id)});
    settle(cli());
    await_health();
  }

  Cli cli() { return Cli(nodes.node(1)); }
  Json status() { return cli().json({"cluster", "status"}); }
  void await_health() {
    REQUIRE(
        wait_until([&] { return cli().run({"cluster", "status", "--check"}).exit_code == kDone; }));
  }
  void kill(int id) {
    nodes.node(id).kill_now();
    REQUIRE(wait_until([&] { return status().at("nodes").at(id - 1).at("alive") == false; }));
  }
  // Creates the topic t with one replica of each partition, and two partitions on each node. Every
  // partition has one message, which is its index. Returns the partitions on node 3.
  std::vector<int> create_unreplicated() {
    cli().ok({"cluster", "balance", "--pause"});
    find_keys();
    const Json topic =
        cli().json({"topic", "create", "t", "--partitions", "6", "--replication-factor", "1"});
    std::vector<int> on_third;
    for (const Json& partition : topic.at("partitions")) {
      const int index = partition.at("partition");
      produce(index, std::to_string(index));
      if (partition.at("main") == 3) on_third.push_back(index);
    }
    REQUIRE(on_third.size() == 2);
    return on_third;
  }
  // Finds a key for each of six partitions.
  void find_keys() {
    cli().ok({"topic", "create", "probe", "--partitions", "6"});
    for (int key = 0; keys.size() < 6 && key < 100; ++key) {
      const Answer stored =
          http("/topics/probe/messages", {"-H", "Andyx-Key: " + std::to_string(key), "-d", "x"});
      keys[stored.json().at("partition").get<int>()] = std::to_string(key);
    }
    cli().ok({"topic", "delete", "probe"});
  }
  void produce(int partition, const std::string& payload) {
    cli().ok({"produce", "t", "--key", keys.at(partition)}, payload + '\n');
  }
  Answer http(const std::string& path, const Words& options = {}) const {
    return ask_url("http://127.0.0.1:" + std::to_string(http_port) + "/api/v3" + path, options);
  }

  const std::uint16_t http_port = free_port();
  NodeGroup nodes{{.failover = true}};
  std::map<int, std::string> keys;  // by partition
};

std::vector<std::string> payloads(const Json& response) {
  std::vector<std::string> found;
  for (const Json& message : response.at("messages")) found.push_back(message.at("payload"));
  return found;
}

// Returns the payloads of HealthyCluster::create_unreplicated() in the other partitions.
std::vector<std::string> payloads_except(const std::vector<int>& partitions) {
  std::vector<std::string> expected;
  for (int index = 0; index < 6; ++index) {
    if (std::ranges::count(partitions, index) == 0) expected.push_back(std::to_string(index));
  }
  return expected;
}

TEST_CASE("status shows versions and zones, and nothing outdated about a dead node") {
  HealthyCluster cluster;
  // The first node announces its zone after it has raised the feature level.
  CHECK(wait_until([&] { return cluster.status().at("nodes")[0].at("zone") == "z1"; }));
  const Json healthy = cluster.http("/clusters").json();
  CHECK(healthy.at("voters") == Json{1, 2, 3});
  CHECK(healthy.at("zone_violations") == 0);
  const Json version = cluster.cli().json({"node", "status"}).at("server_version");
  for (const Json& node : healthy.at("nodes")) {
    CHECK(node.at("server_version") == version);
    CHECK(node.at("feature_level") == healthy.at("feature_level"));
    CHECK(node.at("zone") == "z" + node.at("node_id").dump());
  }
  for (const char* command : {"status", "nodes"}) {
    const std::string table = cluster.cli().ok({"cluster", command});
    CHECK(table.contains(" z2 "));
    CHECK(table.contains(version.get<std::string>()));
  }

  const int partition = cluster.create_unreplicated().front();
  cluster.produce(partition, std::string(100'000, 'x'));
  REQUIRE(wait_until([&] { return cluster.status().at("nodes")[2].at("in_rate") > 0; }));
  cluster.kill(3);
  const Json degraded = cluster.status();
  CHECK(degraded.at("healthy") == false);
  CHECK(degraded.at("nodes")[2].at("in_rate").is_null());
  CHECK(degraded.at("nodes")[2].at("server_version") == version);
  CHECK(degraded.at("metadata_store").get<std::string>().contains("does not tolerate"));
  const CommandResult checked = cluster.cli().run({"cluster", "status", "--check"});
  CHECK(checked.exit_code == kRefused);
  CHECK(degraded.at("notes").size() > 1);
  for (const Json& note : degraded.at("notes"))
    CHECK(checked.out.contains("\nnote: " + note.get<std::string>() + '\n'));

  cluster.nodes.node(2).kill_now();
  Json leaderless;
  REQUIRE(wait_until([&] {
    leaderless = cluster.status();
    return leaderless.at("status") == "offline";
  }));
  CHECK(leaderless.at("nodes")[0].at("status") == "online");
  CHECK(leaderless.at("nodes")[1].at("status") == "unknown");
  CHECK_FALSE(leaderless.at("note").get<std::string>().contains("force-recover"));
}

TEST_CASE("safe-to-stop --wait waits for a node to return, but not in vain") {
  HealthyCluster cluster;
  const Cli cli = cluster.cli();
  cli.ok({"topic", "create", "replicated"});
  cluster.kill(3);
  CHECK(cli.run({"cluster", "safe-to-stop", "2", "--wait", "--wait-timeout", "300"}).exit_code ==
        kTimedOut);
  const auto waiting = cli.start({"cluster", "safe-to-stop", "2", "--wait"});
  REQUIRE(wait_until([&] { return waiting->err().contains("waiting: "); }));
  cluster.nodes.node(3).start();
  CHECK(waiting->wait() == kDone);

  cli.ok({"topic", "create", "unreplicated", "--partitions", "6", "--replication-factor", "1"});
  const CommandResult hopeless =
      cli.run({"--output", "json", "cluster", "safe-to-stop", "2", "--wait"});
  CHECK(hopeless.exit_code == kRefused);
  CHECK(Json::parse(hopeless.out).at("permanent") == true);
  CHECK(cluster.http("/clusters/nodes/2/stop-advice").json().at("permanent") == true);
}

TEST_CASE("drain --wait ends when the node is empty, or says how to proceed") {
  HealthyCluster cluster;
  const Cli cli = cluster.cli();
  cluster.create_unreplicated();
  CHECK(cli.json({"cluster", "drain", "2", "--wait"}).at("drained") == true);
  CHECK(cluster.status().at("nodes")[1].at("copies") == 0);
  CHECK(cli.run({"cluster", "drain", "2", "--wait", "--off"}).exit_code == kWrongUsage);

  cluster.kill(3);
  const CommandResult blocked = cli.run({"cluster", "drain", "3", "--wait"});
  CHECK(blocked.exit_code == kRefused);
  CHECK(blocked.out.contains("cluster replace 3 --accept-data-loss"));
  CHECK(cli.ok({"cluster", "drain", "3"}).contains("cluster replace 3 --accept-data-loss"));
  cli.ok({"topic", "delete", "t"});
  cli.ok({"cluster", "drain", "3", "--wait"});
}

TEST_CASE("read returns the other partitions and names those that are offline") {
  HealthyCluster cluster;
  const Cli cli = cluster.cli();
  const std::vector<int> offline = cluster.create_unreplicated();
  cluster.kill(3);
  // A read that waited for this timeout would outlast the test's deadline.
  const Words read{"--timeout", "600000", "read", "t"};
  for (const Words& words :
       {read, with(read, {"--last", "10"}), with(read, {"--from", "offset:0"})}) {
    const CommandResult result = cli.run(words);
    CHECK(result.exit_code == kTimedOut);
    CHECK(sorted_lines(result.out) == payloads_except(offline));
    CHECK(result.err.contains("offline partitions " + std::to_string(offline.front())));
  }
  const std::string online = payloads_except(offline).front();
  CHECK(cli.ok({"read", "t", "--partition", online}) == online + '\n');

  const auto following = cli.start(with(read, {"--follow", "--count", "6"}));
  REQUIRE(wait_until([&] { return split_lines(following->out()).size() == 4; }));
  cluster.nodes.node(3).start();
  CHECK(following->wait() == kDone);
  CHECK(sorted_lines(following->out()) == payloads_except({}));
}

TEST_CASE("read --follow continues when partitions go offline") {
  HealthyCluster cluster;
  const std::vector<int> offline = cluster.create_unreplicated();
  const auto following =
      cluster.cli().start({"--timeout", "3000", "read", "t", "--follow", "--count", "7"});
  REQUIRE(wait_until([&] { return split_lines(following->out()).size() == 6; }));
  cluster.kill(3);
  REQUIRE(wait_until([&] { return following->err().contains("offline partitions"); }));
  cluster.produce(std::stoi(payloads_except(offline).front()), "later");
  CHECK(following->wait() == kTimedOut);
  CHECK(following->out().ends_with("later\n"));
}

TEST_CASE(
    "HTTP with partial=true skips offline partitions, and next misses none of their messages") {
  HealthyCluster cluster;
  const std::vector<int> offline = cluster.create_unreplicated();
  const std::string messages = "/topics/t/messages?";
  const auto get = [&](const std::string& query) { return cluster.http(messages + query).json(); };
  CHECK_FALSE(get("count=1").contains("offline_partitions"));
  CHECK(get("partial=true").at("offline_partitions").empty());
  cluster.kill(3);

  const Json earliest = get("partial=true");
  CHECK(payloads(earliest) == payloads_except(offline));
  CHECK(earliest.at("offline_partitions") == Json(offline));
  const std::string first = std::to_string(offline.front()),
                    second = std::to_string(offline.back());
  CHECK(cluster.http(messages + "partial=true&format=lines")
            .head.contains("Andyx-Offline-Partitions: " + first + ',' + second));
  CHECK(get("partial=true&partition=" + second).at("offline_partitions") == Json{offline.back()});
  const Json latest = get("partial=true&from=latest&wait_ms=10");
  const Json from_offset = get("partial=true&from=offset:1");
  const Json from_time = get("partial=true&from=-1h");
  const auto next = [](const Json& response) {
    return "next=" + response.at("next").get<std::string>();
  };
  CHECK(get("partial=true&" + next(latest)).at("next") == latest.at("next"));
  CHECK(cluster.http(messages + "next=t,0").status == 400);

  cluster.nodes.node(3).start();
  cluster.produce(offline.front(), "new");
  cluster.await_health();
  for (const Json& response : {earliest, from_time})
    CHECK(payloads(get(next(response))) == Words{first, "new", second});
  for (const Json& response : {latest, from_offset})
    CHECK(payloads(get(next(response))) == Words{"new"});
}

TEST_CASE("replace lists what would be lost, and needs a flag to accept it") {
  HealthyCluster cluster;
  const Cli cli = cluster.cli();
  const std::vector<int> lost = cluster.create_unreplicated();
  cli.refused(ErrorCode::kUnknownNode, {"cluster", "replace", "9"});
  cli.refused(ErrorCode::kBadArgument, {"cluster", "replace", "3", "--accept-data-loss"});
  cluster.kill(3);
  const CommandResult refused = cli.run({"cluster", "replace", "3"});
  CHECK(refused.exit_code == kRefused);
  CHECK(refused.err.contains("data_loss"));
  for (const int partition : lost)
    CHECK(refused.err.contains("/t partition " + std::to_string(partition)));
  CHECK(cluster.status().at("nodes")[2].at("note") == "");
  CHECK(cli.json({"cluster", "replace", "3", "--accept-data-loss"}).at("data_loss") == true);
  CHECK(cluster.status().at("nodes")[2].at("note") != "");
  cli.ok({"topic", "delete", "t"});
  CHECK(cli.json({"cluster", "replace", "3"}).at("data_loss") == false);
}

TEST_CASE("the default tenant can be configured before it has a topic") {
  ServerProcess server;
  server.start();
  const Cli cli(server);
  const Json defaults = cli.json({"tenant", "settings", "default"});
  CHECK(cli.json({"tenant", "list"}).at("tenants").empty());
  cli.refused(ErrorCode::kUnknownScope, {"tenant", "settings", "other"});
  SUBCASE("settings") {
    cli.ok({"tenant", "settings", "default", "--set", "default-partitions=4"});
    cli.ok({"produce", "t"}, "a\n");
    CHECK(cli.json({"topic", "describe", "t"}).at("partitions").size() == 4);
  }
  SUBCASE("retention") {
    cli.ok({"retention", "set", "default", "--retention-size", "1000000000B"});
    CHECK(cli.json({"retention", "describe", "default"}).at("retention_origin") == "default");
    CHECK(cli.json({"tenant", "settings", "default"}).at("settings") == defaults.at("settings"));
  }
}

}  // namespace
}  // namespace andyx::test::cluster_health_test
