// Nodes whose metadata are damaged, gone, or older than their data; and the advice that they print,
// followed to the letter.
#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"

namespace andyx::test::lost_metadata_test {
namespace {

namespace fs = std::filesystem;

// Every Raft store in a data directory, whatever else is kept of it.
std::vector<fs::path> raft_stores(const std::string& data_dir) {
  std::vector<fs::path> stores;
  for (const auto& entry : fs::recursive_directory_iterator(data_dir)) {
    if (entry.is_directory() && entry.path().filename() == "raft") stores.push_back(entry.path());
  }
  REQUIRE_FALSE(stores.empty());
  return stores;
}

void lose_store(const std::string& data_dir) {
  for (const fs::path& store : raft_stores(data_dir)) fs::remove_all(store);
}

void damage_store(const std::string& data_dir) {
  for (const fs::path& store : raft_stores(data_dir)) {
    for (const auto& entry : fs::recursive_directory_iterator(store)) {
      if (entry.is_regular_file() && entry.path().filename() != "LOCK")
        fs::resize_file(entry.path(), entry.file_size() / 2);
    }
  }
}

// The stores as they were, put back later.
class OldStores {
 public:
  explicit OldStores(const std::string& data_dir) : data_dir_(data_dir) {
    for (const fs::path& store : raft_stores(data_dir)) {
      kept_.push_back(store);
      fs::copy(store, kept(kept_.size()), fs::copy_options::recursive);
    }
  }
  void put_back() const {
    lose_store(data_dir_);
    for (std::size_t i = 0; i < kept_.size(); ++i)
      fs::copy(kept(i + 1), kept_[i], fs::copy_options::recursive);
  }

 private:
  fs::path kept(std::size_t number) const { return directory_.file(std::to_string(number)); }

  TempDir directory_;
  std::string data_dir_;
  std::vector<fs::path> kept_;
};

// The command that `text` advises, from "andyx-server metadata VERB" on; FILE is `file`.
std::vector<std::string> advised(const std::string& text, const std::string& verb,
                                 const std::string& file = {}) {
  const std::size_t begin = text.rfind("andyx-server metadata " + verb);
  REQUIRE_MESSAGE(begin != std::string::npos, text);
  std::vector<std::string> words;
  std::string word;
  for (std::size_t at = begin; at <= text.size(); ++at) {
    const char c = at < text.size() ? text[at] : '\n';
    if (c != ' ' && c != '\n' && c != ';' && c != '"') {
      word += c;
      continue;
    }
    if (!word.empty()) words.push_back(word == "FILE" ? file : word);
    word.clear();
    // What follows is no part of it.
    if (c != ' ' || text.compare(at, 6, " with ") == 0) break;
  }
  words.front() = server_binary();
  return words;
}

void follow(const std::vector<std::string>& command) {
  const CommandResult done = run_command({.argv = command});
  REQUIRE_MESSAGE(done.exit_code == 0, done.err);
}

struct Alone {
  TempDir directory;
  ServerProcess server;
  Cli cli{server};

