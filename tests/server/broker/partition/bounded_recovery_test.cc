// What a node reads when it opens its partitions, and what it writes to keep that small.
#include <doctest/doctest.h>

#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"
#include "tests/server/broker/kept_disk.h"
#include "tests/server/broker/partition_harness.h"

namespace andyx::server {
namespace {

// A node that never stops cleanly.
struct CrashingNode {
  testing::KeptDisk disk{testing::DiskKind::kMemory};
  std::unique_ptr<PartitionHarness> harness;
  FeatureLevel level = FeatureLevel::kLongRunning;
  std::uint64_t generation_bytes = 64 * limits::kKiB;
  std::uint32_t partitions = 1;

  // Returns the bytes of the batches that the start has read.
  std::size_t restart() {
    harness.reset();
    harness = std::make_unique<PartitionHarness>(disk.open());
    harness->run([&] { harness->loop().node().config.generation_bytes = generation_bytes; });
    harness->set_feature_level(level);
    std::vector<PartitionRecord> records(partitions, harness->topic().partitions().front());
    for (std::uint32_t i = 0; i < partitions; ++i) {
      records[i].index = i;
      records[i].partition_id += i;
    }
    harness->topic().set_partitions(std::move(records));
    harness->open();
    settle();
    return disk.counts().read_bytes;
  }
  // Waits until nothing is being written, or is about to be.
  void settle() const {
    CoreLoop& loop = harness->loop();
    REQUIRE(andyx::test::wait_until([&] {
      std::promise<bool> idle;
      auto result = idle.get_future();
      harness->run([&] {
        loop.net_loop().at_end_of_turn([&, promise = std::move(idle)]() mutable {
          promise.set_value(loop.writes().idle() && loop.cursor_writes().idle() &&
                            harness->partition().cursor_log().idle());
        });
      });
      return result.get();
    }));
  }
  static SharedBytes batch_of(ProducerId id, std::uint64_t sequence, std::size_t bytes = 100) {
    batch::BatchBuilder builder;
    REQUIRE(builder.add({.payload = std::string(bytes, 'x'), .time_us = 1}));
    return builder.build({.producer_id = id, .sequence = sequence});
  }
  // Appends `count` batches to each partition.
  void append(std::uint64_t count, const std::function<SharedBytes(std::uint64_t)>& make) const {
    harness->run([&] {
      for (const auto& [id, partition] : harness->loop().partitions()) {
        for (std::uint64_t i = 0; i < count; ++i) {
          SharedBytes bytes = make(partition->core().end_offset());
          const auto header = *batch::read_header(bytes.span());
          partition->produce_queue().produce(header, std::move(bytes), 0, protocol::Acks::main,
                                             [](const AppendAnswer&) {});
        }
      }
    });
    settle();
  }
  void add_producers(std::uint64_t count) const {
    append(count, [](Offset offset) { return batch_of(offset + 1, 0); });
  }
  void snapshot() const {
    harness->run([&] { harness->partition().snapshot_producers(); });
    settle();
  }
  std::vector<std::uint8_t> table() const {
    std::vector<std::uint8_t> bytes;
    harness->run([&] { bytes = harness->partition().core().producers().encode(harness->end()); });
    return bytes;
  }
  std::size_t deltas() {
    return ProducerSnapshot::delta_deletions(disk.shard(), kPartition)->size();
  }
};

TEST_CASE_FIXTURE(CrashingNode, "a start after a crash reads less than a generation") {
  ProducerId producer = 0;
  SUBCASE("without idempotence") {}
  SUBCASE("with idempotence") { producer = 7; }
  SUBCASE("with many partitions") { partitions = 40; }
  SUBCASE("before the feature level has risen") { level = FeatureLevel::kSafeDefaults; }
  restart();
  for (int i = 0; i < 20; ++i)
    append(40 / partitions, [&](Offset offset) { return batch_of(producer, offset, 500); });
  REQUIRE(disk.shard().status().written_bytes > 6 * generation_bytes);
  const auto before = table();
  CHECK(restart() < generation_bytes);
  CHECK(table() == before);
}

TEST_CASE_FIXTURE(CrashingNode, "a log without a snapshot is replayed only once") {
  level = FeatureLevel::kSafeDefaults;
  restart();
  add_producers(10);
  CHECK(restart() > 0);
  CHECK(restart() == 0);
  CHECK(disk.counts().row_bytes == 0);
}

TEST_CASE_FIXTURE(CrashingNode, "producer churn costs less than a tenth of the batches") {
  restart();
  for (int i = 0; i < 30; ++i) add_producers(150);
  for (int i = 0; i < 30; ++i)
    append(150, [](Offset offset) { return batch_of(1, offset - 4'499); });
  REQUIRE(disk.shard().log_state(data_log(kPartition))->end_offset == 9'000);
  CHECK(disk.counts().row_bytes < disk.shard().status().written_bytes / 10);
  const auto before = table();
  CHECK(restart() < generation_bytes);
  CHECK(table() == before);
}

TEST_CASE_FIXTURE(CrashingNode, "obsolete deltas are replaced by a full snapshot") {
  restart();
  for (int i = 0; i < 20; ++i) {
    append(10, [](Offset offset) { return batch_of(7, offset); });
    snapshot();
    CHECK(deltas() <= 6);
  }
}

TEST_CASE_FIXTURE(CrashingNode, "new formats wait for the feature level, but not for a write") {
  level = FeatureLevel::kSafeDefaults;
  restart();
  for (int i = 0; i < 2; ++i) {
    add_producers(5);
    snapshot();
  }
  CHECK(deltas() == 0);
  CHECK(disk.shard()
            .get(storage::Table::kCursor, producer_snapshot_key(kPartition))
            ->value_or("?")[0] == 2);
  CHECK_FALSE(disk.counts().has_log_index);
  harness->set_feature_level(level = FeatureLevel::kLongRunning);
  harness->publish();
  CHECK(disk.counts().has_log_index);

  restart();
  CHECK(disk.counts().has_log_index);
  add_producers(5);
  snapshot();
  CHECK(deltas() == 1);
  const auto before = table();
  CHECK(restart() == 0);
  CHECK(table() == before);
}

TEST_CASE_FIXTURE(CrashingNode, "the producers are recovered exactly") {
  restart();
  std::vector<std::vector<std::uint8_t>> tables;
  for (int i = 0; i < 3; ++i) {
    add_producers(5);
    snapshot();
    tables.push_back(table());
  }
  REQUIRE(deltas() == 2);
  SUBCASE("if the log ends before a delta") {
    REQUIRE(disk.shard().truncate(data_log(kPartition), 10));
    tables.pop_back();
    CHECK(restart() == 0);
    CHECK(deltas() == 1);
  }
  SUBCASE("if a delta is missing") {
    REQUIRE(write_durably(disk.shard(), {{storage::Table::kCursor,
                                          producer_delta_key(kPartition, 0), std::nullopt}}));
    restart();
  }
  SUBCASE("if storage has rejected a delta") {
    add_producers(5);
    disk.fill(true);
    snapshot();
    disk.fill(false);
    add_producers(5);
    snapshot();
    tables.push_back(table());
  }
  SUBCASE("if retention has deleted their batches") {
    add_producers(5);
    harness->run([&] { harness->partition().advance_start(20); });
    settle();
    tables.push_back(table());
  }
  CHECK(restart() == 0);
  CHECK(table() == tables.back());
  harness->publish(false);
  CHECK(andyx::test::wait_until([&] { return deltas() == 0; }));
}

TEST_CASE_FIXTURE(CrashingNode, "losing batches without producers does not cause a replay") {
  restart();
  add_producers(5);
  append(10, [](Offset) { return batch_of(0, 0); });
  snapshot();
  REQUIRE(disk.shard().truncate(data_log(kPartition), 10));
  CHECK(restart() == 0);
  add_producers(10);
  const auto before = table();
  restart();
  CHECK(table() == before);
}

TEST_CASE_FIXTURE(CrashingNode, "internal logs stay within their share of a generation") {
  const auto write_records = [&] {
    for (int i = 0; i < 300; ++i) {
      std::promise<Status> written;
      auto result = written.get_future();
      harness->run([&] {
        harness->partition().cursor_log().prove_main(
            [promise = std::move(written)](const Status& status) mutable {
              promise.set_value(status);
            });
      });
      REQUIRE(result.get());
    }
  };
  generation_bytes = limits::kGenerationBytes;
  restart();
  write_records();
  generation_bytes = 16 * limits::kKiB;
  CHECK(restart() > generation_bytes);
  CHECK(restart() < limits::kKiB);
  write_records();
  CHECK(restart() < generation_bytes);
}

}  // namespace
}  // namespace andyx::server
