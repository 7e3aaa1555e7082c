// How a data directory's metadata begins: anew, or in a cluster.
#include <doctest/doctest.h>
#include <unistd.h>

#include <filesystem>

#include "server/app/metadata_start.h"
#include "server/app/raft_directory.h"
#include "storage/rocksdb_shard.h"
#include "tests/integration/support/temp_dir.h"
#include "tests/raft/host/group.h"
#include "tests/server/metadata/metadata_log_conformance.h"
#include "tests/server/metadata/raft_logs.h"
#include "tests/storage/support/memory_shard.h"

namespace andyx::server::test::metadata_start_test {
namespace {

struct Fixture {
  andyx::test::TempDir files;
  std::string directory = files.path();
  Config config;
  NodeSpec node{1, {1, 1}, 1, "127.0.0.1", 6540};
  std::unique_ptr<storage::StorageShard> shard = storage::open_memory_shard({});

  Fixture() {
    config.data_dir = directory;
    config.peer_listen = {"127.0.0.1", 0};
  }

  Result<StartedMetadata> start(const JoinCluster& join = nullptr,
                                const std::vector<net::Address>& known = {}) {
    return start_metadata_log(config, node, *shard, rocksdb_storage(), join, known);
  }
  ErrorCode code_of_start() {
    const auto started = start();
    return started ? ErrorCode::kOk : started.error().code;
  }
};

TEST_CASE_FIXTURE(Fixture, "a new node begins a cluster, and keeps its id") {
  Uuid cluster;
  for (int run = 0; run < 3; ++run) {
    const auto started = start();
    REQUIRE_MESSAGE(started.has_value(), started.error().message);
    CHECK(started->membership.founder);
    CHECK_FALSE(started->membership.cluster_id.is_zero());
    if (run == 0) cluster = started->membership.cluster_id;
    CHECK(started->membership.cluster_id == cluster);
    raft::wait_until("it leads", [&] { return RaftLogs::leads(*started->log); });
    BlockingLog log(*started->log);
    CHECK(*log.campaign() == static_cast<ControllerEpoch>(run + 1));
    if (run == 1) REQUIRE(confirm_metadata_log(*shard));
  }
}

TEST_CASE_FIXTURE(Fixture, "a node whose Raft store is gone does not begin another cluster") {
  {
    const auto started = start();
    REQUIRE(started);
    REQUIRE(confirm_metadata_log(*shard));
  }
  CHECK(code_of_start() == ErrorCode::kOk);
  std::filesystem::remove_all(directory + "/raft");
  CHECK(code_of_start() == ErrorCode::kOk);  // it is there twice
  std::filesystem::remove_all(directory + "/raft");
  std::filesystem::remove_all(directory + "/copy/raft");
  const auto started = start();
  REQUIRE_FALSE(started);
  CHECK(started.error().code == ErrorCode::kDataLoss);
  CHECK(started.error().message.find(directory + "/raft") != std::string::npos);

  // Where the operator accepts it, and no copy is left: without topics, under the same id.
  const Uuid cluster = (*read_membership(*shard))->cluster_id;
  config.accept_data_loss = true;
  const auto accepted = start();
  REQUIRE_MESSAGE(accepted.has_value(), accepted.error().message);
  CHECK(accepted->membership.cluster_id == cluster);
  CHECK(accepted->membership.group != 0);
}

TEST_CASE_FIXTURE(Fixture, "a second recovery keeps the store that the first one has replaced") {
  std::filesystem::create_directories(store_path(directory) + "/original");
  for (const std::uint64_t group : {1U, 2U}) {
    Membership membership;
    membership.group = group;
    std::filesystem::create_directories(store_path(directory, membership) + "/recovered");
    REQUIRE(put_store_in_place(directory, membership));
  }
  CHECK(std::filesystem::exists(directory + "/raft.replaced/original"));
  CHECK(std::filesystem::exists(directory + "/raft.replaced-2/recovered"));
}

raft::NodeStatus status_of(RaftMetadataLog& log) {
  std::promise<raft::NodeStatus> status;
  log.status([&](raft::NodeStatus one) { status.set_value(std::move(one)); });
  return status.get_future().get();
}

TEST_CASE_FIXTURE(Fixture, "a peer that lost its store never speaks again: another one joins") {
  {
    const auto started = start();
    REQUIRE(started);
    REQUIRE(confirm_metadata_log(*shard));
  }
  const Uuid cluster = (*read_membership(*shard))->cluster_id;
  const std::vector<net::Address> known{{"127.0.0.1", 1}};
  Uuid answer = cluster;
  std::uint32_t told = 0;
  const JoinCluster join = [&](const Config&, const NodeSpec& who) -> Result<Joined> {
    told = who.peer_life;
    return Joined{.cluster_id = answer, .version = 7, .others = {}, .metadata_group = 0};
  };
  for (std::uint32_t life = 1; life <= 2; ++life) {
    CAPTURE(life);
    std::filesystem::remove_all(directory + "/raft");
    std::filesystem::remove_all(directory + "/copy/raft");
    answer = {8, 8};
    CHECK(start(join, known).error().code == ErrorCode::kWrongCluster);
    answer = cluster;
    for (const bool again : {false, true}) {  // as after a crash before it was registered
      CAPTURE(again);
      const auto started = start(join, known);
      REQUIRE_MESSAGE(started.has_value(), started.error().message);
      CHECK(told == life);
      CHECK(started->membership.peer_life == life);
      CHECK_FALSE(started->membership.founder);
      const auto status = status_of(*started->log);
      CHECK(status.conf.voters.empty());
      CHECK(status.last_index == 0);
    }
    REQUIRE(confirm_metadata_log(*shard));
  }
}

TEST_CASE_FIXTURE(Fixture, "the store of another node, or of another disk, is refused") {
  REQUIRE(start());
  node.node_id = 2;
  CHECK(code_of_start() == ErrorCode::kBadArgument);
  node.node_id = 1;
  node.disk_id = {2, 2};
  CHECK(code_of_start() == ErrorCode::kBadArgument);
}

TEST_CASE_FIXTURE(Fixture, "a node that joins never begins a group, not even without the flag") {
  config.join = {{"127.0.0.1", 1}};
  CHECK(code_of_start() == ErrorCode::kBadArgument);  // no way to join
  const auto refused = start([](const Config&, const NodeSpec&) -> Result<Joined> {
    return fail(ErrorCode::kNodeConflict, "another node has this id");
  });
  CHECK(refused.error().code == ErrorCode::kNodeConflict);
  for (const bool again : {false, true}) {
    const auto started = start([&](const Config&, const NodeSpec& who) -> Result<Joined> {
      CHECK_FALSE(again);  // it knows its cluster
      CHECK(who.node_id == 1);
      return Joined{.cluster_id = {8, 8}, .version = 0, .others = {}, .metadata_group = 5};
    });
    REQUIRE(started);
    CHECK(started->membership.cluster_id == Uuid{8, 8});
    CHECK(started->membership.group == 5);
    CHECK_FALSE(started->membership.founder);
    CHECK(status_of(*started->log).conf.voters.empty());
    config.join.clear();
  }
}

}  // namespace
}  // namespace andyx::server::test::metadata_start_test