  Alone() {
    server.start();
    cli.ok({"topic", "create", "a"});
    cli.ok({"produce", "a"}, "one\n");
  }
  void stop() { REQUIRE(server.terminate().value_or(-1) == 0); }
  void add_topic(const std::string& name) {
    cli.ok({"topic", "create", name});
    cli.ok({"produce", name}, name + "\n");
  }
  std::string backup(const std::string& name) {
    const std::string file = directory.file(name);
    cli.ok({"metadata", "backup", file});
    return file;
  }
  std::string refusal() {
    server.launch();
    REQUIRE(server.process().wait(kGenerous).value_or(0) == 1);
    return server.log();
  }
  // Of this node, as it is after every one of these.
  void check_serves() {
    server.start();
    CHECK(cli.ok({"read", "a"}) == "one\n");
    cli.ok({"topic", "create", "new"});
    CHECK(cli.ok({"read", "new"}).empty());
    cli.ok({"produce", "new"}, "1\n");
    CHECK(cli.ok({"read", "new"}) == "1\n");
  }
};

TEST_CASE_FIXTURE(Alone, "older metadata put back under newer data lose nothing") {
  stop();
  const OldStores old(server.data_dir());
  server.start();
  add_topic("b");
  SUBCASE("after a clean stop") { stop(); }
  SUBCASE("after a crash") { server.kill_now(); }
  old.put_back();
  check_serves();
  CHECK(cli.ok({"read", "b"}) == "b\n");
  // And again with those that it has now.
  stop();
  server.start();
  CHECK(cli.ok({"read", "b"}) == "b\n");
  CHECK(cli.ok({"read", "new"}) == "1\n");
}

TEST_CASE_FIXTURE(Alone, "logs that restored metadata do not know are kept until it is decided") {
  const std::string before = backup("before");
  add_topic("b");
  const std::string after = backup("after");
  stop();
  follow(
      {server_binary(), "metadata", "restore", before, "--force", "--data-dir", server.data_dir()});
  check_serves();
  CHECK(cli.json({"topic", "list"}).at("topics").size() == 2);
  CHECK(server.log().find("keeping logs") != std::string::npos);
  for (int start = 0; start < 2; ++start) {  // by every later start, too
    stop();
    server.start();
  }
  stop();
  SUBCASE("the topic comes back") {
    follow(advised(server.log(), "restore", after));
    server.start();
    CHECK(cli.ok({"read", "b"}) == "b\n");
    CHECK(cli.ok({"read", "a"}) == "one\n");
  }
  SUBCASE("their space is freed") {
    follow(advised(server.log(), "free-kept-logs"));
    server.start();
    CHECK(server.log().find("removed the log of a deleted topic") != std::string::npos);
    CHECK(cli.ok({"read", "a"}) == "one\n");
    CHECK(cli.ok({"read", "new"}) == "1\n");
  }
}

TEST_CASE("a lost store is refused with commands that help") {
  for (const auto& lose : {lose_store, damage_store}) {
    for (const char* verb : {"force-recover", "restore"}) {
      Alone alone;
      alone.add_topic("b");
      const std::string file = alone.backup("backup");
      alone.stop();
      lose(alone.server.data_dir());
      follow(advised(alone.refusal(), verb, file));
      alone.check_serves();
      CHECK(alone.cli.ok({"read", "b"}) == "b\n");
    }
  }
}

TEST_CASE("a node goes on with its copy of lost metadata where a loss is accepted") {
  ServerProcess first;
  first.start();
  Cli(first).ok({"topic", "create", "a"});
  Cli(first).ok({"produce", "a"}, "one\n");
  REQUIRE(first.terminate().value_or(-1) == 0);
  lose_store(first.data_dir());
  ServerProcess again(
      {.flags = {"--accept-data-loss"}, .environment = {}, .data_dir = first.data_dir()});
  again.start();
  CHECK(Cli(again).ok({"read", "a"}) == "one\n");
}

TEST_CASE("acknowledged metadata outlive that each voter, one after the other, loses its store") {
  NodeGroup cluster({.size = 3, .failover = true});
  settle(Cli(cluster.node(1)));
  Cli(cluster.node(1)).ok({"topic", "create", "t", "--replication-factor", "3"});
  Cli(cluster.node(1)).ok({"produce", "t", "--acks", "quorum"}, "one\n");
  std::size_t topics = 1;
  for (const std::size_t id : {1u, 2u, 3u, 1u}) {
    CAPTURE(id);
    const std::size_t other = id % 3 + 1;
    ServerProcess& node = cluster.node(id);
    // Decided last before the loss, and while the node is away.
    Cli(node).ok({"topic", "create", "before-" + std::to_string(topics++)});
    node.kill_now();
    if (id == 2) {
      damage_store(node.data_dir());
    } else {
      lose_store(node.data_dir());
    }
    Cli(cluster.node(other)).ok({"topic", "create", "without-" + std::to_string(topics++)});
    node.start();
    CHECK(node.log().find("rejoining the metadata voters") != std::string::npos);
    settle(Cli(cluster.node(other)));
    for (std::size_t asked = 1; asked <= 3; ++asked) {
      CAPTURE(asked);
      CHECK(wait_until([&] {
        return Cli(cluster.node(asked)).json({"topic", "list"}).at("topics").size() == topics;
      }));
    }
    CHECK(Cli(node).ok({"read", "t"}) == "one\n");
  }
}

TEST_CASE("where the only voter lost its store, another node goes on, and takes it in") {
  NodeGroup cluster({.size = 2, .failover = true});
  const Cli second(cluster.node(2));
  second.ok({"topic", "create", "t", "--replication-factor", "2"});
  second.ok({"produce", "t", "--acks", "quorum"}, "one\n");
  REQUIRE(Cli(cluster.node(1)).json({"cluster", "status"}).at("voters") == Json{1});
  cluster.node(1).kill_now();
  lose_store(cluster.node(1).data_dir());
  cluster.node(1).launch();
  const auto told = [&] {
    return cluster.node(1).log().find("andyx-server metadata force-recover") != std::string::npos;
  };
  REQUIRE(wait_until(told));
  cluster.node(2).kill_now();
  follow({server_binary(), "metadata", "force-recover", "--data-dir", cluster.node(2).data_dir(),
          "--node-id", "2", "--accept-data-loss"});
  cluster.node(2).start();
  cluster.node(1).wait_ready();
  CHECK(Cli(cluster.node(1)).ok({"read", "t"}) == "one\n");
  second.ok({"topic", "create", "new"});
}

// Of a stopped node: nobody can say any more how far its logs were acknowledged.
void lose_watermark(const std::string& data_dir) {
  std::vector<fs::path> found;
  for (const auto& entry : fs::recursive_directory_iterator(data_dir)) {
    const fs::path& path = entry.path();
    if (path.filename() == "watermark" && path.parent_path().filename() != "raft")
      found.push_back(path);
  }
  REQUIRE_FALSE(found.empty());
  for (const fs::path& path : found) fs::resize_file(path, 0);
}

TEST_CASE("a copy whose end cannot be proved leads nothing, unless it is the only one by wish") {
  NodeGroup cluster({.size = 3, .failover = true});
  const Cli cli(cluster.node(2));
  settle(Cli(cluster.node(2)));
  cli.ok({"cluster", "balance", "--pause"});
  cli.ok({"topic", "create", "alone", "--partitions", "3", "--replication-factor", "1"});
  cli.ok({"topic", "create", "both", "--partitions", "6", "--replication-factor", "2"});
  const auto partitions = [&](const std::string& topic) {
    return cli.json({"topic", "describe", topic}).at("partitions");
  };
  REQUIRE(wait_until([&] {
    return std::ranges::all_of(partitions("both"),
                               [](const Json& p) { return p.at("in_sync").size() == 2; });
  }));
  const auto place = [](const Json& all, auto fits) {
    const auto found = std::ranges::find_if(all, fits);
    REQUIRE(found != all.end());
    return static_cast<std::size_t>(found - all.begin());
  };
  // Of nodes 1 and 3: the set is node 3 alone once node 1 is lost.
  const Json both = partitions("both"), single = partitions("alone");
  const std::size_t shared = place(both, [](const Json& p) {
    const auto in_sync = p.at("in_sync").get<std::vector<int>>();
    return std::ranges::find(in_sync, 1) != in_sync.end() &&
           std::ranges::find(in_sync, 3) != in_sync.end();
  });
  const std::size_t alone = place(single, [](const Json& p) { return p.at("main") == 3; });
  cluster.node(1).kill_now();
  REQUIRE(wait_until([&] {
    const Json now = partitions("both")[shared];
    return now.at("in_sync") == Json{3} && now.at("eligible").empty();
  }));
  ServerProcess& third = cluster.node(3);
  third.kill_now();
  lose_watermark(third.data_dir());
  third.start();
  CHECK(third.log().find("stay out of the in-sync sets") != std::string::npos);
  CHECK(partitions("alone")[alone].at("main") == 3);
  const Json left = partitions("both")[shared];
  CHECK(left.at("in_sync").empty());
  CHECK(left.at("main") == 0);
  // The other copy is elected by hand, and the one that may lack something follows it.
  cluster.node(1).start();
  CHECK(partitions("both")[shared].at("main") == 0);
  cli.ok({"cluster", "elect", "both", std::to_string(shared), "--to", "1", "--accept-data-loss"});
  CHECK(wait_until([&] { return partitions("both")[shared].at("in_sync").size() == 2; }));
}

}  // namespace
}  // namespace andyx::test::lost_metadata_test
