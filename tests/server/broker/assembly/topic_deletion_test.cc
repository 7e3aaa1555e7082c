// A loop that loses many replicas in one image.
#include "server/api/applied_deletions.h"
#include "server/core/partition/state_keys.h"
#include "tests/server/broker/kept_disk.h"
#include "tests/server/broker/partition_harness.h"

namespace andyx::server::topic_deletion_test {

TEST_CASE("deleting a wide topic queues few rows ahead of other writes, and frees every replica") {
  constexpr std::uint32_t kReplicas = 1'280;
  testing::KeptDisk disk;
  PartitionHarness harness(disk.open());
  std::vector<PartitionRecord> records(kReplicas, harness.topic().partitions().front());
  for (std::uint32_t index = 0; index < kReplicas; ++index) {
    records[index].index = index;
    records[index].partition_id += index;
  }
  harness.topic().set_partitions(records);
  harness.open();
  const auto stored_replicas = [&] {
    return std::ranges::count_if(records, [&](const PartitionRecord& record) {
      return disk.shard()
          .get(storage::Table::kCursor, log_owner_key(record.partition_id))
          ->has_value();
    });
  };
  REQUIRE(harness.until([&] { return stored_replicas() == kReplicas; }));

  const std::size_t bytes_before = disk.counts().row_bytes;
  disk.hold();
  harness.publish(false);
  harness.run([&] { CHECK(harness.loop().partitions().empty()); });
  for (int tick = 0; tick < 3; ++tick) {
    const net::Promise<> ticked;
    harness.run([&] { harness.loop().run_later(1, [ticked] { ticked.set(); }); });
    ticked.get();
  }
  const std::size_t queued_bytes = disk.counts().row_bytes - bytes_before;
  disk.release();

  SUBCASE("in the background") {
    CHECK(harness.until([&] { return stored_replicas() == 0; }));
  }
  SUBCASE("before an erasure") {
    const net::Promise<std::ptrdiff_t> left;
    harness.run([&] {
      collect_applied_deletions(harness.loop(),
                                [&, left](const auto&) { left.set(stored_replicas()); });
    });
    CHECK(left.get() == 0);
  }
  CHECK(queued_bytes > 0);
  CHECK(queued_bytes <= (disk.counts().row_bytes - bytes_before) / 10);
}

}  // namespace andyx::server::topic_deletion_test
