// Forming a cluster, replacing disks, copying data directories and changing addresses, with real
// processes and default settings.
#include <doctest/doctest.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/listed_problem.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"

namespace andyx::test {
namespace {

constexpr std::array kSiteNodes{1, 2, 3};

// Three addresses, each with a data directory. By default, every node lists all three in --join.
class Site : public NodeGroup {
 public:
  explicit Site(const Words& flags = {})
      : NodeGroup({.flags = with({"--cores", "1"}, flags), .failover = true, .listed_nodes = 3}) {}

  Cli cli(int id = 1) { return Cli(address(id)); }

  void start_all() {
    start_together({1, 2, 3});
    await_healthy();
  }
  void stop_all() {
    for (const int id : kSiteNodes) REQUIRE(node(id).terminate() == 0);
  }
  void wipe(int id) {
    node(id).kill_now();
    std::filesystem::remove_all(data_dir(id));
  }
  void copy_from(const Site& other, int id) const {
    std::filesystem::remove_all(data_dir(id));
    std::filesystem::remove(other.data_dir(id) + "/admin.sock");
    std::filesystem::copy(other.data_dir(id), data_dir(id),
                          std::filesystem::copy_options::recursive);
  }
  void copy_from(const Site& other) const {
    for (const int id : kSiteNodes) copy_from(other, id);
  }

