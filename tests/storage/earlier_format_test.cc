// What the released version took over from format 2 it left as it was: batches in the rows of the
// log family. Its own rows lack a checksum. Here a directory of now is made into one of either
// kind.
#include <doctest/doctest.h>
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <fstream>
#include <map>
#include <memory>

#include "storage/database.h"
#include "storage/holes.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/earlier_format.h"
#include "tests/storage/support/open.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

namespace {

constexpr std::size_t kFormerGeneration = 200'000;
constexpr std::size_t kFormerPayload = 3'000;
constexpr Offset kFormerEnd = 300;

auto open_database_in(const std::string& directory) {
  return Database::open(rocksdb::FileSystem::Default(),
                        {.path = directory + "/db",
                         .segments_path = directory + "/segments",
                         .generation_bytes = kFormerGeneration},
                        {.failed = [](const std::string& why) { FAIL(why); },
                         .flushed = [] {},
                         .segment_kept = [] {}});
}

// The rows of places as format 3 wrote them: without a checksum of the batch's head.
void remove_head_checks(const std::string& directory) {
  auto database = open_database_in(directory);
  REQUIRE(database);
  std::map<Generation, rocksdb::WriteBatch> rows;  // a table for each, as they were
  REQUIRE(
      (*database)->visit_rows(Family::kLog, "", [&](std::string_view key, std::string_view row) {
        row.remove_suffix(sizeof(Place::head_check));
        return rows[decode_batch_key(key)->generation]
            .Put((*database)->family(Family::kLog), key, row)
            .ok();
      }));
  for (auto& [generation, batch] : rows) {
    REQUIRE((*database)->db().Write({}, &batch).ok());
    REQUIRE((*database)->flush_all());
  }
}

void make_upgraded(const std::string& directory) {
  {
    auto database = open_database_in(directory);
    REQUIRE(database);
    rocksdb::WriteBatch batch;
    REQUIRE((*database)->visit_batches_from(
        0, [&](const std::optional<BatchKey>& key, const std::optional<Place>& place,
               const Result<SharedBytes>& bytes) {
          REQUIRE((key && place && bytes));
          return batch
              .Put((*database)->family(Family::kLog), encode_key(*key),
                   {reinterpret_cast<const char*>(bytes->data()), bytes->size()})
              .ok();
        }));
    REQUIRE((*database)->visit_rows(
        Family::kHead, std::string(1, kSealedTag), [&](std::string_view key, std::string_view row) {
          return batch
              .Put((*database)->family(Family::kHead), {key.data(), key.size()},
                   {row.data(), 2 * sizeof(std::uint64_t)})
              .ok();
        }));
    REQUIRE((*database)->db().Write({}, &batch).ok());
    REQUIRE((*database)->flush_all());
  }
  lower_format(directory, 3);
  std::filesystem::remove_all(directory + "/segments");
}

}  // namespace

