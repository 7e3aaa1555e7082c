// A disk that fills up under a real server, on a small tmpfs: produce is refused, reads and answers
// go on, also with 0 bytes free, and it works again without a restart once there is room; deleting
// makes room. Without the right to mount, some of it is shown with a bound on free space that
// nothing can meet.
#include <doctest/doctest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/limits.h"
#include "tests/integration/support/batch_forge.h"
#include "tests/integration/support/cli.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/integration/support/server_process.h"
#include "tests/integration/support/small_disk.h"
#include "tests/integration/support/topic_reader.h"

namespace andyx::test::disk_full_test {
namespace {

using limits::kMiB;

bool accepted(RawConnection& connection, RawConnection::Partition partition, const Bytes& batch) {
  const Received answer = connection.produce(partition, batch);
  if (answer.as<protocol::ProduceReply>() != nullptr) return true;
  require_error(answer, ErrorCode::kDiskFull);
  return false;
}

std::uint64_t reserve_bytes(const SmallDisk& disk) {
  std::error_code missing;
  const auto bytes = std::filesystem::file_size(disk.data_dir() + "/reserve", missing);
  return missing ? 0 : bytes;
}

// A node's reserve grows for a while after its start, and would take what a test leaves free.
void wait_for_reserve(const SmallDisk& disk) {
  REQUIRE(wait_until([&] { return reserve_bytes(disk) == 66 * kMiB; }));  // generations of 4 MiB
}

TEST_CASE("a full disk refuses produce, serves the rest, and recovers by itself") {
  SmallDisk disk("size=400m");
  if (disk.skips_case()) return;
  ServerProcess server({.flags = {"--min-free-bytes", "67108864", "--generation-bytes", "4194304"},
                        .environment = {},
                        .data_dir = disk.data_dir()});
  server.start();
  const Cli cli(server);
  RawConnection connection = greeted_connection(server.port());
  const RawConnection::Partition partition{.topic_id = connection.create_topic("t"), .index = 0};
  const Bytes batch = good_batch(10, 1'000);
  Offset stored = 0;
  for (; stored < 1'000; stored += 10) REQUIRE(accepted(connection, partition, batch));

  wait_for_reserve(disk);
  disk.leave_free(52 * kMiB);  // under what must stay free, and over the half kept for answers
  CHECK(wait_until([&] {
    const bool taken = accepted(connection, partition, batch);
    if (taken) stored += 10;
    return !taken;
  }));
  // What is there is served, and answers to it are kept.
  CHECK(read_partition(connection, partition, 0, [](const batch::Record&) {}) == stored);
  cli.ok({"consume", "t", "--subscription", "s", "--mode", "nonresilient", "--from", "earliest",
          "--count", "500"});
  CHECK(describe_cursors(connection, "default/default/default/t", "s").at(0).floor == 500);
  CHECK(cli.json({"node", "status"}).at("storage")[0].at("state") != "serving");
  cli.refused(ErrorCode::kDiskFull, {"produce", "t"}, "more\n");
  // With half of it gone nothing is added any more, and what is there goes on.
  disk.leave_free(16 * kMiB);
  int attempts = 0;
  CHECK(wait_until([&] {
    const CommandResult result =
        cli.run({"subscription", "create", "t", "late" + std::to_string(attempts++)});
    return result.exit_code == kRefused && result.err.find("disk_full") != std::string::npos;
  }));
  cli.refused(ErrorCode::kDiskFull, {"topic", "create", "another"});
  CHECK(cli.ok({"read", "t", "--count", "1"}).size() == 1'001);
  cli.ok({"consume", "t", "--subscription", "s", "--mode", "nonresilient", "--count", "100"});
  CHECK(describe_cursors(connection, "default/default/default/t", "s").at(0).floor == 600);

  const Offset before = connection.committed_offset(partition);
  CHECK(before == stored);

  disk.release();
  CHECK(wait_until([&] { return accepted(connection, partition, batch); }));
  CHECK(connection.committed_offset(partition) == before + 10);
  CHECK(wait_until(
      [&] { return cli.json({"node", "status"}).at("storage")[0].at("state") == "serving"; }));
  // Nothing of it hangs on this process.
  server.kill_now();
  server.start();
  RawConnection again = greeted_connection(server.port());
  CHECK(again.committed_offset(partition) == before + 10);
}

TEST_CASE("a node with a full disk leads nothing and is waited for no more, until there is room") {
  SmallDisk disk("size=400m");
  if (disk.skips_case()) return;
  NodeGroup nodes({.size = 2,
                   .flags = {"--min-free-bytes", "67108864", "--generation-bytes", "4194304"},
                   .failover = true});
  nodes.start(3, {}, {.data_dir = disk.data_dir()});
  const Cli cli(nodes.node(1));
  REQUIRE(wait_until([&] {
    const auto created =
        cli.run({"topic", "create", "t", "--partitions", "6", "--replication-factor", "3"});
    return created.exit_code == kDone || created.err.find("exists") != std::string::npos;
  }));
  const auto count = [&](const auto& holds) {
    int counted = 0;
    const Json topic = cli.json({"topic", "describe", "t"});
    for (const Json& p : topic.at("partitions")) counted += holds(p);
    return counted;
  };
  const auto led_by_it = [&] { return count([](const Json& p) { return p.at("main") == 3; }); };
  const auto whole = [&] {
    return count([](const Json& p) { return p.at("in_sync").size() == 3; }) == 6;
  };
  REQUIRE(wait_until([&] { return led_by_it() > 0 && whole(); }));

  wait_for_reserve(disk);
  disk.leave_free(52 * kMiB);
  CHECK(wait_until([&] { return led_by_it() == 0; }));
  // It refuses what it should store, and leaves the sets that wait for that.
  cli.ok({"produce", "t", "--acks", "quorum"}, "a\nb\nc\nd\ne\nf\n");
  CHECK(count([](const Json& p) { return p.at("in_sync").size() == 2; }) > 0);

  disk.release();
  CHECK(wait_until([&] { return whole() && led_by_it() > 0; }));
}

// A server on a small disk that producers have filled up to what must stay free, and others to the
// last byte. Topic "large" has most of it, "kept" 1,000 messages and the subscription "s".
struct FullServer {
  FullServer() {
    if (!disk.mounted()) return;
    server = std::make_unique<ServerProcess>(
        ServerOptions{.flags = {"--min-free-bytes", "16777216", "--generation-bytes", "4194304"},
                      .environment = {},
                      .data_dir = disk.data_dir()});
    server->start();
    const Cli cli(*server);
    std::string lines;
    for (int i = 0; i < 1'000; ++i) lines += std::to_string(i) + '\n';
    cli.ok({"produce", "kept"}, lines);
    cli.ok({"consume", "kept", "--subscription", "s", "--mode", "nonresilient", "--from",
            "earliest", "--count", "10"});
    wait_for_reserve(disk);
    fill("large");
    disk.leave_free(0);
  }
  // Until it is refused.
  void fill(const std::string& topic) {
    RawConnection connection = greeted_connection(server->port());
    const RawConnection::Partition partition{.topic_id = connection.create_topic(topic),
                                             .index = 0};
    const Bytes batch = good_batch(10, 100'000);
    while (accepted(connection, partition, batch)) ++batches;
  }
  bool producing_again() const {
    return Cli(*server).run({"produce", "kept"}, "again\n").exit_code == kDone;
  }

  SmallDisk disk{"size=160m"};
  std::unique_ptr<ServerProcess> server;
  int batches = 0;
};

TEST_CASE("with 0 bytes free all goes on but producing, and a deleted topic makes room") {
  FullServer full;
  if (full.disk.skips_case()) return;
  const Cli cli(*full.server);
  CHECK(full.batches > 50);
  cli.refused(ErrorCode::kDiskFull, {"produce", "kept"}, "more\n");
  CHECK(cli.json_lines({"read", "kept"}).size() == 1'000);
  cli.ok({"consume", "kept", "--subscription", "s", "--mode", "nonresilient", "--count", "100"});

  std::vector<std::uint64_t> left;
  for (int i = 0; i < 20; ++i) {
    full.server->kill_now();
    full.server->start();
    cli.ok({"consume", "kept", "--subscription", "s", "--mode", "nonresilient", "--count", "10"});
    left.push_back(reserve_bytes(full.disk) +
                   std::filesystem::space(full.disk.data_dir()).available);
  }
  std::string seen;
  for (const std::uint64_t bytes : left) seen += std::to_string(bytes >> 10) + ' ';
  MESSAGE("KiB kept and free after each kill and start: ", seen);
  CHECK(left.back() + 2 * kMiB > left[4]);
  CHECK(cli.json({"topic", "list"}).at("topics").size() == 2);

  cli.ok({"topic", "delete", "large"});
  CHECK(wait_until([&] { return full.producing_again(); }));
  CHECK(cli.json_lines({"read", "kept"}).size() == 1'001);
  CHECK(wait_until([&] { return reserve_bytes(full.disk) > 32 * kMiB; }));
}

TEST_CASE("with 0 bytes free a shorter retention makes room, also in the middle of segments") {
  FullServer full;
  if (full.disk.skips_case()) return;
  const Cli cli(*full.server);
  cli.ok({"retention", "set", "default/default/default/large", "--retention-size", "10MB"});
  CHECK(wait_until([&] { return full.producing_again(); }));
  CHECK(cli.json_lines({"read", "kept"}).size() == 1'001);
}

TEST_CASE("a producer with many batches in flight hears that the disk is full, and nothing else") {
  for (int i = 0; i < 3; ++i) {
    SmallDisk disk("size=96m");
    if (disk.skips_case()) return;
    ServerProcess server(
        {.flags = {"--min-free-bytes", "16777216", "--generation-bytes", "4194304"},
         .environment = {},
         .data_dir = disk.data_dir()});
    server.start();
    std::string lines;
    while (lines.size() < 100 * kMiB) lines += std::string(1'000, '7') + '\n';
    Cli(server).refused(ErrorCode::kDiskFull, {"produce", "t"}, std::move(lines));
  }
}

TEST_CASE("a server without the room that must stay free says so") {
  ServerProcess server({.flags = {"--min-free-bytes", "4611686018427387904"}});
  server.launch();
  REQUIRE(wait_until([&] { return server.ready() || !server.running(); }));
  if (!server.ready()) {
    check_error_text(server.log(), ErrorCode::kDiskFull);
    return;
  }
  const Cli cli(server);
  int topics = 0;  // until it has looked at the disk it takes some
  REQUIRE(wait_until([&] {
    return cli.run({"topic", "create", "t" + std::to_string(topics++)}).exit_code == kRefused;
  }));
  cli.refused(ErrorCode::kDiskFull, {"topic", "create", "t"});
  cli.refused(ErrorCode::kDiskFull, {"produce", "t0"}, "more\n");
}

}  // namespace
}  // namespace andyx::test::disk_full_test