  Json status(int id = 1) {
    const CommandResult result = cli(id).run({"--output", "json", "cluster", "status"});
    return result.exit_code == kDone ? Json::parse(result.out) : Json::object();
  }
  void await_healthy() { settle(cli()); }
  void produce(int first, int last, int id = 1) {
    cli(id).ok({"produce", "orders"}, numbered_lines(first, last));
  }
  std::string read(int id = 1) { return cli(id).ok({"read", "orders"}); }
};

void await_logged(const ServerProcess& node, const std::string& text) {
  REQUIRE_MESSAGE(wait_until([&] { return node.log().contains(text); }), text, " in ", node.log());
}

void check_rejected(ServerProcess& node) {
  CHECK(node.process().wait() == 1);
  CHECK_MESSAGE(node.log().contains("andyx-server: node_conflict"), node.log());
  CHECK_FALSE(node.ready());
}

void fork_copy(const Site& site, int id) {
  const CommandResult forked =
      run_command({.argv = {server_binary(), "metadata", "fork", "--data-dir", site.data_dir(id),
                            "--node-id", std::to_string(id)}});
  REQUIRE_MESSAGE(forked.exit_code == 0, forked.err);
}

}  // namespace

TEST_CASE("nodes with the same join list form one cluster, once all of them are running") {
  Site site;
  site.launch(1);
  site.launch(3);
  await_logged(site.node(1), site.address(2) + " is not available");
  CHECK_FALSE(site.node(1).ready());
  CHECK(site.cli().run({"--timeout", "300", "produce", "orders"}, "1\n").exit_code != kDone);
  site.launch(2);
  for (const int id : kSiteNodes) site.node(id).wait_ready();
  site.await_healthy();
  std::set<std::string> clusters;
  for (const int id : kSiteNodes) clusters.insert(site.status(id)["cluster_id"]);
  CHECK(clusters.size() == 1);
  CHECK(site.node(1).log().contains("creating the cluster"));
  CHECK_FALSE(site.node(2).log().contains("creating the cluster"));
}

TEST_CASE("a cluster forms with a cluster secret, but not with a node that has another one") {
  const TempDir secrets;
  write_file(secrets.file("right"), std::string(40, 'r'));
  write_file(secrets.file("wrong"), std::string(40, 'w'));
  Site site({"--cluster-secret-file", secrets.file("right")});
  Site stranger({"--cluster-secret-file", secrets.file("wrong")});
  stranger.use_port_of(site, 3);
  stranger.launch(3, {}, {.join = site.addresses(3)});
  site.launch(1);
  site.launch(2);
  await_logged(site.node(1), "has not authenticated");
  CHECK_FALSE(site.node(1).ready());
  stranger.node(3).kill_now();
  site.launch(3);
  for (const int id : kSiteNodes) site.node(id).wait_ready();
  site.await_healthy();
}

TEST_CASE("no cluster forms from different lists, or from a list of one node") {
  Site site;
  const std::string pair = site.address(1) + ',' + site.address(2);
  site.launch(1, {}, {.join = pair});
  site.launch(2, {}, {.join = pair + ",localhost:" + std::to_string(site.node(1).port())});
  await_logged(site.node(1), "has a different --join list");
  CHECK_FALSE(site.node(1).ready());

  const std::string port = site.address(3).substr(site.address(3).find(':'));
  await_logged(site.launch(3, {}, {.join = site.address(3) + ",localhost" + port}),
               "lists no other node");
  CHECK_FALSE(site.node(3).ready());
}

TEST_CASE("each node in turn loses its disk, and is refilled under the same id") {
  Site site;
  site.start_all();
  const Json cluster = site.status()["cluster_id"];
  for (const int id : kSiteNodes) {
    site.produce(100 * id - 99, 100 * id);
    site.wipe(id);
    site.start(id);
    site.await_healthy();
    CHECK(site.status(id)["cluster_id"] == cluster);
  }
  CHECK(site.read() == numbered_lines(1, 300));
}

TEST_CASE("a replaced disk is rejected if it returns") {
  Site site;
  const Site shelf;
  site.start_all();
  site.produce(1, 10);
  site.node(3).kill_now();
  shelf.copy_from(site, 3);
  site.wipe(3);
  site.start(3);
  site.await_healthy();
  REQUIRE(site.node(3).terminate() == 0);
  site.copy_from(shelf, 3);
  check_rejected(site.launch(3));
  CHECK(site.read() == numbered_lines(1, 10));
}

TEST_CASE("an empty directory does not take the id of a node that is online") {
  Site site;
  Site other;
  site.start_all();
  check_rejected(other.launch(2, {}, {.join = site.addresses(3)}));
  site.await_healthy();
}

TEST_CASE("a disk with the only replica of a partition is replaced only after a confirmation") {
  Site site;
  site.start_all();
  site.produce(1, 10);
  site.cli().ok({"topic", "create", "single", "--partitions", "3", "--replication-factor", "1"});
  site.wipe(2);
  await_logged(site.launch(2), "single partition");
  CHECK_FALSE(site.node(2).ready());
  for (const int id : {1, 3}) {  // at least one of them has to ask the controller
    const CommandResult listed = site.cli(id).run({"--timeout", "5000", "cluster", "replace", "2"});
    CHECK(listed.exit_code == kRefused);
    CHECK((listed.out + listed.err).contains("single partition"));
  }
  site.cli().ok({"cluster", "replace", "2", "--accept-data-loss", "--yes"});
  site.node(2).wait_ready();
  site.await_healthy();
  CHECK(site.read(2) == numbered_lines(1, 10));
  site.cli().ok({"produce", "single"}, numbered_lines(1, 30));
  CHECK(split_lines(site.cli().ok({"read", "single"})).size() == 30);
}

TEST_CASE("a first node that lost its disk and has no join list stops accepting writes") {
  Site site;
  site.start(1, {}, {.join = ""});
  for (const int id : {2, 3}) site.start(id, {}, {.join = site.address(1)});
  site.await_healthy();
  site.produce(1, 10);
  // While the others are paused, nobody can tell the new node 1 that it is a stray.
  for (const int id : {2, 3}) site.node(id).process().send_signal(SIGSTOP);
  site.wipe(1);
  site.start(1, {}, {.join = ""});
  site.produce(101, 103);
  for (const int id : {2, 3}) site.node(id).process().send_signal(SIGCONT);
  await_logged(site.node(1), "acknowledged 3 messages");
  site.cli().refused(ErrorCode::kWrongCluster, {"produce", "orders"}, "104\n");
  CHECK(site.read() == numbered_lines(101, 103));
  CHECK(lists_problem(site.cli(), "node_not_ready"));

  for (const int id : {2, 3}) site.node(id).process().send_signal(SIGSTOP);
  site.node(1).kill_now();
  site.start(1, {}, {.join = ""});
  site.cli().refused(ErrorCode::kWrongCluster, {"produce", "orders"}, "104\n");
  for (const int id : {2, 3}) site.node(id).process().send_signal(SIGCONT);

  site.wipe(1);
  site.start(1);
  site.await_healthy();
  CHECK_FALSE(lists_problem(site.cli(), "node_not_ready"));
  CHECK(site.read() == numbered_lines(1, 10));
}

TEST_CASE("copies are rejected while the cluster runs, and a fork makes them independent") {
  Site live;
  Site copy;
  live.start_all();
  live.produce(1, 100);
  live.cli().ok({"subscription", "create", "orders", "billing"});
  live.stop_all();
  copy.copy_from(live);
  live.start_all();
  live.produce(101, 110);
  for (const int id : kSiteNodes) copy.launch(id);
  for (const int id : kSiteNodes) check_rejected(copy.node(id));

  for (const int id : kSiteNodes) fork_copy(copy, id);
  copy.start_all();
  CHECK(copy.status()["cluster_id"] != live.status()["cluster_id"]);
  copy.produce(501, 510);
  live.produce(111, 120);
  copy.stop_all();
  copy.start_all();
  live.await_healthy();
  CHECK(copy.read() == numbered_lines(1, 100) + numbered_lines(501, 510));
  CHECK(live.read() == numbered_lines(1, 120));
  copy.cli().ok({"subscription", "describe", "orders", "billing"});
}

TEST_CASE("a copy does not take the place of a node that is down, unless join names the cluster") {
  Site live;
  Site copy;
  live.start_all();
  live.produce(1, 10);
  REQUIRE(live.node(3).terminate() == 0);
  copy.copy_from(live, 3);
  check_rejected(copy.launch(3));

  copy.start(3, {}, {.join = live.address(1)});
  live.await_healthy();
  CHECK(copy.read(3) == numbered_lines(1, 10));
  check_rejected(live.launch(3));
}

TEST_CASE("copies that were taken one node at a time form a fork") {
  Site live;
  Site copy;
  live.start_all();
  live.produce(1, 10);
  for (const int id : kSiteNodes) {
    REQUIRE(live.node(id).terminate() == 0);
    copy.copy_from(live, id);
    fork_copy(copy, id);
    live.start(id);
    live.await_healthy();
  }
  copy.start_all();
  CHECK(copy.read() == numbered_lines(1, 10));
}

TEST_CASE("a copy from the time when the node was alone catches up with the cluster") {
  Site site;
  const Site shelf;
  site.start(1, {}, {.join = ""});
  site.produce(1, 10);
  REQUIRE(site.node(1).terminate() == 0);
  shelf.copy_from(site, 1);
  site.start_all();
  REQUIRE(wait_until(
      [&] { return site.cli().run({"cluster", "safe-to-stop", "1"}).exit_code == kDone; }));
  site.produce(11, 20);
  REQUIRE(site.node(1).terminate() == 0);
  site.copy_from(shelf, 1);
  site.start(1);
  site.await_healthy();
  CHECK(site.read() == numbered_lines(1, 20));
}

TEST_CASE("one forked copy becomes a cluster by itself") {
  Site live;
  Site copy;
  live.start_all();
  live.produce(1, 10);
  REQUIRE(live.node(2).terminate() == 0);
  copy.copy_from(live, 2);
  live.start(2);
  fork_copy(copy, 2);
  copy.start(2, {}, {.join = ""});
  copy.produce(11, 12, 2);
  CHECK(copy.read(2) == numbered_lines(1, 12));
  live.await_healthy();
  CHECK(live.read() == numbered_lines(1, 10));
}

TEST_CASE("a cluster moves to new addresses") {
  Site before;
  Site after;
  before.start_all();
  before.produce(1, 100);
  const Json cluster = before.status()["cluster_id"];
  SUBCASE("after an orderly stop") { before.stop_all(); }
  SUBCASE("after a crash, with one node that keeps its address") {
    for (const int id : kSiteNodes) before.node(id).kill_now();
    after.use_port_of(before, 1);
  }
  after.copy_from(before);
  after.start_all();
  CHECK(after.status()["cluster_id"] == cluster);
  after.produce(101, 110);
  CHECK(after.read() == numbered_lines(1, 110));
}

TEST_CASE("the node that created the cluster can be the last to move") {
  Site before;
  Site after;
  before.start_all();
  before.produce(1, 10);
  before.stop_all();
  after.copy_from(before);
  after.start_together({2, 3});
  after.start(1);
  after.await_healthy();
  CHECK(after.read() == numbered_lines(1, 10));
}

TEST_CASE("a majority moves without the third node, and never mixes with the originals") {
  Site original;
  Site moved;
  original.start_all();
  original.produce(1, 10);
  for (const int id : kSiteNodes) original.node(id).kill_now();
  moved.copy_from(original);
  await_logged(moved.launch(1), "waiting for a controller");
  CHECK_FALSE(moved.node(1).ready());
  moved.start(2);
  moved.node(1).wait_ready();
  moved.produce(11, 20);
  CHECK(wait_until([&] { return lists_problem(moved.cli(), "node_left_behind"); }));

  original.start_all();
  original.produce(101, 110);
  moved.produce(21, 30);
  original.stop_all();
  CHECK(moved.read() == numbered_lines(1, 30));

  const Site shelf;
  shelf.copy_from(moved, 3);
  moved.copy_from(original, 3);  // which has continued without the move
  check_rejected(moved.launch(3));
  moved.copy_from(shelf, 3);
  moved.start(3);
  moved.await_healthy();
  CHECK(moved.read(3) == numbered_lines(1, 30));
  CHECK_FALSE(lists_problem(moved.cli(), "node_left_behind"));
}

TEST_CASE("a directory that is older than the node's last start catches up before it votes") {
  Site site;
  const Site shelf;
  site.start_all();
  site.produce(1, 10);
  REQUIRE(site.node(2).terminate() == 0);
  shelf.copy_from(site, 2);
  site.start(2);
  site.await_healthy();
  site.produce(11, 20);
  site.node(2).kill_now();
  site.copy_from(shelf, 2);
  SUBCASE("the other nodes tell it") { site.launch(2); }
  SUBCASE("the controller rejects its registration") {
    for (const int id : {1, 3}) site.node(id).process().send_signal(SIGSTOP);
    await_logged(site.launch(2), "metadata peer started");
    for (const int id : {1, 3}) site.node(id).process().send_signal(SIGCONT);
  }
  await_logged(site.node(2), "rejoining the metadata voters with an empty store");
  site.node(2).wait_ready();
  site.await_healthy();
  site.node(1).kill_now();
  site.produce(21, 30, 2);
  CHECK(site.read(2) == numbered_lines(1, 30));
}

TEST_CASE("a node does not move to an address that its certificate lacks") {
  const TempDir files;
  REQUIRE(
      run_command({.argv = {server_binary(), "certs", files.file("tls"), "127.0.0.1"}}).exit_code ==
      0);
  Site site({"--require-tls", "--tls-cert", files.file("tls/node.pem"), "--tls-key",
             files.file("tls/node.key"), "--tls-ca", files.file("tls/ca.pem")});
  site.start_together({1, 2, 3});
  REQUIRE(site.node(3).terminate() == 0);
  ServerProcess& moved =
      site.launch(3, {"--advertise", "127.0.0.3:" + std::to_string(free_port())});
  CHECK(moved.process().wait() == 1);
  CHECK_MESSAGE(moved.log().contains("is not valid for 127.0.0.3"), moved.log());
}

}  // namespace andyx::test
