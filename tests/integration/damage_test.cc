// What a changed byte on a disk costs, with real nodes: nothing where another copy has the
// messages, else the batch that it is in.
#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/files/support/damage.h"

namespace andyx::test::damage_test {
namespace {

constexpr int kBatches = 6, kInBatch = 10;

std::string line(int message) { return "message number " + std::to_string(1'000 + message); }

std::string lines(int from, int to) {
  std::string text;
  for (int message = from; message < to; ++message) text += line(message) + '\n';
  return text;
}

// Of a server that does not run: changes one byte of a message, wherever that lies.
void damage(const ServerProcess& server, int message) {
  std::size_t places = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(server.data_dir())) {
    if (!entry.is_regular_file()) continue;
    const std::string content = read_file(entry.path());
    const std::size_t at = content.find(line(message));
    if (at == std::string::npos) continue;
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(at));
    file.put('M');
    REQUIRE(file.good());
    ++places;
  }
  REQUIRE(places == 1);
}

void produce_batches(const Cli& cli, const std::string& topic) {
  for (int batch = 0; batch < kBatches; ++batch)
    cli.ok({"produce", topic, "--acks", "quorum"}, lines(batch * kInBatch, (batch + 1) * kInBatch));
}

struct LedgerCluster : NodeGroup {
  LedgerCluster() : NodeGroup({.size = 3, .failover = true}) {
    wait_online();
    const Cli cli(node(1));
    cli.ok({"topic", "create", "ledger", "--partitions", "1", "--replication-factor", "3"});
    settle(cli);
    produce_batches(cli, "ledger");
  }

  void wait_online() { settle(Cli(node(3))); }
  void damage_node(NodeId id, int message) {
    REQUIRE(node(id).terminate() == 0);
    damage(node(id), message);
    node(id).start();
    wait_online();
  }
  // All messages, from each copy, through each node.
  void check_whole() {
    for (std::size_t main = 1; main <= 3; ++main) {
      const Cli cli(node(1));
      REQUIRE(wait_until([&] {
        (void)cli.run({"cluster", "elect", "ledger", "0", "--to", std::to_string(main)});
        return cli.first_partition("ledger").at("main") == main;
      }));
      for (const NodeId id : {1, 2, 3})
        CHECK(Cli(node(id)).ok({"read", "ledger"}) == lines(0, kBatches * kInBatch));
    }
    const Json found = Cli(node(1)).first_partition("ledger");
    CHECK(found.at("lost") == 0);
    CHECK(wait_until([&] { return Cli(node(1)).first_partition("ledger").at("damaged").empty(); }));
  }
};

TEST_CASE("of three copies one is damaged while its node is down: the cluster heals by itself") {
  LedgerCluster cluster;
  cluster.damage_node(2, 25);
  cluster.check_whole();
  CHECK(cluster.node(2).log().find("repaired corrupt data") != std::string::npos);
}

TEST_CASE("two copies are damaged in different places: everything is there all the same") {
  LedgerCluster cluster;
  for (const NodeId id : {2, 3}) REQUIRE(cluster.node(id).terminate() == 0);
  damage(cluster.node(2), 5);
  damage(cluster.node(2), 35);
  damage(cluster.node(3), 15);
  for (const NodeId id : {2, 3}) cluster.node(id).start();
  cluster.wait_online();
  cluster.check_whole();
}

// Flips a byte in the rows of a table, in both of its copies.
void damage_table(const ServerProcess& server, const std::string& name) {
  for (const char* place : {"/db/", "/copy/db/"}) {
    std::fstream file(server.data_dir() + place + name,
                      std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(20);
    file.put('\xff');
    REQUIRE(file.good());
  }
}

TEST_CASE("a table is damaged in both copies: the others have what the node lacks") {
  LedgerCluster cluster;
  ServerProcess& victim = cluster.node(3);
  REQUIRE(victim.terminate() == 0);
  std::vector<std::string> tables;
  for (const auto& entry : std::filesystem::directory_iterator(victim.data_dir() + "/db"))
    if (entry.path().extension() == ".sst") tables.push_back(entry.path().filename());
  const TempDir kept;
  files::test::copy_folder(victim.data_dir(), kept.file("whole"));
  int served = 0, accepted = 0;
  for (const std::string& table : tables) {
    CAPTURE(table);
    files::test::copy_folder(kept.file("whole"), victim.data_dir());
    damage_table(victim, table);
    const std::size_t said = victim.log().size();
    victim.launch();
    REQUIRE(wait_until([&] { return victim.ready() || !victim.running(); }));
    // Said by a start that is refused, or of a partition that is not opened.
    const std::string log = victim.log().substr(said);
    const bool advised = log.find("once with --accept-data-loss") != std::string::npos;
    if (!advised && !victim.ready()) continue;  // who it is stood there: a new node takes its place
    if (advised) {
      if (victim.running()) REQUIRE(victim.terminate() == 0);
      ServerProcess once({.flags = {"--node-id", "3", "--accept-data-loss"},
                          .environment = {},
                          .data_dir = victim.data_dir(),
                          .port = victim.port()});
      once.launch();
      once.wait_ready();
      ++accepted;
      REQUIRE(once.terminate() == 0);
      victim.start();
    }
    ++served;
    cluster.wait_online();
    cluster.check_whole();
    REQUIRE(victim.terminate() == 0);
  }
  MESSAGE(tables.size(), " tables: ", served, " served, ", accepted, " of them after an agreement");
  CHECK(served + 1 >= static_cast<int>(tables.size()));
}

TEST_CASE("one node alone lacks the damaged batch, names it, and serves all others") {
  Served served;
  ServerProcess& server = served.server();
  const Cli cli(server);
  cli.ok({"topic", "create", "ledger", "--partitions", "1"});
  cli.ok({"subscription", "create", "ledger", "billing", "--from", "earliest", "--mode",
          "nonresilient"});
  produce_batches(cli, "ledger");
  REQUIRE(server.terminate() == 0);
  damage(server, 25);
  server.start();

  const std::string others = lines(0, 20) + lines(30, kBatches * kInBatch);
  const CommandResult read = cli.run({"read", "ledger"});
  CHECK(read.exit_code == kRefused);
  CHECK(read.out == others);
  CHECK(read.err.find("partition 0: offsets 20 to 29 are missing") != std::string::npos);

  const Json partition = cli.json({"topic", "describe", "ledger"}).at("partitions").at(0);
  CHECK(partition.at("lost") == kInBatch);
  CHECK(partition.at("lost_ranges") == Json{{{"first", 20}, {"last", 29}}});
  CHECK(served.ask("/metrics")
            .body.contains(
                "andyx_topic_lost_messages{topic=\"default/default/default/ledger\"} 10\n"));
  CHECK(server.log().find("offsets=20..29") != std::string::npos);

  CHECK(cli.ok({"consume", "ledger", "--subscription", "billing", "--count", "50"}) == others);
  const Json subscription = cli.json({"subscription", "describe", "ledger", "billing"});
  CHECK(subscription.at("partitions").at(0).at("lost") == kInBatch);
  CHECK(subscription.at("lag_messages") == 0);
  // It goes on with the next offset.
  cli.ok({"produce", "ledger"}, "after\n");
  CHECK(cli.ok({"read", "ledger", "--from", "offset:60", "--partition", "0"}) == "after\n");
}

}  // namespace
}  // namespace andyx::test::damage_test
