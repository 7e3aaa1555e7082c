// Damaged files: found at open or at read, and said; what is served is right and whole.
#include <doctest/doctest.h>
#include <rocksdb/db.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <thread>

#include "storage/files/table_sum.h"
#include "tests/seed.h"
#include "tests/storage/files/support/damage.h"
#include "tests/storage/support/open.h"
#include "tests/storage/support/outcome.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

namespace {

constexpr std::size_t kGeneration = 200'000;
constexpr std::size_t kPayload = 500;

// A shard with flushed generations and a live WAL, as kill -9 leaves it.
class Killed {
 public:
  explicit Killed(bool is_sorted = false) {
    auto shard = open_or_fail({.directory = source_.path(),
                               .generation_bytes = kGeneration,
                               .sorts_generations = is_sorted});
    for (Offset base = 0; base < kEnd; ++base) {
      // With large generations, no rollover takes the last batches out of the live WAL.
      if (is_sorted && base == kEnd - 50) {
        wait_until_sorted(*shard);
        shard.reset();
        shard = open_or_fail({.directory = source_.path()});
        wait_until_sorted(*shard);
      }
      for (LogId log = 1; log <= 2; ++log) {
        REQUIRE(append(*shard, log, base, {.payload_bytes = kPayload}) == ErrorCode::kOk);
      }
    }
    copy_as_killed(source_.path(), killed());
  }

  static constexpr Offset kEnd = 500;
  static constexpr Expected kExpected{
      .end = kEnd, .payload_bytes = kPayload, .generation_bytes = kGeneration};

  std::string killed() const { return copies_.path() + "/killed"; }
  std::string fresh() const {
    copy_as_killed(killed(), copies_.path() + "/work");
    return copies_.path() + "/work";
  }

 private:
  TempDir source_, copies_{TempDir::kMemory};
};

// Runs the test twice, and returns whether the generations are sorted in this run.
bool in_both_layouts() {
  bool is_sorted = false;
  SUBCASE("in the order of arrival") {}
  SUBCASE("sorted") { is_sorted = true; }
  return is_sorted;
}

Outcome outcome_of(const std::string& directory) {
  return storage::test::outcome_of(directory, Killed::kExpected);
}

void damage_batch(const std::string& directory, LogId log, Offset offset) {
  const std::string needle = payload_at(log, offset, kPayload);
  bool found = false;
  for (const std::string& segment : files_in(directory + "/segments", ".log")) {
    const std::size_t at = read_file(segment).find(needle);
    if (at == std::string::npos) continue;
    found = true;
    flip_bit(segment, at + 100, 3);
  }
  REQUIRE(found);
}

// Of a database that nobody has open: its tables without those that a compaction has just replaced,
// which are still there and matter to nobody.
std::vector<std::string> live_tables(const std::string& database) {
  std::vector<std::string> names;
  REQUIRE(rocksdb::DB::ListColumnFamilies({}, database, &names).ok());
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  families.reserve(names.size());
  for (const std::string& name : names) families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* opened = nullptr;
  REQUIRE(rocksdb::DB::OpenForReadOnly({}, database, families, &handles, &opened).ok());
  std::vector<rocksdb::LiveFileMetaData> files;
  opened->GetLiveFilesMetaData(&files);
  for (rocksdb::ColumnFamilyHandle* const handle : handles) delete handle;
  delete opened;
  std::vector<std::string> tables;
  tables.reserve(files.size());
  for (const rocksdb::LiveFileMetaData& file : files)
    tables.push_back(files::test::name_of(file.relative_filename));
  return tables;
}

// A live WAL may go on with zeros.
std::uint64_t written_size(const std::string& wal) {
  const std::string bytes = read_file(wal);
  return bytes.find_last_not_of('\0') + 1;
}

std::string moved_to(const std::string& path, const std::string& from, const std::string& to) {
  return to + path.substr(from.size());
}

}  // namespace

TEST_CASE("a killed directory without damage is whole") {
  const Killed shard;
  CHECK(outcome_of(shard.fresh()) == Outcome::kWhole);
}

