// The aborted transactions of a partition, in memory and in storage.
#include "server/broker/log/abort_index.h"

#include <doctest/doctest.h>

#include "server/core/batch/gaps_and_markers.h"
#include "tests/server/broker/partition_harness.h"
#include "tests/server/core/batch/kafka_samples.h"
#include "tests/storage/support/memory_shard.h"

namespace andyx::server {
namespace {

using AbortedList = std::vector<AbortedTransaction>;

struct AbortingPartition {
  PartitionHarness harness{storage::open_memory_shard({})};

  AbortingPartition() { harness.open(); }

  void append(SharedBytes batch) {
    harness.run([&] {
      harness.partition().produce_queue().append_internal(
          std::move(batch), [](const Status& stored) { CHECK(stored); });
    });
  }
  void write(ProducerId id, std::uint32_t number) {
    constexpr std::uint16_t kTransactional = 0x10;
    const std::string produced = andyx::test::kafka_batch(
        andyx::test::KafkaMessages(1), {.producer_id = static_cast<std::int64_t>(id),
                                        .producer_epoch = 0,
                                        .sequence = static_cast<std::int32_t>(number - 1),
                                        .attributes = kTransactional});
    auto wrapped =
        batch::wrap_kafka_batch(andyx::test::span_of(produced), {.allow_transactional = true});
    REQUIRE(wrapped);
    batch::stamp_transaction(wrapped->bytes, wrapped->header, number);
    append(std::move(wrapped->bytes));
  }
  void abort(ProducerId id, std::uint32_t number) {
    append(batch::make_marker({.producer_id = id, .transaction_number = number, .aborted = true}));
  }
  bool is_stable_at(Offset offset) {
    return harness.until([&] { return harness.partition().core().stable_offset() == offset; });
  }
  std::optional<AbortedList> cached(Offset from, Offset to) {
    std::optional<AbortedList> list;
    harness.run([&] {
      if (const auto found = harness.partition().aborts().cached(from, to)) list = found->list();
    });
    return list;
  }
  AbortedList stored(Offset from, Offset to) {
    const auto found = read_aborted_transactions(harness.shard(), kPartition, from, to);
    REQUIRE(found);
    return found->list();
  }
  std::size_t rows() {
    std::size_t count = 0;
    REQUIRE(harness.shard().scan(storage::Table::kCursor, abort_row_prefix(kPartition),
                                 [&](std::string_view, std::string_view) { return ++count > 0; }));
    return count;
  }
};

TEST_CASE("a long aborted transaction is found behind more aborts than memory holds") {
  AbortingPartition partition;
  constexpr std::uint32_t kShortOnes = 1100;
  constexpr Offset kLast = 2 * kShortOnes + 1;
  partition.write(8, 1);
  for (std::uint32_t number = 1; number <= kShortOnes; ++number) {
    partition.write(7, number);
    partition.abort(7, number);
  }
  partition.abort(8, 1);
  REQUIRE(partition.is_stable_at(kLast + 1));
  CHECK_FALSE(partition.cached(0, 2));
  CHECK(partition.stored(0, 2) == AbortedList{{7, 1, 2}, {8, 0, kLast}});
  const AbortedList newest = {{7, kLast - 2, kLast - 1}, {8, 0, kLast}};
  CHECK(partition.cached(kLast - 2, kLast) == newest);
  CHECK(partition.stored(kLast - 2, kLast) == newest);
}

TEST_CASE("the rows of aborted transactions go with their markers") {
  AbortingPartition partition;
  for (std::uint32_t number = 1; number <= 3; ++number) {
    partition.write(7, number);
    partition.abort(7, number);
  }
  REQUIRE(partition.is_stable_at(6));
  partition.harness.run([&] { partition.harness.partition().advance_start(3); });
  CHECK(andyx::test::wait_until([&] { return partition.rows() == 2; }));
  storage::StorageShard& shard = partition.harness.shard();
  CHECK(read_aborted_transactions(shard, kPartition, 0, 6).error().code ==
        ErrorCode::kOffsetOutOfRange);

  SUBCASE("if the log is truncated") {
    REQUIRE(shard.truncate(data_log(kPartition), 5));
    REQUIRE(AbortIndex::recover(shard, kPartition));
    CHECK(partition.stored(3, 6) == AbortedList{{7, 2, 3}});
  }
  SUBCASE("if the topic is deleted") {
    partition.harness.publish(false);
    CHECK(andyx::test::wait_until([&] { return partition.rows() == 0; }));
  }
  SUBCASE("if the topic was deleted while the node was down") {
    drop_orphan_abort_rows(shard, Image(), {data_log(kPartition)});
    CHECK(partition.rows() == 2);
    drop_orphan_abort_rows(shard, Image(), {});
    CHECK(partition.rows() == 0);
  }
}

TEST_CASE("a transaction does not reopen if its marker was deleted after the last snapshot") {
  AbortingPartition partition;
  partition.write(7, 1);
  REQUIRE(partition.harness.until([&] { return partition.harness.end() == 1; }));
  partition.harness.run([&] { partition.harness.partition().snapshot_producers(); });
  partition.abort(7, 1);
  partition.write(8, 1);
  REQUIRE(partition.harness.until([&] { return partition.harness.end() == 3; }));
  Result<ProducerSnapshot::Recovered> recovered;
  // The snapshot that the deletion requests is not written before the end of this turn.
  partition.harness.run([&] {
    partition.harness.partition().advance_start(3);
    storage::StorageShard& shard = partition.harness.shard();
    // As if the deletion had stopped waiting for that snapshot.
    CHECK(shard.advance_start(data_log(kPartition),
                              partition.harness.partition().core().start_offset()));
    const storage::LogState log = *shard.log_state(data_log(kPartition));
    CHECK(log.start_offset == 2);
    recovered = ProducerSnapshot::recover(shard, kPartition, log);
  });
  REQUIRE(recovered);
  CHECK_FALSE(recovered->table.transactions().is_open(7));
  CHECK(recovered->table.transactions().is_open(8));
}

}  // namespace
}  // namespace andyx::server