TEST_CASE("batches that lie in rows are read, and given back; others are written beside them") {
  const TempDir directory;
  const ShardOptions options{.directory = directory.path(),
                             .generation_bytes = kFormerGeneration,
                             .sorts_generations = false};
  {
    auto shard = open_or_fail(options);
    for (Offset offset = 0; offset < kFormerEnd; ++offset)
      for (const LogId log : {LogId{1}, LogId{2}})
        REQUIRE(append(*shard, log, offset, {.payload_bytes = kFormerPayload}) == ErrorCode::kOk);
    REQUIRE(shard->close());
  }
  make_upgraded(directory.path());
  for (int start = 0; start < 2; ++start) {
    CAPTURE(start);
    auto shard = open_or_fail(options);
    const Offset end = kFormerEnd + static_cast<Offset>(start);
    CHECK(read_all(*shard, 1, 0, kFormerPayload) == end);
    CHECK(read_all(*shard, 2, 0, kFormerPayload) == end);
    for (const LogId log : {LogId{1}, LogId{2}})
      CHECK(append(*shard, log, end, {.payload_bytes = kFormerPayload}) == ErrorCode::kOk);
    CHECK(read_all(*shard, 1, 0, kFormerPayload) == end + 1);
    if (start == 1) {  // most of the old generations' files are dead then: the rest is copied
      REQUIRE(shard->drop_log(1));
      for (int i = 0; i < 60'000 && shard->status().copied_bytes == 0; ++i)
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
      CHECK(shard->status().copied_bytes > 0);
      CHECK(read_all(*shard, 2, 0, kFormerPayload) == end + 1);
    }
    REQUIRE(shard->close());
  }
}

TEST_CASE(
    "the scrubber finds a damaged head of format 3, and takes no hole beside one for damage") {
  constexpr std::size_t kKept = 30'000;
  constexpr Offset kRounds = 20;
  const TempDir directory{TempDir::kMemory};
  ShardOptions options{
      .directory = directory.path(), .generation_bytes = 2 << 20, .sorts_generations = false};
  auto shard = open_or_fail(options);
  for (Offset offset = 0; offset < kRounds; ++offset) {
    WriteGroup group;
    group.appends.push_back({1, make_batch(1, offset, {.payload_bytes = 200'000})});
    group.appends.push_back({2, make_batch(2, offset, {.payload_bytes = kKept})});
    REQUIRE(write(*shard, std::move(group)) == ErrorCode::kOk);
  }
  REQUIRE(shard->close());
  remove_head_checks(directory.path());
  const std::string segment = files_in(directory.path() + "/segments", ".log").front();
  const std::uint64_t size = std::filesystem::file_size(segment);
  const auto scrubbed = [&] {
    options.scrub_period_ms = 10;
    shard = open_or_fail(options);
    REQUIRE(andyx::test::wait_until([&] { return shard->status().scrubbed_us != 0; }));
    return shard->lost();
  };

  SUBCASE("holes") {
    shard = open_or_fail(options);
    REQUIRE(append(*shard, 3, 0) == ErrorCode::kOk);
    REQUIRE(shard->advance_start(1, kRounds));
    REQUIRE(andyx::test::wait_until([&] { return allocated_bytes(segment, size) < size / 2; }));
    REQUIRE(shard->close());
    CHECK(scrubbed().empty());
    CHECK(read_all(*shard, 2, 0, kKept) == kRounds);
  }
  SUBCASE("another append time") {
    const SharedBytes was = make_batch(2, 1, {.payload_bytes = kKept});
    const SharedBytes is = make_batch(2, 1, {.payload_bytes = kKept, .append_time_us = 1'001});
    const auto head_of = [](const SharedBytes& bytes) {
      return std::string(reinterpret_cast<const char*>(bytes.data()), batch::kHeaderBytes);
    };
    std::fstream file(segment, std::ios::in | std::ios::out | std::ios::binary);
    const std::size_t at = std::string(std::istreambuf_iterator<char>(file), {}).find(head_of(was));
    REQUIRE(at != std::string::npos);
    file.seekp(static_cast<std::streamoff>(at)) << head_of(is) << std::flush;
    const auto lost = scrubbed();
    REQUIRE(lost.size() == 1);
    CHECK(lost.front().log == 2);
    CHECK(lost.front().from == 1);
  }
}

TEST_CASE("erasure also removes the dead batches of formats 2 and 3") {
  const TempDir directory{TempDir::kMemory};
  const ShardOptions options{.directory = directory.path(),
                             .generation_bytes = kFormerGeneration,
                             .sorts_generations = false};
  auto shard = open_or_fail(options);
  for (Offset offset = 0; offset < 100; ++offset)
    REQUIRE(append(*shard, 2, offset, {.payload_bytes = kFormerPayload}) == ErrorCode::kOk);
  REQUIRE(append(*shard, 1, 0) == ErrorCode::kOk);
  REQUIRE(shard->close());
  SUBCASE("format 2") { make_upgraded(directory.path()); }
  SUBCASE("format 3") { remove_head_checks(directory.path()); }
  shard = open_or_fail(options);
  REQUIRE(any_file_contains(directory.path(), "log 1 offset"));
  REQUIRE(shard->drop_log(1));
  CHECK(erase_now(*shard).error.empty());
  CHECK(andyx::test::wait_until(
      [&] { return !any_file_contains(directory.path(), "log 1 offset"); }));
  CHECK(read_all(*shard, 2, 0, kFormerPayload) == 100);
}
