// Checks how much the readers of a log take from storage.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <latch>
#include <memory>

#include "server/broker/compaction/stored_log.h"
#include "server/broker/log/time_lookup.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/source/log_source.h"
#include "tests/server/broker/forwarding_shard.h"
#include "tests/server/broker/partition_harness.h"
#include "tests/server/core/batch/kafka_samples.h"
#include "tests/storage/support/memory_shard.h"
#include "tests/storage/support/test_batches.h"

namespace andyx::server {
namespace {

// Holds one message per batch, counts what is read, and summarizes a range in four stretches.
class MeteredShard final : public testing::ForwardingShard {
 public:
  static constexpr Offset kBatches = 1'024;
  static std::int64_t timestamp_at(Offset offset) {
    return static_cast<std::int64_t>(offset % 700 + offset * 7 % 13);
  }

  explicit MeteredShard(std::size_t value_bytes) {
    storage::WriteGroup group;
    for (Offset offset = 0; offset < kBatches; ++offset) {
      SharedBytes bytes = andyx::test::stored_kafka_batch(
          {{.timestamp_ms = timestamp_at(offset), .value = std::string(value_bytes, 'v')}});
      batch::patch_server_fields(bytes.mutable_data(), 1, offset, 1);  // appended long ago
      batch_bytes = bytes.size();
      group.appends.push_back({data_log(kPartition), std::move(bytes)});
    }
    REQUIRE(storage::test::write(*inner_, std::move(group)) == ErrorCode::kOk);
  }

  Result<batch::Runs> read(storage::LogId log, Offset from, std::size_t max_bytes) override {
    if (from == lost_offset)
      return std::unexpected(Error{.code = ErrorCode::kCorrupt, .go_on_at = from + 1});
    auto batches = inner_->read(log, from, max_bytes);
    if (batches) read_batches += batches->size();
    return batches;
  }

  Result<batch::Runs> read_for_consumer(storage::LogId log, Offset from, std::size_t max_bytes,
                                        batch::Form /*form*/) override {
    ++consumer_reads;
    return read(log, from, max_bytes);
  }

  Result<std::vector<storage::TimedStretch>> producer_times(storage::LogId log, Offset from,
                                                            Offset to) override {
    ++listings;
    const auto all = inner_->producer_times(log, from, to).value();
    std::vector<storage::TimedStretch> merged;
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (i % ((all.size() + 3) / 4) == 0) {
        merged.push_back(all[i]);
        continue;
      }
      storage::TimedStretch& last = merged.back();
      last = {last.from, all[i].to, std::max(last.max_time_us, all[i].max_time_us),
              last.bytes + all[i].bytes, true};
    }
    return merged;
  }

  std::size_t batch_bytes = 0;
  Offset lost_offset = kNoOffset;
  std::atomic<std::size_t> read_batches = 0, consumer_reads = 0, listings = 0;

 private:
  storage::StorageShard& disk() const override { return *inner_; }

