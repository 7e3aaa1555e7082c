// Nodes of the last release and of this version that share a metadata store. Skipped if the
// released server, which is not in the repository, is missing.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "tests/integration/support/node_group.h"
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
  void start(int id, const std::string& program) {
    nodes_.stop(id);
    nodes_.start(id, {"--metadata-store", url_}, {.program = program});
  }
  // Replaces the content of the store with a snapshot that `program` writes.
  void write_snapshot(const std::string& program) {
    for (const int id : {2, 1}) nodes_.stop(id);
    const auto copied =
        run_command({.argv = {program, "metadata", "copy", "--from", "kept", "--to", url_,
                              "--force", "--data-dir", nodes_.node(1).data_dir()}});
    REQUIRE_MESSAGE(copied.exit_code == 0, copied.err);
  }
  // Creates a topic, and waits until both nodes list all topics.
  void create_topic() {
    const std::string name = "topic-" + std::to_string(++topics_);
    REQUIRE(wait_until([&] {
      const auto created = Cli(nodes_.node(1)).run({"topic", "create", name});
      return created.exit_code == andyx::test::kDone || created.err.contains("topic_exists");
    }));
    for (const int id : {1, 2}) {
      CHECK(wait_until([&] {
        return andyx::test::split_lines(Cli(nodes_.node(id)).run({"topic", "list", "--names"}).out)
                   .size() == topics_;
      }));
    }
  }

 private:
  const std::string url_;
  andyx::test::NodeGroup nodes_{{.failover = true}};
  std::size_t topics_ = 0;
};

TEST_CASE("a rolling upgrade shares the entries and snapshots of a metadata store") {
  const std::string archive =
      andyx::test::required_variable("ANDYX_RELEASED_PROGRAMS") + "/718cc256/andyx-server.xz";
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
    for (const int id : {1, 2}) nodes.start(id, released);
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
