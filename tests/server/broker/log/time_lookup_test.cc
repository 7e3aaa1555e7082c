#include "server/broker/log/time_lookup.h"

#include <doctest/doctest.h>

#include "protocol/batch/lost_batch.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/batch/gaps_and_markers.h"
#include "tests/server/core/batch/kafka_samples.h"
#include "tests/storage/support/memory_shard.h"
#include "tests/storage/support/open.h"

namespace andyx::server {
namespace {

constexpr storage::LogId kTimedLog = 1;

void store_timed(storage::StorageShard& shard, SharedBytes bytes) {
  REQUIRE(storage::test::write(shard, {.appends = {{kTimedLog, std::move(bytes)}}}) ==
          ErrorCode::kOk);
}

TEST_CASE("look-ups by timestamp agree with a scan, over every kind of batch and index row") {
  auto random = andyx::test::seeded_generator();
  const storage::test::TempDir directory(storage::test::TempDir::kMemory);
  std::unique_ptr<storage::StorageShard> shard;
  std::vector<std::optional<std::int64_t>> timestamps;  // by offset; empty if it has no message
  std::vector<Offset> ends;
  // Every start begins a run. The first ones have only native batches, and so storage format 4.
  for (int start = 0; start < 6; ++start) {
    shard.reset();
    shard = storage::test::open_or_fail({.directory = directory.path(), .min_free_bytes = 1});
    for (int i = 0; i < 8; ++i) {
      const Offset base = timestamps.size();
      andyx::test::KafkaMessages messages(1 + random() % 5);
      const bool lost = random() % 10 == 0;
      for (andyx::test::KafkaMessage& message : messages) {
        message.timestamp_ms =
            std::int64_t{start % 4} * 20 + static_cast<std::int64_t>(random() % 30);
        timestamps.push_back(lost ? std::nullopt : std::optional(message.timestamp_ms));
      }
      SharedBytes bytes = andyx::test::stored_kafka_batch(
          messages, {.codec = andyx::test::Codec::kLz4, .base_offset = base, .leader_epoch = 2});
      if (start < 2 || random() % 2 == 0) bytes = batch::native_view(bytes)->front();
      if (lost)
        bytes = batch::make_lost_batches(base, timestamps.size(), 2,
                                         andyx::test::kKafkaAppendTimeUs)[0];
      if (start >= 2 && !lost && random() % 2 == 0) {
        batch::BatchEditor editor;
        REQUIRE(editor.open(bytes));
        for (batch::RecordKey& record : editor.records()) {
          record.keep = random() % 2 == 0;
          if (!record.keep) timestamps[record.offset].reset();
        }
        std::vector<SharedBytes> rewritten;
        REQUIRE(editor.rewrite({}, rewritten));
        bytes = rewritten.at(0);
      }
      store_timed(*shard, std::move(bytes));
      if (start >= 2 && random() % 4 == 0) {
        SharedBytes marker = batch::make_marker({.producer_id = 7, .time_us = 1'000'000});
        batch::patch_server_fields(marker.mutable_data(), 2, timestamps.size(),
                                   andyx::test::kKafkaAppendTimeUs);
        store_timed(*shard, std::move(marker));
        timestamps.emplace_back();
      }
      ends.push_back(timestamps.size());
    }
  }
  for (int round = 0; round < 300; ++round) {
    const Offset to = ends[random() % ends.size()];
    const LogRange range{*shard, kTimedLog, random() % to, to};
    const auto wanted_ms = static_cast<std::int64_t>(random() % 100);
    std::optional<batch::TimestampedOffset> first, largest;
    for (Offset offset = range.from; offset < to; ++offset) {
      if (!timestamps[offset]) continue;
      const batch::TimestampedOffset message{offset, *timestamps[offset], 2};
      if (!first && message.timestamp_ms >= wanted_ms) first = message;
      if (!largest || message.timestamp_ms > largest->timestamp_ms) largest = message;
    }
    CHECK(search_timestamp(range, wanted_ms).value() == first);
    CHECK(search_max_timestamp(range).value() == largest);
  }
}

TEST_CASE("a look-up by timestamp reads only the stretch that has the answer") {
  const auto shard = storage::open_memory_shard({});
  for (Offset offset = 0; offset < 100; ++offset)
    store_timed(*shard, andyx::test::stored_kafka_batch(
                            {{.timestamp_ms = static_cast<std::int64_t>(offset)}},
                            {.base_offset = offset}));
  const LogRange range{*shard, kTimedLog, 0, 100};
  const std::uint64_t reads = shard->status().reads;
  CHECK(search_timestamp(range, 70).value()->offset == 70);
  CHECK(search_max_timestamp(range).value()->offset == 99);
  CHECK(shard->status().reads - reads == 4);  // the index and one stretch, twice

  REQUIRE(shard->advance_start(kTimedLog, 80));
  CHECK(search_timestamp(range, 70).value()->offset == 80);
}

}  // namespace
}  // namespace andyx::server