TEST_CASE("a zeroed page anywhere in a live WAL costs what lay in it") {
  const bool is_sorted = in_both_layouts();
  const Killed shard(is_sorted);
  std::size_t tried = 0;
  for (const std::string& wal : files_in(shard.killed() + "/db", ".log")) {
    const std::uint64_t size = written_size(wal);
    const std::uint64_t step =
        long_tests() ? 4096 : std::max<std::uint64_t>(4096, size / 3 / 4096 * 4096);
    for (std::uint64_t at = 0; at < size; at += step) {
      CAPTURE(wal);
      CAPTURE(at);
      const std::string work = shard.fresh();
      const std::uint64_t length = std::min<std::uint64_t>(4096, size - at);
      overwrite(moved_to(wal, shard.killed(), work), at, std::string(length, '\0'));
      Offset lost = 0;
      // A page of sorted copies costs nothing, because their sources return.
      const Outcome outcome = storage::test::outcome_of(work, Killed::kExpected, &lost);
      CHECK((outcome == Outcome::kNamed || (is_sorted && outcome == Outcome::kWhole)));
      CHECK(lost <= 4096 / kPayload + 2);
      ++tried;
    }
  }
  CHECK(tried >= 3);
}

TEST_CASE("a live WAL that was cut short, or is missing, can be put back, or costs only its end") {
  const auto accept_loss = [](const std::string& work) {
    CHECK(
        open_or_fail({.directory = work, .accept_data_loss = true, .generation_bytes = kGeneration})
            ->close());
  };
  const Killed shard;
  std::size_t tried = 0;
  for (const std::string& wal : files_in(shard.killed() + "/db", ".log")) {
    const std::uint64_t size = written_size(wal);
    if (size == 0) continue;
    const std::uint64_t step = std::max<std::uint64_t>(1, size / (long_tests() ? 40 : 5));
    std::vector<std::uint64_t> lengths{size - 1};
    for (std::uint64_t left = 0; left < size; left += step) lengths.push_back(left);
    for (const std::uint64_t left : lengths) {
      CAPTURE(wal);
      CAPTURE(left);
      const std::string work = shard.fresh();
      std::filesystem::resize_file(moved_to(wal, shard.killed(), work), left);
      CHECK(outcome_of(work) == Outcome::kRefused);
      accept_loss(work);
      Offset lost = 0;
      CHECK(storage::test::outcome_of(work, Killed::kExpected, &lost) == Outcome::kNamed);
      CHECK(lost <= (size - left) / kPayload + 2);
      ++tried;
    }
    for (const bool is_put_back : {false, true}) {
      const std::string work = shard.fresh();
      std::filesystem::remove(moved_to(wal, shard.killed(), work));
      CHECK(outcome_of(work) == Outcome::kRefused);
      if (is_put_back)
        std::filesystem::copy_file(wal, moved_to(wal, shard.killed(), work));
      else
        accept_loss(work);
      CHECK(outcome_of(work) == (is_put_back ? Outcome::kWhole : Outcome::kNamed));
    }
  }
  CHECK(tried >= 5);
}

TEST_CASE("a flipped bit in any file is found, or does no harm") {
  const std::uint64_t seed = andyx::test::printed_seed();
  std::mt19937_64 random(seed);
  const Killed shard(in_both_layouts());
  const int tries = long_tests() ? 40 : 4;
  std::map<Outcome, int> outcomes;
  for (const std::string& path : files_in(shard.killed(), "")) {
    const std::uint64_t size = std::filesystem::file_size(path);
    for (int i = 0; i < tries && size > 0; ++i) {
      const std::uint64_t at = random() % size;
      const auto bit = static_cast<unsigned>(random() % 8);
      CAPTURE(path);
      CAPTURE(at);
      CAPTURE(bit);
      const std::string work = shard.fresh();
      flip_bit(moved_to(path, shard.killed(), work), at, bit);
      const bool table = path.ends_with(".sst");
      const Outcome outcome = table ? outcome_in_child(work, Killed::kExpected) : outcome_of(work);
      CHECK((table ? outcome != Outcome::kShort : outcome <= Outcome::kRefused));
      ++outcomes[outcome];
    }
  }
  CHECK(outcomes[Outcome::kNamed] > 0);
}