  std::unique_ptr<storage::StorageShard> inner_ = storage::open_memory_shard({});
};

TEST_CASE("a scan skips lost ranges and follows a moving start") {
  MeteredShard shard(1);
  shard.lost_offset = 1;
  const LogSource source(shard, data_log(kPartition));
  std::vector<Offset> visited, lost;
  const auto visit = [&](const SharedBytes&, const batch::Header& header) {
    visited.push_back(header.base_offset);
    if (header.base_offset == 2) REQUIRE(shard.advance_start(data_log(kPartition), 6));
    return true;
  };
  CHECK(source.scan({.to = 8, .read_bytes = 1, .on_lost = [&](Offset at) { lost.push_back(at); }},
                    visit));
  CHECK(visited == std::vector<Offset>{0, 2, 6, 7});
  CHECK(lost == std::vector<Offset>{1});
  CHECK(source.read_intact({.to = 8}).value().size() == 2);
  CHECK(source.scan({}, visit));
  CHECK_FALSE(source.scan({.to = MeteredShard::kBatches + 1}, visit));
}

TEST_CASE("a look-up by timestamp refines only the summaries that lead to the answer") {
  MeteredShard shard(5'000);
  for (Offset from = 0; from < 900; from += 37) {
    const LogRange range{shard, data_log(kPartition), from, MeteredShard::kBatches};
    const std::int64_t wanted_ms = MeteredShard::timestamp_at(from + 100);
    Offset first = from, largest = from;
    while (MeteredShard::timestamp_at(first) < wanted_ms) ++first;
    for (Offset offset = from; offset < range.to; ++offset) {
      if (MeteredShard::timestamp_at(offset) > MeteredShard::timestamp_at(largest))
        largest = offset;
    }
    CHECK(search_timestamp(range, wanted_ms).value()->offset == first);
    CHECK(search_max_timestamp(range).value()->offset == largest);
    CHECK(shard.listings.exchange(0) <= 10);  // five levels, twice
    CHECK(shard.read_batches.exchange(0) == 2);
  }
}

TEST_CASE("compaction gets short extents for its range, and only summaries below it") {
  MeteredShard shard(1);
  const std::atomic<bool> cancelled = false;
  const auto extents = StoredLog(shard, kPartition, cancelled).extents(900, 910).value();
  Offset next = 0;
  for (const CompactedLog::Extent& extent : extents) {
    CHECK(extent.from == next);
    CHECK(extent.bytes == (extent.to - extent.from) * shard.batch_bytes);
    if (extent.to > 900) CHECK(extent.to == extent.from + 1);
    next = extent.to;
  }
  CHECK(next == 910);
  CHECK(extents.size() < 30);
}

TEST_CASE("compaction approaches the time of its oldest batch in a few steps without reading it") {
  constexpr TimeUs kSecondUs = 1'000'000, kAppendedUs = 2'000'000'000 * kSecondUs;
  constexpr Offset kFrom = MeteredShard::kBatches;
  MeteredShard shard(1);
  const storage::LogId log = data_log(kPartition);
  storage::WriteGroup group;
  group.appends.push_back(
      {log, storage::test::make_batch(log, kFrom, {.append_time_us = kAppendedUs})});
  REQUIRE(storage::test::write(shard, std::move(group)) == ErrorCode::kOk);
  const auto oldest_us = [&](TimeUs young_us, std::optional<TimeUs> overdue_us) {
    return measure_log(shard, kPartition, {kFrom, kFrom + 1, young_us}, overdue_us)
        .value()
        .oldest_dirty_us;
  };
  CHECK(oldest_us(kAppendedUs, std::nullopt) == kAppendedUs);
  CHECK(oldest_us(kAppendedUs + 1, std::nullopt) > 0);
  CHECK(oldest_us(kAppendedUs + 2, kAppendedUs + 1) <= kAppendedUs);
  TimeUs bound_us = kAppendedUs - 10'000 * kSecondUs;
  for (int step = 0; step < 10; ++step) bound_us = oldest_us(kAppendedUs + 1, bound_us);
  CHECK(bound_us == kAppendedUs);
  CHECK(shard.read_batches.load() == 0);
}

TEST_CASE("retention by time does not read the oldest batch that it keeps") {
  PartitionHarness harness{std::make_unique<MeteredShard>(1)};
  auto& shard = dynamic_cast<MeteredShard&>(harness.shard());
  SharedBytes recent = andyx::test::stored_kafka_batch({{.value = "recent"}}, {});
  batch::patch_server_fields(recent.mutable_data(), 1, MeteredShard::kBatches, net::wall_time_us());
  REQUIRE(storage::test::write(shard, {.appends = {{data_log(kPartition), recent}}}) ==
          ErrorCode::kOk);
  harness.open();
  REQUIRE(harness.until([&] { return harness.partition().serving(); }));
  shard.read_batches = 0;
  harness.topic().effective.retention.hard_ms = 86'400'000;
  harness.publish();
  REQUIRE(harness.until(
      [&] { return harness.partition().core().start_offset() == MeteredShard::kBatches; }));
  CHECK(shard.read_batches.load() == 0);
}

// A partition with 16 MB that are not in its cache.
struct ColdBacklog {
  ColdBacklog() {
    harness.open();
    REQUIRE(harness.until([&] { return harness.partition().serving(); }));
    shard.read_batches = 0;
  }

  // Reads like a subscription, waits for the read-ahead, and returns the next offset.
  Offset fetch(Offset offset) {
    std::promise<Result<batch::Runs>> fetched;
    harness.run([&] {
      harness.partition().reader().fetch(offset, 256 * limits::kKiB,
                                         [&](auto read) { fetched.set_value(std::move(read)); });
    });
    const auto batches = fetched.get_future().get().value();
    REQUIRE(!batches.empty());
    for (const SharedBytes& bytes : batches)
      REQUIRE(batch::read_header(bytes.span())->base_offset == offset++);
    await_reads();
    return offset;
  }

  // Reads like a Kafka fetch, and otherwise works like fetch().
  Offset poll(Offset offset, const ReadAheadOptions& options) {
    std::promise<Result<LogRun>> polled;
    harness.run([&] {
      harness.partition().reader().read_stored(
          offset, 256 * limits::kKiB, Isolation::kReadUncommitted, options,
          [&](Result<LogRun> run) { polled.set_value(std::move(run)); });
    });
    const LogRun run = polled.get_future().get().value();
    REQUIRE_FALSE(run.batches.empty());
    REQUIRE(run.batches.base_offset() == offset);
    await_reads();
    return offset + run.batches.size();
  }

  // Once both threads of the pool have met in each of its queues, all earlier reads have ended.
  void await_reads() {
    ReadPool& pool = *harness.loop().node().read_pool;
    for (const std::size_t bytes :
         {ReadPool::kMaxSmallReadBytes, ReadPool::kMaxSmallReadBytes + 1}) {
      const auto meeting = std::make_shared<std::latch>(2);
      for (int thread = 0; thread < 2; ++thread)
        REQUIRE(pool.submit_read(bytes, [meeting] { meeting->arrive_and_wait(); }));
      meeting->wait();
    }
    harness.run([] {});
  }

  PartitionHarness harness{std::make_unique<MeteredShard>(16'000)};
  MeteredShard& shard = dynamic_cast<MeteredShard&>(harness.shard());
};

TEST_CASE_FIXTURE(ColdBacklog, "read-ahead grows to several MiB, and reads every batch once") {
  Offset next = fetch(0);
  CHECK(shard.read_batches.load() == next);
  std::size_t ahead_bytes = 0;
  while (next < MeteredShard::kBatches) {
    next = fetch(next);
    ahead_bytes = std::max(ahead_bytes, (shard.read_batches - next) * shard.batch_bytes);
  }
  CHECK(ahead_bytes >= kMaxAheadBytes);
  CHECK(ahead_bytes <= 2 * kMaxAheadBytes);
  CHECK(shard.read_batches.load() == MeteredShard::kBatches);
  CHECK(harness.loop().node().memory.used_bytes(MemoryKind::kReads) == 0);
}

TEST_CASE_FIXTURE(ColdBacklog,
                  "the reads of a consumer can be throttled, but not those of a replica") {
  std::promise<Result<LogRun>> pulled;
  harness.run([&] {
    harness.partition().reader().read_ahead().read(
        0, limits::kMiB, LogView::kReplicated, {},
        [&](Result<LogRun> run) { pulled.set_value(std::move(run)); });
  });
  REQUIRE_FALSE(pulled.get_future().get().value().batches.empty());
  await_reads();
  CHECK(shard.consumer_reads.load() == 0);
  fetch(0);
  CHECK(shard.consumer_reads.load() > 0);
}

TEST_CASE_FIXTURE(ColdBacklog, "nothing is read ahead while memory is short") {
  MemoryGate& gate = harness.loop().node().governor->gate(Share::kSend);
  Offset next = fetch(0);
  const MemoryCharge others = gate.charge(gate.limit_bytes() / 8);
  for (int i = 0; i < 5; ++i) next = fetch(next);
  CHECK(shard.read_batches.load() == next);
}

TEST_CASE_FIXTURE(ColdBacklog,
                  "a tenant that has used up its read-ahead leaves some to the others") {
  MemoryGovernor& governor = *harness.loop().node().governor;
  ReadAheadShares& shares = governor.read_ahead_shares();
  MemoryGate& gate = governor.gate(Share::kSend);
  std::string tenant = "another";
  bool reads_ahead = true;
  SUBCASE("the same tenant") {
    harness.run([&] { tenant = tenant_in(harness.partition().topic_name()); });
    reads_ahead = false;
  }
  SUBCASE("another tenant") {}
  const std::size_t bytes = shares.room(tenant, gate.limit_bytes() / 8);
  const MemoryCharge memory = gate.charge(bytes);
  ReadAheadShares::Charge share(shares, tenant);
  share.resize(bytes);
  Offset next = 0;
  for (int i = 0; i < 5; ++i) next = fetch(next);
  CHECK((shard.read_batches.load() > next) == reads_ahead);
}

TEST_CASE_FIXTURE(ColdBacklog, "read-ahead waits for the response unless the disk is behind") {
  const ReadAheadOptions options{.ahead_bytes = 0, .eager = true, .defers = true};
  const Offset first = poll(0, options);
  CHECK(shard.read_batches.load() == 2 * first);
  CHECK(poll(first, options) == 2 * first);
  CHECK(shard.read_batches.load() == 2 * first);
  harness.run([&] { harness.partition().reader().read_ahead().resume(); });
  await_reads();
  CHECK(shard.read_batches.load() == 3 * first);
}

TEST_CASE_FIXTURE(ColdBacklog, "a prefetched turn is read once, and nothing is kept after it") {
  harness.run([&] {
    harness.partition().reader().read_ahead().prefetch(0, 256 * limits::kKiB, LogView::kFetched);
  });
  await_reads();
  const Offset prefetched = shard.read_batches;
  CHECK(poll(0, {.may_repeat = true, .once = true}) == prefetched);
  CHECK(shard.read_batches.load() == prefetched);
  CHECK(harness.loop().node().memory.used_bytes(MemoryKind::kReads) == 0);
}

TEST_CASE_FIXTURE(ColdBacklog,
                  "a shared task skips a failed read, and ends if batches are too large") {
  shard.lost_offset = 0;
  std::promise<std::vector<LogRun>> read;
  harness.run([&] {
    std::vector<PartitionReader::ShortRead> reads;
    reads.reserve(4);
    for (Offset offset = 0; offset < 4; ++offset)
      reads.push_back({&harness.partition().reader(), offset, shard.batch_bytes / 7});
    PartitionReader::read_together(
        reads, Isolation::kReadUncommitted,
        [&](std::vector<LogRun> runs) { read.set_value(std::move(runs)); });
  });
  std::vector<std::size_t> counts;
  for (const LogRun& run : read.get_future().get()) counts.push_back(run.batches.size());
  CHECK(counts == std::vector<std::size_t>{0, 1, 1, 0});
}

}  // namespace
}  // namespace andyx::server
