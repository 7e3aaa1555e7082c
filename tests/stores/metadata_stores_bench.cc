// What a store for the metadata costs a cluster, for each of them: the time of one change beside
// that of one durable write by the store's own client, and how long 10,000 partitions lack a main
// when a node dies. Figures, not a test: `meson test -C build --benchmark --verbose`.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "server/stores/odbc_connection.h"
#include "server/stores/redis_connection.h"
#include "tests/integration/support/databases.h"
#include "tests/integration/support/three_nodes.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test {
namespace {

constexpr int kRounds = 5, kWritesPerRound = 60;
constexpr std::uint32_t kPartitions = 10'000;

double ms_of(const std::function<void()>& work) {
  const auto begun = Clock::now();
  work();
  return std::chrono::duration<double, std::milli>(Clock::now() - begun).count();
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values.at(values.size() / 2);
}

client::Client connect(const std::string& servers) {
  auto client = client::Client::connect({.servers = {servers}});
  if (!client) FAIL(client.error().message);
  return std::move(*client);
}

// One durable write, as large as an entry of the metadata.
std::function<void()> own_write(const Database& database) {
  const std::string url = database.url();
  auto value = [n = 0]() mutable { return std::to_string(++n) + std::string(100, 'x'); };
  if (url.starts_with("redis")) {
    std::shared_ptr redis = *server::RedisConnection::open(*server::RedisTarget::parse(url));
    return [=]() mutable { REQUIRE(redis->call({"SET", "value", value()})); };
  }
  std::shared_ptr sql =
      *server::OdbcConnection::open({.connection = url.substr(url.find(':') + 1)});
  if (sql->product() == "SQLite") REQUIRE(sql->run("PRAGMA synchronous = EXTRA"));
  REQUIRE(sql->run("CREATE TABLE own (value VARCHAR(200))"));
  REQUIRE(sql->run("INSERT INTO own VALUES (?)", {value()}));
  return [=]() mutable { REQUIRE(sql->run("UPDATE own SET value = ?", {value()})); };
}

void measure_change(const Database& database, client::Client& client) {
  const std::function<void()> write = own_write(database);
  std::vector<double> own, changes, ratios;
  bool paused = false;
  for (int round = 0; round < kRounds; ++round) {
    std::vector<double> own_now, changes_now;
    for (int i = 0; i < kWritesPerRound; ++i) own_now.push_back(ms_of(write));
    for (int i = 0; i < kWritesPerRound; ++i) {
      paused = !paused;
      changes_now.push_back(ms_of([&] { REQUIRE(client.admin().balance_pause(paused)); }));
    }
    own.push_back(median(own_now));
    changes.push_back(median(changes_now));
    ratios.push_back(changes.back() / own.back());
  }
  std::printf("  a change, p50: %.2f ms; one write of the store's client: %.2f ms; ratio %.1f\n",
              median(changes), median(own), median(ratios));
}

// Every partition has all of its copies in sync.
void wait_whole(client::Client& client) {
  REQUIRE(wait_until([&] {
    const auto topics = client.admin().list_topics();
    return topics && std::ranges::all_of(topics->front().partitions, [](const auto& partition) {
             return partition.in_sync.size() == 3;
           });
  }));
}

void measure_failover(ThreeNodes& nodes, const std::string& what, int victim) {
  client::Client client = connect(nodes.node(victim == 3 ? 2 : 3).address());
  nodes.node(victim).kill_now();
  const double took_ms = ms_of([&] {
    REQUIRE(wait_until([&] {
      const auto topics = client.admin().list_topics();
      return topics && std::ranges::none_of(topics->front().partitions, [&](const auto& partition) {
               return partition.main == 0 || partition.main == static_cast<NodeId>(victim);
             });
    }));
  });
  std::printf("  %u partitions without %s: %.2f s until all have a main\n", kPartitions,
              what.c_str(), took_ms / 1'000);
}

void measure(const std::string& store) {
  std::printf("%s\n", store.c_str());
  const std::unique_ptr<Database> database = start_database(store);
  Words flags;
  if (database) flags = {"--metadata-store", database->url()};
  ThreeNodes nodes;
  const bool shared = !database || database->port() != 0;  // a file serves one node
  for (const int id : {1, 2, 3})
    nodes.start(id, shared || id == 1 ? flags : Words{"--roles", "broker"});
  client::Client client = connect(nodes.node(1).address());
  REQUIRE(wait_until([&] {
    const auto status = client.admin().cluster_status();
    return status && status->controller != 0 && status->nodes.size() == 3;
  }));
  if (database) measure_change(*database, client);

  REQUIRE(
      client.admin().create_topic("many", {.partitions = kPartitions, .replication_factor = 3}));
  wait_whole(client);
  const int controller = static_cast<int>(client.admin().cluster_status()->controller);
  const int other = controller == 1 ? 2 : 1;
  measure_failover(nodes, "a node", other);
  if (!shared) return;
  nodes.node(other).start();
  wait_whole(client);
  measure_failover(nodes, "the controller", controller);
}

TEST_CASE("raft") { measure("raft"); }
TEST_CASE("redis") { measure("redis"); }
TEST_CASE("postgresql") { measure("postgresql"); }
TEST_CASE("mariadb") { measure("mariadb"); }
TEST_CASE("sqlite") { measure("sqlite"); }

}  // namespace
}  // namespace andyx::test
