// What a node reads when it opens its partitions, and what it writes to keep that small.
#include <doctest/doctest.h>

#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"
#include "tests/server/broker/forwarding_shard.h"
#include "tests/server/broker/kept_disk.h"
#include "tests/server/broker/partition_harness.h"

namespace andyx::server {
namespace {

// Keeps corrupt ranges, as if the node were waiting for an offline replica.
class ShardWithoutRepairs final : public testing::ForwardingShard {
 public:
  explicit ShardWithoutRepairs(std::unique_ptr<storage::StorageShard> shard)
      : shard_(std::move(shard)) {}
  Status restore(storage::LogId /*log*/, std::vector<SharedBytes> /*batches*/) override {
    return fail(ErrorCode::kOverloaded, "the test postpones repairs");
  }

 private:
  storage::StorageShard& disk() const override { return *shard_; }

  std::unique_ptr<storage::StorageShard> shard_;
};

// A node that never stops cleanly.
struct CrashingNode {
  testing::KeptDisk disk;
  std::unique_ptr<PartitionHarness> harness;
  std::uint64_t generation_bytes = 64 * limits::kKiB;
  std::uint32_t partitions = 1;
  std::uint32_t dedup_window_ms = 0;

  // Returns the bytes of the batches that the start has read.
  std::size_t restart() {
    harness.reset();
    harness =
        std::make_unique<PartitionHarness>(std::make_unique<ShardWithoutRepairs>(disk.open()));
    harness->run([&] { harness->loop().node().config.generation_bytes = generation_bytes; });
    std::vector<PartitionRecord> records(partitions, harness->topic().partitions().front());
    for (std::uint32_t i = 0; i < partitions; ++i) {
      records[i].index = i;
      records[i].partition_id += i;
    }
    harness->topic().set_partitions(std::move(records));
    harness->topic().effective.dedup_window_ms = dedup_window_ms;
    harness->open();
    settle();
    return disk.counts().read_bytes;
  }
  // Waits until nothing is being written, or is about to be.
  void settle() const {
    BrokerLoop& loop = harness->loop();
    REQUIRE(andyx::test::wait_until([&] {
      std::promise<bool> idle;
      auto result = idle.get_future();
      harness->run([&] {
        loop.net_loop().at_end_of_turn([&, promise = std::move(idle)]() mutable {
          promise.set_value(loop.disks().writes(1).idle() && loop.disks().cursor_writes(1).idle() &&
                            harness->partition().cursor_log().idle());
        });
      });
      return result.get();
    }));
  }
  static SharedBytes batch_of(ProducerId id, std::uint64_t sequence, std::size_t bytes = 100,
                              std::uint64_t message_id = 0) {
    batch::BatchBuilder builder;
    REQUIRE(builder.add(
        {.payload = std::string(bytes, 'x'), .time_us = 1, .message_id_hash = message_id}));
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
  // Appends about a third of a generation in each step. A message's id is its offset plus 1.
  void grow(int steps, bool with_ids = false) const {
    for (int i = 0; i < steps; ++i)
      append(20,
             [&](Offset offset) { return batch_of(7, offset, 1'000, with_ids ? offset + 1 : 0); });
  }
  std::size_t known_ids() {
    const auto recovered =
        ProducerSnapshot::recover(disk.shard(), kPartition, log(), dedup_window_ms);
    REQUIRE(recovered);
    const auto& entries = recovered->dedup.entries();
    CHECK(
        std::ranges::all_of(entries, [](const auto& each) { return each.id == each.offset + 1; }));
    return entries.size();
  }
  // Leaves the rows that version 0.3.0 wrote: one full snapshot in its encoding, and nothing else.
  void stop_with_full_snapshot() {
    const auto bytes = table();
    harness.reset();
    auto puts = ProducerSnapshot::delta_deletions(disk.shard(), kPartition).value();
    puts.push_back({storage::Table::kCursor, producer_snapshot_key(kPartition),
                    std::string(bytes.begin(), bytes.end())});
    REQUIRE(write_durably(disk.shard(), std::move(puts)));
  }
  storage::LogState log() { return *disk.shard().log_state(data_log(kPartition)); }
  std::size_t deltas() {
    return ProducerSnapshot::delta_deletions(disk.shard(), kPartition)->size();
  }
};

TEST_CASE_FIXTURE(CrashingNode, "a start after a crash reads less than a generation") {
  ProducerId producer = 0;
  SUBCASE("without idempotence") {}
  SUBCASE("with idempotence") { producer = 7; }
  SUBCASE("with many partitions") { partitions = 40; }
  restart();
  for (int i = 0; i < 20; ++i)
    append(40 / partitions, [&](Offset offset) { return batch_of(producer, offset, 500); });
  REQUIRE(disk.shard().status().written_bytes > 6 * generation_bytes);
  const auto before = table();
  CHECK(restart() < generation_bytes);
  CHECK(table() == before);
}

TEST_CASE_FIXTURE(CrashingNode, "a log without a snapshot is replayed only once") {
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

TEST_CASE_FIXTURE(CrashingNode, "a new format waits for the feature level, but not for a write") {
  restart();
  add_producers(5);
  CHECK(disk.counts().format.load() == storage::Format::kOldestWritten);
  harness->set_feature_level(kSupportedFeatureLevel);
  harness->publish();
  CHECK(disk.counts().format.load() == storage::Format::kNewest);
}

TEST_CASE_FIXTURE(CrashingNode, "deltas continue a full snapshot in the older encoding") {
  restart();
  add_producers(10);
  stop_with_full_snapshot();
  restart();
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

TEST_CASE_FIXTURE(CrashingNode, "a start does not reread the deduplication window") {
  dedup_window_ms = limits::kMaxDedupWindowMs;
  restart();
  std::size_t ids = 0;
  SUBCASE("without ids") { grow(31); }
  SUBCASE("with ids") {
    grow(10, true);
    grow(10);
    grow(11, true);
    ids = 420;
  }
  SUBCASE("and forgets truncated ids, although their offsets are used again") {
    grow(30, true);
    ids = 550;
    REQUIRE(disk.shard().truncate(data_log(kPartition), ids));
    CHECK(restart() < 3 * generation_bytes);
    grow(5);
  }
  CHECK(disk.counts().row_bytes < log().bytes / 10);
  CHECK(restart() < generation_bytes);
  CHECK(known_ids() == ids);
  harness->publish(false);
  CHECK(andyx::test::wait_until([&] { return deltas() == 0; }));
}

TEST_CASE_FIXTURE(CrashingNode, "message ids that have no rows yet are kept") {
  dedup_window_ms = limits::kMaxDedupWindowMs;
  restart();
  grow(10, true);
  stop_with_full_snapshot();
  CHECK(deltas() == 0);
  restart();
  grow(2, true);
  CHECK(restart() < generation_bytes);
  CHECK(known_ids() == 240);
}

TEST_CASE_FIXTURE(CrashingNode, "a truncation below the full snapshot does not replay the log") {
  restart();
  grow(101);
  const Offset end = log().end_offset;
  const auto before = table();
  for (int i = 0; i < 8; ++i) {
    grow(1);
    snapshot();
  }
  CHECK(deltas() < 16);
  REQUIRE(disk.shard().truncate(data_log(kPartition), end));
  CHECK(restart() < 3 * generation_bytes);
  CHECK(table() == before);
}

TEST_CASE_FIXTURE(CrashingNode, "a crash right after retention loses no producer") {
  restart();
  add_producers(5);
  snapshot();
  add_producers(5);
  const auto before = table();
  // Recovers before the end of the turn, when no snapshot has been written.
  harness->run([&] {
    harness->partition().advance_start(10);
    CHECK(harness->partition().core().start_offset() == 10);
    CHECK(log().start_offset == 5);
    CHECK(ProducerSnapshot::recover(disk.shard(), kPartition, log())->table.encode(10) == before);
  });
  settle();
  CHECK(log().start_offset == 10);
}

TEST_CASE_FIXTURE(CrashingNode, "retention continues if no snapshot can be written") {
  restart();
  add_producers(5);
  disk.fill(true);
  harness->run([&] { harness->partition().advance_start(5); });
  CHECK(andyx::test::wait_until([&] { return log().start_offset == 5; }));
}

TEST_CASE_FIXTURE(CrashingNode, "a corrupt range neither stops snapshots nor is hidden by them") {
  dedup_window_ms = limits::kMaxDedupWindowMs;
  restart();
  append(3, [](Offset offset) { return batch_of(offset + 1, 0, 100, offset + 1); });
  const auto intact =
      SharedBytes::copy_of(disk.shard().read(data_log(kPartition), 1, 1)->front().span());
  disk.damage(data_log(kPartition), 1);
  restart();
  for (int i = 0; i < 30; ++i) append(20, [](Offset) { return batch_of(0, 0, 1'000); });
  CHECK(restart() < generation_bytes);
  CHECK(known_ids() == 2);

  harness.reset();
  REQUIRE(disk.shard().restore(data_log(kPartition), {intact}));
  CHECK(restart() < generation_bytes);
  add_producers(1);
  snapshot();
  CHECK(restart() == 0);
  CHECK(known_ids() == 3);
  harness->run([&] { CHECK(harness->partition().core().producers().size() == 4); });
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