TEST_CASE("a damaged batch in a segment costs itself, until it is restored") {
  const Killed shard;
  const std::string work = shard.fresh();
  damage_batch(work, 1, 40);
  const ShardOptions options{.directory = work, .generation_bytes = kGeneration};
  const LostStretch lost{.log = 1, .from = 40, .to = 41, .append_time_us = 1'000};
  {
    auto opened = open_or_fail(options);
    CHECK(opened->lost().empty());
    CHECK(opened->read(1, 0, 1 << 20)->size() == 40);
    const auto read = opened->read(1, 40, 1);
    CHECK(read.error().code == ErrorCode::kCorrupt);
    CHECK(read.error().go_on_at == 41);
    CHECK(opened->lost() == std::vector<LostStretch>{lost});
    CHECK(read_all(*opened, 1, 41, kPayload) == Killed::kEnd);
    CHECK(read_all(*opened, 2, 0, kPayload) == Killed::kEnd);
    CHECK(opened->close());
  }
  {
    auto opened = open_or_fail(options);  // it is remembered
    CHECK(opened->lost() == std::vector<LostStretch>{lost});
    CHECK(opened->restore(1, {make_batch(1, 41, {.payload_bytes = kPayload})}).error().code ==
          ErrorCode::kBadArgument);
    CHECK(opened->restore(1, {make_batch(1, 40, {.payload_bytes = kPayload})}));
    CHECK(opened->lost().empty());
    CHECK(read_all(*opened, 1, 0, kPayload) == Killed::kEnd);
    CHECK(opened->find_time(1, 0) == Offset{0});
    copy_as_killed(work, work + "-killed");
  }
  for (const std::string& directory : {work, work + "-killed"})
    CHECK(outcome_of(directory) == Outcome::kWhole);
}

TEST_CASE("damage that was cut off is not taken for that of the batches that follow") {
  const Killed shard;
  const std::string work = shard.fresh();
  damage_batch(work, 1, 40);
  const ShardOptions options{.directory = work, .generation_bytes = kGeneration};
  {
    auto opened = open_or_fail(options);
    REQUIRE_FALSE(opened->read(1, 40, 1));
    REQUIRE(opened->truncate(1, 35));
    copy_as_killed(work, work + "-killed");
  }
  for (const std::string& directory : {work, work + "-killed"}) {
    auto opened = open_or_fail({.directory = directory});
    for (Offset base = 35; base < 45; ++base)
      REQUIRE(append(*opened, 1, base, {.payload_bytes = kPayload}) == ErrorCode::kOk);
    REQUIRE(opened->close());
    opened = open_or_fail({.directory = directory});
    CHECK(opened->lost().empty());
    CHECK(read_all(*opened, 1, 0, kPayload) == 45);
  }
}

TEST_CASE("what is lost at a start can be restored, and outlives a kill") {
  const Killed shard;
  const std::string work = shard.fresh();
  const std::string wal = files_in(work + "/db", ".log").back();
  overwrite(wal, written_size(wal) / 2 / 4096 * 4096, std::string(4096, '\0'));
  const ShardOptions options{.directory = work, .generation_bytes = kGeneration};
  {
    RecoveryReport report;
    auto opened = open_or_fail(options, nullptr, &report);
    CHECK_FALSE(report.data_loss.empty());
    CHECK(report.ends_proved);
    const auto lost = opened->lost();
    REQUIRE_FALSE(lost.empty());
    for (const LostStretch& stretch : lost) {
      std::vector<SharedBytes> batches;
      for (Offset at = stretch.from; at < stretch.to; ++at)
        batches.push_back(make_batch(stretch.log, at, {.payload_bytes = kPayload}));
      const Status restored = opened->restore(stretch.log, std::move(batches));
      if (!restored) FAIL(restored.error().message);
    }
    CHECK(opened->lost().empty());
    copy_as_killed(work, work + "-killed");
  }
  for (const std::string& directory : {work, work + "-killed"})
    CHECK(outcome_of(directory) == Outcome::kWhole);
}

TEST_CASE("a missing watermark, segment or CURRENT is not taken for an empty directory") {
  const Killed shard;
  std::string work = shard.fresh();
  std::filesystem::remove(work + "/watermark");
  std::filesystem::remove(work + "/copy/watermark");
  {
    RecoveryReport report;
    auto opened = open_or_fail({.directory = work}, nullptr, &report);
    CHECK_FALSE(report.ends_proved);
    CHECK_FALSE(report.warnings.empty());
    CHECK(read_all(*opened, 1, 0, kPayload) == Killed::kEnd);
  }
  for (const bool cut : {false, true}) {
    work = shard.fresh();
    const std::string segment = files_in(work + "/segments", ".log").front();
    if (cut)
      std::filesystem::resize_file(segment, std::filesystem::file_size(segment) / 2);
    else
      std::filesystem::remove(segment);
    RecoveryReport report;
    auto opened =
        open_or_fail({.directory = work, .generation_bytes = kGeneration}, nullptr, &report);
    CHECK_FALSE(report.data_loss.empty());
    const auto lost = opened->lost();
    REQUIRE_FALSE(lost.empty());
    CHECK((lost.front().from > 0) == cut);
    CHECK(read_all(*opened, 1, lost.front().to, kPayload) == Killed::kEnd);
  }
  work = shard.fresh();
  std::filesystem::remove(work + "/db/CURRENT");
  std::filesystem::remove(work + "/copy/db/CURRENT");
  CHECK(outcome_of(work) == Outcome::kWhole);
}

TEST_CASE("rows that are damaged in both copies cost what they say, and nobody else anything") {
  const bool is_sorted = in_both_layouts();
  const Killed shard(is_sorted);
  const auto tables = live_tables(shard.fresh() + "/db");
  REQUIRE(tables.size() >= 5);
  Offset lost_in_all = 0;
  std::map<Outcome, int> outcomes;
  for (const std::string& name : tables) {
    const std::string work = shard.fresh();
    CAPTURE(name);
    for (const std::string& copy : {work + "/db/" + name, work + "/copy/db/" + name})
      flip_bit(copy, 20, 3);
    Offset lost = 0;
    const Outcome outcome = storage::test::outcome_of(work, Killed::kExpected, &lost);
    ++outcomes[outcome];
    // If the open starts a compaction of that table, it fails either during the open or after it.
    CHECK((outcome == Outcome::kWhole || outcome == Outcome::kNamed ||
           outcome == Outcome::kRefused || outcome == Outcome::kStopped));
    // The sorter's timing decides how its rows are divided among the tables. In any case, a batch
    // depends on only one table, and the last 50 of each log depend on none.
    CHECK((is_sorted || lost < Killed::kEnd));
    lost_in_all += lost;
    CHECK(lost_in_all <= 2 * (Killed::kEnd - 50));
    // The table of a sorted generation is obsolete, and is deleted soon.
    if (outcome == Outcome::kWhole &&
        !std::filesystem::exists(std::filesystem::path(work) / "db" / name))
      continue;
    {
      RecoveryReport report;
      const auto opened = open_or_fail(
          {.directory = work, .accept_data_loss = true, .generation_bytes = kGeneration}, nullptr,
          &report);
      CHECK_FALSE(report.ends_proved);
      CHECK(report.data_loss.find(name) != std::string::npos);
    }
    const Outcome salvaged = outcome_of(work);
    CHECK((salvaged == Outcome::kWhole || salvaged == Outcome::kNamed));
  }
  MESSAGE("whole ", outcomes[Outcome::kWhole], ", named ", outcomes[Outcome::kNamed], ", refused ",
          outcomes[Outcome::kRefused]);
  CHECK(outcomes[Outcome::kNamed] > 0);
}

TEST_CASE("a MANIFEST that is damaged in both copies is made anew, where that was agreed to") {
  const Killed shard(in_both_layouts());
  const std::string work = shard.fresh();
  for (const std::string& path : files_in(work, "")) {
    if (path.contains("MANIFEST-")) flip_bit(path, 100, 0);
  }
  CHECK(outcome_of(work) == Outcome::kRefused);
  (void)open_or_fail(
      {.directory = work, .accept_data_loss = true, .generation_bytes = kGeneration});
  CHECK(outcome_of(work) == Outcome::kWhole);
}

TEST_CASE("a MANIFEST is made anew beside a WAL file whose rows are in a table already") {
  const TempDir source, copies{TempDir::kMemory};
  const ShardOptions options{.directory = source.path(), .generation_bytes = kGeneration};
  const std::string before = copies.path() + "/before";
  {
    auto shard = open_or_fail(options);
    for (Offset offset = 0; offset < 5; ++offset)
      REQUIRE(append(*shard, 1, offset, {}) == ErrorCode::kOk);
    SUBCASE("every table has several rows") {}
    SUBCASE("a table has a single row") {
      REQUIRE(write(*shard, {.puts = {{Table::kCursor, "key", "value"}}}) == ErrorCode::kOk);
    }
    copy_as_killed(source.path(), before);
    REQUIRE(shard->close());
  }
  for (const std::string& wal : files_in(before + "/db", ".log")) {
    const auto name = std::filesystem::path(wal).filename();
    std::filesystem::copy_file(wal, source.path() + "/db/" + name.string(),
                               std::filesystem::copy_options::overwrite_existing);
  }
  for (const std::string& path : files_in(source.path(), "")) {
    if (path.contains("MANIFEST-")) flip_bit(path, 100, 0);
  }
  const auto opened = open_or_fail(
      {.directory = source.path(), .accept_data_loss = true, .generation_bytes = kGeneration});
  CHECK(read_all(*opened, 1, 0, 20) == Offset{5});
}

TEST_CASE("the end of the WAL is gone: that costs the logs that were written to, and no other") {
  const TempDir source, copies{TempDir::kMemory};
  const ShardOptions options{.directory = source.path(), .generation_bytes = kGeneration};
  {
    auto shard = open_or_fail(options);
    for (const LogId log : {1, 2}) REQUIRE(append(*shard, log, 0, {}) == ErrorCode::kOk);
    REQUIRE(shard->close());
  }
  const std::string work = copies.path() + "/work";
  {
    auto shard = open_or_fail(options);
    REQUIRE(append(*shard, 2, 1, {}) == ErrorCode::kOk);
    copy_as_killed(source.path(), work);
  }
  for (const std::string& wal : files_in(work + "/db", ".log")) std::filesystem::remove(wal);
  const auto opened =
      open_or_fail({.directory = work, .accept_data_loss = true, .generation_bytes = kGeneration});
  const auto lost = opened->lost();
  REQUIRE(lost.size() == 1);
  CHECK(lost.front().log == 2);
  CHECK(lost.front().from == 1);
  CHECK(lost.front().to == 2);
}

TEST_CASE("damage is found by itself, before anybody reads it") {
  const Killed shard;
  const std::string work = shard.fresh();
  const std::string bytes = read_file(files_in(work + "/segments", ".log").front());
  const std::size_t at = bytes.find(payload_at(2, 30, kPayload));
  REQUIRE(at != std::string::npos);
  flip_bit(files_in(work + "/segments", ".log").front(), at, 0);
  auto opened =
      open_or_fail({.directory = work, .generation_bytes = kGeneration, .scrub_period_ms = 10});
  while (opened->status().scrubbed_us == 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  const auto lost = opened->lost();
  REQUIRE(lost.size() == 1);
  CHECK(lost.front().log == 2);
  CHECK(lost.front().from == 30);
  CHECK(lost.front().to == 31);
}

TEST_CASE("whatever happens to one file of RocksDB's, or of the shard's own, costs nothing") {
  const Killed shard;
  const auto has_copy = [](const std::string& name) {
    return name.ends_with(".sst") || name.starts_with("MANIFEST-") || name == "CURRENT" ||
           name == "FORMAT" || name == "watermark";
  };
  // The kill can interrupt a flush, which leaves a table like this one. It has no checksum yet, and
  // RocksDB deletes it.
  for (const char* folder : {"/db", "/copy/db"})
    std::ofstream(shard.killed() + folder + "/000999.sst") << "the first block";
  std::size_t tried = 0;
  for (const std::string& path : files_in(shard.killed(), "")) {
    const std::string name = files::test::name_of(path);
    if (!has_copy(name)) continue;
    const bool is_unfinished =
        name.ends_with(".sst") &&
        read_file(files::sum_path(shard.killed() + "/copy/db/" + name)).empty();
    for (const files::test::Damage damage : files::test::kDamages) {
      const std::string work = shard.fresh();
      const std::string file = moved_to(path, shard.killed(), work);
      CAPTURE(file);
      CAPTURE(static_cast<int>(damage));
      files::test::do_damage(file, damage);
      RecoveryReport report;
      {
        auto opened =
            open_or_fail({.directory = work, .generation_bytes = kGeneration}, nullptr, &report);
        for (LogId log = 1; log <= 2; ++log)
          CHECK(read_all(*opened, log, 0, kPayload) == Killed::kEnd);
        CHECK(report.data_loss.empty());
      }
      const bool said = std::ranges::any_of(report.warnings, [&](const std::string& warning) {
        return warning.starts_with(file + " ");
      });
      // Most of the watermark's sector is not used.
      const bool unused =
          file.ends_with("/watermark") &&
          (damage == files::test::Damage::kBit || damage == files::test::Damage::kLastSector);
      if (name == "000999.sst") CHECK_FALSE(said);
      if (is_unfinished) continue;
      CHECK(said == !unused);
      ++tried;
    }
  }
  CHECK(tried >= 60);
}

TEST_CASE("all of RocksDB's tables may be gone, or the second copies of everything") {
  const Killed shard;
  std::string work = shard.fresh();
  for (const std::string& table : files_in(work + "/db", ".sst")) std::filesystem::remove(table);
  CHECK(outcome_of(work) == Outcome::kWhole);
  work = shard.fresh();
  std::filesystem::remove_all(work + "/copy");
  CHECK(outcome_of(work) == Outcome::kWhole);
  std::filesystem::remove(work + "/db/CURRENT");  // there are copies again
  CHECK(outcome_of(work) == Outcome::kWhole);
}
