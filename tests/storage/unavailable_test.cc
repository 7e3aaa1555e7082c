// Files that are away for a while cost no batch. tests/sweep fails single calls.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "protocol/batch/lost_batch.h"
#include "storage/database.h"
#include "storage/files/bad_blocks.h"
#include "storage/files/table_sum.h"
#include "tests/storage/support/interleaved.h"
#include "tests/storage/support/read_hook.h"

namespace andyx::storage::test::unavailable_test {
namespace {

struct Unavailable : Interleaved {
  Unavailable() {
    fill_small_generation();
    options.reclaims_space = false;
  }

  void restore_from_own_disk() const {
    for (const LostStretch& lost : shard->lost())
      REQUIRE(shard->restore(lost.log, shard->read_lost(lost.log, lost.from, SIZE_MAX).value()));
  }

  // An empty folder takes its place, as after an unmount.
  void read_without(const std::string& folder) const {
    std::filesystem::rename(folder, folder + "-away");
    std::filesystem::create_directory(folder);
    CHECK(shard->read(1, 0, 1).error().code == ErrorCode::kIo);
    CHECK(shard->lost().empty());
    std::filesystem::remove_all(folder);
    std::filesystem::rename(folder + "-away", folder);
  }
};

TEST_CASE_FIXTURE(Unavailable,
                  "a read fails while the path of the disk is gone, and loses nothing") {
  open();
  read_without(options.directory);
  open();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a segment that disappears stops the shard, and can be put back") {
  open();
  read_without(options.directory + "/segments");
  CHECK(shard->status().error == ErrorCode::kStorageFailed);
  open();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a start does not overwrite a WAL of which it can read nothing") {
  copy_as_killed(options.directory, options.directory + "-killed");
  options.directory += "-killed";
  const auto hook = std::make_shared<ReadHook>();
  hook->fails = [](const std::string& path) { return path.ends_with(".log"); };
  const auto opened = open_rocksdb_shard(options, hook);
  REQUIRE_FALSE(opened);
  CHECK(opened.error().code == ErrorCode::kIo);
  open();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a start succeeds although a kill has left an empty table") {
  copy_as_killed(options.directory, options.directory + "-killed");
  options.directory += "-killed";
  std::ofstream(options.directory + "/db/000999.sst").close();
  const std::string mirror = options.directory + "/copy/db/000999.sst";
  std::ofstream(mirror).close();
  REQUIRE(
      files::write_sum(*rocksdb::FileSystem::Default(), mirror, files::TableSummer().sum()).ok());
  open();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "sorting and erasure keep the rows of a segment that is missing") {
  const std::string segments = options.directory + "/segments";
  REQUIRE(append(*shard, kMarkerLog, 0, {}) == ErrorCode::kOk);
  REQUIRE(shard->drop_log(kMarkerLog));
  shard.reset();
  std::filesystem::rename(segments, segments + "-away");
  options.reclaims_space = true;
  open();
  wait_until_sorted(*shard);
  CHECK(erase_now(*shard).error.contains("is missing"));
  const Error missing = shard->read_lost(1, 0, SIZE_MAX).error();
  CHECK(missing.code == ErrorCode::kDataLoss);
  CHECK(missing.go_on_at == end);

  shard.reset();
  std::filesystem::copy(segments + "-away", segments);
  open();
  restore_from_own_disk();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a batch that the sorter found corrupt returns with its bytes") {
  shard.reset();
  for (const Offset base : {40, 42, 44}) flip_in("/segments", 7, base);
  options.reclaims_space = true;
  open();
  wait_until_sorted(*shard);
  CHECK(shard->status().sorted_bytes == stored_bytes() - (stored_bytes() / kWideLogs));
  REQUIRE(shard->lost().size() == 1);

  flip_in("/segments", 7, 42);
  const Error corrupt = shard->read_lost(7, 40, SIZE_MAX).error();
  CHECK(corrupt.code == ErrorCode::kCorrupt);
  CHECK(corrupt.go_on_at == 42);
  CHECK(shard->read_lost(7, 42, SIZE_MAX).value().size() == 1);
  CHECK(shard->read_lost(7, 46, SIZE_MAX).error().code == ErrorCode::kBadArgument);
  for (const Offset base : {40, 44}) flip_in("/segments", 7, base);
  restore_from_own_disk();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a lookup by time does not skip batches that can return") {
  for (Offset base = 0; base < 9; ++base) {
    const BatchShape shape{.payload_bytes = 100,
                           .append_time_us = 1'000 + static_cast<TimeUs>(base)};
    REQUIRE(append(*shard, kMarkerLog, base, shape) == ErrorCode::kOk);
  }
  shard.reset();
  std::filesystem::remove_all(options.directory + "/segments");
  open();
  CHECK(shard->find_time(kMarkerLog, 1'001) == Offset{0});
  CHECK(shard->find_time(kMarkerLog, 1'009) == Offset{9});
}

TEST_CASE_FIXTURE(Interleaved, "a stop during a flush does not prevent the freeing of space") {
  const auto faults = use_faults();
  options.generation_bytes = 100'000;
  open();
  REQUIRE(write(*shard, {.puts = {{.key = "flushed", .value = "slowly"}}}) == ErrorCode::kOk);
  faults->hang_syncs(FileKind::kTable);
  REQUIRE(append(*shard, 1, 0, {.payload_bytes = 110'000}) == ErrorCode::kOk);
  REQUIRE(append(*shard, kMarkerLog, 0, {.payload_bytes = 1'000}) == ErrorCode::kOk);
  faults->wait_until_hanging();
  const auto newest_wal = [&] { return files_in(options.directory + "/db", ".log").back(); };
  const std::string before = newest_wal();
  std::jthread stop([&] { shard.reset(); });
  CHECK(andyx::test::wait_until([&] { return newest_wal() != before; }));
  faults->release();
  stop.join();
  open();
  wait_for_reclaimer();
}

TEST_CASE("a hole does not prove that a disk works") {
  const TempDir folder;
  std::ofstream(folder.file("sparse"))
      << std::string(9'000, '\0') << 'x' << std::string(9'000, '\0');
  ReadHook disk;
  disk.bad_position = 9'000;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  REQUIRE(disk.NewRandomAccessFile(folder.file("sparse"), {}, &file, nullptr).ok());
  std::string byte = " ";
  CHECK(files::read_or_diagnose(*file, 18'001, 9'000, byte).error().code == ErrorCode::kIo);
}

TEST_CASE_FIXTURE(Unavailable, "a corrupt copy is read from its source until that is freed") {
  options.reclaims_space = true;
  sort_after_restart();
  flip_in("/db", 7, 40);
  REQUIRE(shard->read(7, 40, 1).error().code == ErrorCode::kCorrupt);
  restore_from_own_disk();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a batch that was compacted away does not replace a corrupt one") {
  open();
  const BatchShape shape{.count = kPerBatch, .payload_bytes = kWidePayload};
  REQUIRE(shard->replace({7, {make_batch(8, 40, shape)}}, false));  // Only its messages differ.
  kill_and_corrupt(8, 40, "!", batch::kHeaderBytes + 100);
  CHECK(shard->read(7, 40, 1).error().code == ErrorCode::kCorrupt);
  CHECK(shard->read_lost(7, 40, 1).error().code == ErrorCode::kCorrupt);
}

// The offsets 40 to 43 of log 7 are corrupt, and become one lost batch.
struct GivenUp : Unavailable {
  static std::vector<SharedBytes> lost_batch() {
    return batch::make_lost_batches(40, 44, 1, 1'000);
  }
  void flip() const {
    for (const Offset base : {40, 42}) flip_in("", 7, base);
  }
  // Afterwards, nothing else keeps their generation.
  void give_up() {
    for (const Offset base : {40, 42}) REQUIRE_FALSE(shard->read(7, base, 1));
    REQUIRE(shard->restore(7, lost_batch()));
    for (LogId log = 1; log <= kWideLogs; ++log)
      REQUIRE(shard->advance_start(log, log == 7 ? 40 : end));
    REQUIRE(shard->truncate(7, 44));
    options.reclaims_space = true;
    open();
    REQUIRE(erase_now(*shard).error.empty());
    CHECK_FALSE(is_on_disk(8, 40));
    REQUIRE(is_on_disk(7, 40));
  }
  bool is_on_disk(LogId log, Offset base) const {
    return any_file_contains(options.directory, payload_at(log, base, 0));
  }
};

TEST_CASE_FIXTURE(GivenUp,
                  "the originals of a lost batch outlast erasure and restarts, and can return") {
  flip();
  SUBCASE("in the open generation") {}
  SUBCASE("in a sealed generation") { open(); }
  SUBCASE("found by recovery") { reopen_as_killed(); }
  give_up();
  CHECK(shard->read_lost(7, 40, SIZE_MAX).error().go_on_at == 44);
  flip();
  reopen_as_killed();
  REQUIRE(shard->replace({7, shard->read_lost(7, 40, SIZE_MAX).value()}, false));
  CHECK(read_all(*shard, 7, 40, kWidePayload) == Offset{44});
  CHECK(shard->read_lost(7, 40, 1).error().code == ErrorCode::kBadArgument);
}

TEST_CASE_FIXTURE(GivenUp, "the originals of a lost batch are deleted with its offsets") {
  flip();
  open();
  const std::string segment = files_in(options.directory + "/segments", ".log").front();
  give_up();
  REQUIRE(std::filesystem::exists(segment));
  SUBCASE("by retention") {
    REQUIRE(shard->advance_start(7, 42));
    erase_now(*shard);
    CHECK_FALSE(is_on_disk(7, 40));
    CHECK(is_on_disk(7, 42));
    REQUIRE(shard->advance_start(7, 44));
  }
  SUBCASE("by a truncation") { REQUIRE(shard->truncate(7, 40)); }
  SUBCASE("by a reset") { REQUIRE(shard->reset_log(7, 0, {})); }
  SUBCASE("by a drop") { REQUIRE(shard->drop_log(7)); }
  SUBCASE("by compaction") { REQUIRE(shard->replace({7, lost_batch()}, false)); }
  CHECK(andyx::test::wait_until([&] { return !std::filesystem::exists(segment); }));
}

TEST_CASE_FIXTURE(GivenUp, "originals whose rows are corrupt do not block erasure") {
  flip();
  open();
  give_up();
  shard.reset();
  flip();
  for (const char* folder : {"/db", "/copy/db"}) {
    const auto size = [](const std::string& file) { return std::filesystem::file_size(file); };
    const std::string rows =
        std::ranges::max(files_in(options.directory + folder, ".sst"), {}, size);
    for (std::size_t at = size(rows) / 5; at < size(rows) / 2; at += 500) flip_bit(rows, at, 3);
  }
  open();
  REQUIRE_FALSE(shard->read_lost(7, 40, 1));
  CHECK(erase_now(*shard).error == "");
  CHECK_FALSE(is_on_disk(7, 40));
}

// Takes away a file that has the first batches of all logs.
void check_start_waits_for(Interleaved& logs, const std::string& file) {
  const std::string aside = logs.directory.file("aside");
  std::filesystem::copy_file(file, aside);
  bool is_put_back = true;
  SUBCASE("it is missing") { std::filesystem::remove(file); }
  SUBCASE("it is incomplete") { std::filesystem::resize_file(file, 30'000); }
  SUBCASE("it is in the wrong folder") {
    const std::filesystem::path path = file;
    const char* wrong = path.parent_path().filename() == "db" ? "segments" : ".";
    std::filesystem::rename(path, path.parent_path().parent_path() / wrong / path.filename());
  }
  SUBCASE("it is given up") { is_put_back = !std::filesystem::remove(file); }
  for (int start = 0; start < 2; ++start) {
    const auto opened = open_rocksdb_shard(logs.options);
    REQUIRE_FALSE(opened);
    CHECK(opened.error().code == ErrorCode::kDataLoss);
    CHECK(opened.error().message.contains(file));
  }
  if (is_put_back) std::filesystem::rename(aside, file);
  logs.options.accept_data_loss = !is_put_back;
  logs.open();
  logs.options.accept_data_loss = false;
  logs.open();
  if (is_put_back) return logs.check_intact();
  for (LogId log = 1; log <= Interleaved::kWideLogs; ++log) {
    CHECK(logs.shard->log_state(log).value().end_offset == logs.end);
    CHECK(logs.shard->read_lost(log, 0, 1).error().code == ErrorCode::kCorrupt);
  }
}

TEST_CASE_FIXTURE(Unavailable, "a start waits for the segment of an unsealed generation") {
  copy_as_killed(options.directory, options.directory + "-killed");
  options.directory += "-killed";
  // A start that ends after RocksDB's own recovery has already moved the WAL.
  REQUIRE(Database::open(rocksdb::FileSystem::Default(),
                         {.path = options.directory + "/db",
                          .segments_path = options.directory + "/segments",
                          .generation_bytes = options.generation_bytes},
                         {[](const std::string&) {}, [] {}, [] {}}));
  check_start_waits_for(*this, files_in(options.directory + "/segments", ".log").back());
}

struct TwoWals : Interleaved {
  static constexpr LogId kFirstExtraLog = 100;

  // Returns the older WAL. Each extra log has offset 0 in a segment, and offset 1 in that WAL.
  std::string kill_during_flush(LogId extra_logs = 0) {
    const auto faults = use_faults();
    options.generation_bytes = 200'000;
    options.sorts_generations = false;
    for (Offset base = 0; base < (extra_logs > 0 ? 2U : 1U); ++base) {
      open();
      for (LogId log = kFirstExtraLog; log < kFirstExtraLog + extra_logs; ++log)
        REQUIRE(append(*shard, log, base, {.payload_bytes = 40}) == ErrorCode::kOk);
    }
    faults->hang_syncs(FileKind::kTable);
    const std::uint32_t first = shard->status().generation;
    while (shard->status().generation == first) append_rounds(1);
    REQUIRE(append(*shard, kMarkerLog, 0, {}) == ErrorCode::kOk);
    faults->wait_until_hanging();
    copy_as_killed(options.directory, options.directory + "-killed");
    faults->release();
    options.directory += "-killed";
    disk = nullptr;
    auto wals = files_in(options.directory + "/db", ".log");
    // A clean stop leaves an empty one.
    if (std::filesystem::is_empty(wals.front())) wals.erase(wals.begin());
    REQUIRE(wals.size() == 2);
    return wals.front();
  }

  // Fails a start before RocksDB's recovery has flushed, or after it, when the batches are read.
  void interrupt_start(bool is_flushed) {
    const auto hook = std::make_shared<ReadHook>();
    const auto tables = files_in(options.directory + "/db", ".sst");
    hook->fails = [&](const std::string& path) {
      if (!is_flushed) return path.ends_with(".sst");
      return path.ends_with(".log") && files_in(options.directory + "/db", ".sst") != tables;
    };
    REQUIRE_FALSE(open_rocksdb_shard(options, hook));
    options.accept_data_loss = false;
  }
};

TEST_CASE_FIXTURE(TwoWals, "a start waits for the older of two live WALs") {
  check_start_waits_for(*this, kill_during_flush());
}

TEST_CASE_FIXTURE(TwoWals, "giving up an older WAL reuses no offset of a log that the mark omits") {
  constexpr LogId kExtraLogs = 400;
  std::filesystem::remove(kill_during_flush(kExtraLogs));
  options.accept_data_loss = true;
  SUBCASE("in one start") {}
  SUBCASE("interrupted before the flush") { interrupt_start(false); }
  SUBCASE("interrupted after the flush") { interrupt_start(true); }
  open();
  for (LogId log = kFirstExtraLog; log < kFirstExtraLog + kExtraLogs; ++log)
    REQUIRE(shard->log_state(log).value().end_offset >= 2);
}

TEST_CASE_FIXTURE(TwoWals, "a WAL that was given up can be put back until RocksDB has opened") {
  const std::string wal = kill_during_flush(400);
  std::filesystem::rename(wal, directory.file("aside"));
  options.accept_data_loss = true;
  interrupt_start(false);
  std::filesystem::rename(directory.file("aside"), wal);
  open();
  check_intact();
}

TEST_CASE_FIXTURE(TwoWals, "a start does not wait for the end of a WAL that a repair has removed") {
  const std::string wal = kill_during_flush(1);
  overwrite(wal, 100'000, std::string(std::filesystem::file_size(wal) - 100'000, 'x'));
  interrupt_start(false);
  REQUIRE(std::filesystem::file_size(wal) < 150'000);
  open();
  CHECK(shard->log_state(1).value().end_offset == end);
}

TEST_CASE_FIXTURE(Unavailable, "a start does not wait for a WAL that has been flushed and freed") {
  for (LogId log = 1; log <= kWideLogs; ++log) REQUIRE(shard->drop_log(log));
  const std::filesystem::path wal = files_in(options.directory + "/db", ".log").back();
  erase_now(*shard);
  REQUIRE_FALSE(std::filesystem::exists(wal));
  REQUIRE_FALSE(
      std::filesystem::exists(options.directory + "/segments/" + wal.filename().string()));
  SUBCASE("with an intact MANIFEST") { reopen_as_killed(); }
  SUBCASE("without one") {
    copy_as_killed(options.directory, options.directory + "-killed");
    options.directory += "-killed";
    for (const auto& file : std::filesystem::recursive_directory_iterator(options.directory)) {
      if (file.path().filename().string().starts_with("MANIFEST-"))
        overwrite(file.path(), 0, std::string(file.file_size(), 'x'));
    }
    const auto opened = open_rocksdb_shard(options);
    REQUIRE_FALSE(opened);
    CHECK(opened.error().code == ErrorCode::kCorrupt);
    CHECK(opened.error().message.contains("MANIFEST"));
  }
}

}  // namespace
}  // namespace andyx::storage::test::unavailable_test
