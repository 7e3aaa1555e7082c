// Nodes of version 0.2.0 and of this version that share a metadata store. Skipped if the released
// server, which is not in the repository, is missing.
#include <doctest/doctest.h>

#include <array>
#include <filesystem>
#include <memory>
#include <string>

#include "tests/integration/support/three_nodes.h"
#include "tests/stores/store_checks.h"

namespace andyx::server::test::store_upgrade_test {
namespace {

using andyx::test::Cli;
using andyx::test::run_command;
using andyx::test::ServerOptions;
using andyx::test::ServerProcess;
using andyx::test::wait_until;
using andyx::test::Words;

class TwoNodes {
 public:
  explicit TwoNodes(std::string url) : url_(std::move(url)) {}

  // Starts or restarts a node.
  void start(std::size_t id, const std::string& program) {
    stop(id);
    Words flags{"--node-id", std::to_string(id), "--metadata-store", url_};
    if (id == 2) flags.insert(flags.end(), {"--join", "127.0.0.1:" + std::to_string(ports_[0])});
    auto& node = nodes_.at(id - 1);
    node = std::make_unique<ServerProcess>(ServerOptions{.flags = flags,
                                                         .environment = {},
                                                         .data_dir = data_dir(id),
                                                         .port = ports_.at(id - 1),
                                                         .program = program});
    node->start();
  }
  void stop(std::size_t id) {
    const auto& node = nodes_.at(id - 1);
    if (node && node->running()) REQUIRE(node->terminate() == 0);
  }
  // Replaces the content of the store with a snapshot that `program` writes.
  void write_snapshot(const std::string& program) {
    for (const std::size_t id : {2U, 1U}) stop(id);
    const auto copied = run_command({.argv = {program, "metadata", "copy", "--from", "kept", "--to",
                                              url_, "--force", "--data-dir", data_dir(1)}});
    REQUIRE_MESSAGE(copied.exit_code == 0, copied.err);
  }
  // Creates a topic, and waits until both nodes list all topics.
  void create_topic() {
    const std::string name = "topic-" + std::to_string(++topics_);
    REQUIRE(wait_until([&] {
      const auto created = Cli(*nodes_[0]).run({"topic", "create", name});
      return created.exit_code == andyx::test::kDone || created.err.contains("topic_exists");
    }));
    for (const auto& node : nodes_) {
      CHECK(wait_until([&] {
        return andyx::test::split_lines(Cli(*node).run({"topic", "list", "--names"}).out).size() ==
               topics_;
      }));
    }
  }

 private:
  std::string data_dir(std::size_t id) const { return directory_.file(std::to_string(id)); }

  const std::string url_;
  andyx::test::TempDir directory_;
  std::array<std::uint16_t, 2> ports_{andyx::test::free_port(), andyx::test::free_port()};
  std::array<std::unique_ptr<ServerProcess>, 2> nodes_;
  std::size_t topics_ = 0;
};

TEST_CASE("a rolling upgrade shares the entries and snapshots of a metadata store") {
  std::string commit;
  SUBCASE("from 0.2.0") { commit = "9cef01d"; }
  SUBCASE("from 0.3.0") { commit = "5b45825"; }
  SUBCASE("from 0.4.0") { commit = "92ecf9c"; }
  const std::string archive =
      required_variable("ANDYX_RELEASED_PROGRAMS") + "/" + commit + "/andyx-server.xz";
  skip_unless_exists(archive,
                     "the released programs are missing; run tools/support/released-programs");
  const andyx::test::TempDir directory;
  const std::string released = directory.file("andyx-server");
  REQUIRE(
      run_command({.argv = {"/usr/bin/xz", "-dc", archive}, .stdout_path = released}).exit_code ==
      0);
  std::filesystem::permissions(released, std::filesystem::perms::owner_all);
  const std::string current = andyx::test::server_binary();

  for (const std::string name : {"redis", "postgresql", "mariadb"}) {
    CAPTURE(name);
    const auto database = andyx::test::start_database(name);
    TwoNodes nodes(database->url());
    for (const std::size_t id : {1U, 2U}) nodes.start(id, released);
    nodes.create_topic();
    nodes.write_snapshot(released);

    // The node that starts first is the controller.
    nodes.start(1, current);
    nodes.start(2, released);
    nodes.create_topic();
    nodes.write_snapshot(current);
    nodes.start(2, released);
    nodes.start(1, current);
    nodes.create_topic();
    nodes.start(2, current);
    nodes.create_topic();
  }
}

}  // namespace
}  // namespace andyx::server::test::store_upgrade_test
