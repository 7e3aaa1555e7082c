// The linked indexes of chunks, compared with a plain list, and the expiry of backups.
#include "server/broker/source/remote_log.h"
#include <doctest/doctest.h>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <vector>
#include "server/backup/sweep.h"
#include "server/core/backup/object_encoding.h"

namespace andyx::server::remote_log_test {
namespace {

// Has only indexes, and counts the requests for them.
struct IndexStore final : ObjectStore {
  std::map<std::string, SharedBytes> objects;
  int gets = 0;

  Result<std::optional<SharedBytes>> get(const std::string& key,
                                         std::optional<ByteRange>) override {
    ++gets;
    return objects.contains(key) ? std::optional(objects.at(key)) : std::nullopt;
  }
  Status put(const std::string&, std::span<const SharedBytes>) override { return {}; }
  Result<bool> put_if_absent(const std::string&, const SharedBytes&) override { return false; }
  Result<std::vector<ListedObject>> list(const std::string&, const std::string&) override {
    return {};
  }
  Status remove(const std::string&) override { return {}; }
  void cancel() override {}
};

// Chunk N has the offsets from 10 N on, 100 bytes, and the time N.
ChunkSpan numbered_chunk(std::uint64_t n) {
  return {.last = {1, n + 1},
          .from = 10 * n,
          .to = 10 * n + 10,
          .first_byte = 100 * n,
          .end_byte = 100 * n + 100,
          .append_time_us = static_cast<TimeUs>(n)};
}

TEST_CASE("a chunk is found with few requests, also while the oldest ones are deleted") {
  constexpr std::uint64_t kChunks = 5'000, kSeed = 64;
  CAPTURE(kSeed);
  std::mt19937_64 random(kSeed);
  IndexStore store;
  ChunkCache cache(store, 0, 1);
  ChunkIndex index;
  std::uint64_t first = 0;
  for (std::uint64_t n = 0; n < kChunks; ++n) {
    const ChunkSpan chunk = numbered_chunk(n);
    if (first + 1 < n && random() % 20 == 0)
      store.objects.erase(chunk_key(kIndexFolder, numbered_chunk(first++)));
    index = {chunk,
             n == 0 ? std::vector<ChunkSpan>() : index.earlier_of_next(10 * first),
             {{.from = chunk.from,
               .to = chunk.to,
               .bytes = 100,
               .append_time_us = chunk.append_time_us}}};
    REQUIRE(index.earlier.size() < 50);
    store.objects[chunk_key(kIndexFolder, chunk)] = encode_object(index);
    if (n % 7 != 0) continue;
    const RemoteLog log(&cache, {10 * first, index.head()});
    const std::uint64_t wanted = first + random() % (n + 1 - first);
    store.gets = 0;
    REQUIRE(log.chunk_at(10 * wanted + random() % 10).value()->chunk == numbered_chunk(wanted));
    REQUIRE(store.gets <= 5);
    REQUIRE(log.find_time(static_cast<TimeUs>(wanted)).value() == 10 * wanted);
    REQUIRE(log.find_size(100 * (n - wanted) + 1).value().from == 10 * wanted);
    REQUIRE(log.chunks_below(10 * wanted + 15).value().to == 10 * wanted + 10);
    REQUIRE(log.contains(numbered_chunk(wanted)).value());
    REQUIRE_FALSE(log.contains({.last = {2, 1}, .to = 10 * wanted + 10}).value());
  }
  const auto expect_next = [&](const ChunkSpan& chunk) {
    REQUIRE(chunk == numbered_chunk(first++));
    return Status();
  };
  CHECK(RemoteLog(&cache, {10 * first, index.head()}).for_each_chunk(expect_next).has_value());
  CHECK(first == kChunks);
}

TEST_CASE("the newest consistent backup and the source of a restore do not expire") {
  std::vector<BackupName> all;
  for (BackupId id = 1; id <= 8; ++id)
    all.push_back({.id = {id, 0},
                   .time_us = static_cast<TimeUs>(id),
                   .consistent = id <= 3,
                   .is_root = id == 7});
  const SweepPlan plan = plan_sweep(all, 4, {1});
  CHECK(plan.expired == std::vector{all[1], all[3]});
  CHECK(plan.roots == std::vector{all[0], all[2], all[4], all[6], all[7]});
  CHECK(plan.below == 5);
  CHECK(plan_sweep(all, 100, {}).roots == std::vector{all[2], all[7]});
  all[7].consistent = true;  // after a long outage
  CHECK(plan_sweep(all, 7, {}).roots == std::vector{all[2], all[7]});
}

TEST_CASE("the source of a restore stays for as long as a backup from during that restore") {
  std::vector<BackupName> all;
  for (BackupId id = 1; id <= 8; ++id) all.push_back({.id = {id, 0}, .consistent = true});
  RetentionRecord record;
  note_restore(record, 5, 2);
  note_restore(record, 6, 2);
  CHECK(plan_sweep(all, 4, {}, record.restores).expired == std::vector{all[0], all[2]});
  CHECK(plan_sweep(all, 6, {}, record.restores).roots ==
        std::vector{all[1], all[5], all[6], all[7]});
  CHECK(plan_sweep(all, 7, {}, record.restores).retained == std::vector{all[6], all[7]});
}

TEST_CASE("backups expire by the running time, however often they are marked") {
  constexpr std::uint64_t kRetentionMs = 1'000;
  for (const std::uint64_t step_ms : {1, 250}) {
    RetentionRecord record;
    // Each backup has the time of its mark as its id.
    for (record.running_ms = step_ms; record.running_ms < 10 * kRetentionMs;
         record.running_ms += step_ms) {
      const BackupId old_through = mark_backups(record, record.running_ms, kRetentionMs);
      REQUIRE((old_through == 0 || old_through + kRetentionMs <= record.running_ms));
      REQUIRE(record.running_ms <= old_through + (step_ms == 1 ? 2 : 1) * kRetentionMs);
      REQUIRE(record.marks.size() <= 64);
    }
  }
}

TEST_CASE("keys of other programs and changed objects are not accepted") {
  const BackupName name{{12, 34}, 56, 7, true, false};
  CHECK(name.key() == "backups/000000000012-34-56-7-1-0");
  CHECK(BackupName::parse(name.key()) == name);
  CHECK_FALSE(BackupName::parse(name.key() + "-copy").has_value());
  CHECK_FALSE(parse_object_key(kChunkFolder, "chunks/2026/holiday-1").has_value());
  SharedBytes bytes = encode_object(StoreOwner{2, "cluster", 1'000'000});
  for (std::uint8_t& byte : std::span(bytes.mutable_data(), bytes.size())) {
    byte ^= 1U;
    CHECK_FALSE(decode_object<StoreOwner>(bytes.span()).has_value());
    byte ^= 1U;
  }
  CHECK(decode_object<StoreOwner>(bytes.span()).value().first_backup == 1'000'000);
}

}  // namespace

}  // namespace andyx::server::remote_log_test
