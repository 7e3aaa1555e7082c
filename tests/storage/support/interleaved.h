// A shard with small batches of many logs, for tests of the sorter and the copier.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <string>

#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::test {

// Each group commit has one small batch for every log.
struct Interleaved {
  static constexpr LogId kWideLogs = 20, kMarkerLog = 99;
  static constexpr std::size_t kWidePayload = 450;
  static constexpr std::uint32_t kPerBatch = 2;

  TempDir directory{TempDir::kMemory};
  ShardOptions options{.directory = directory.path() + "/data",
                       .generation_bytes = 2'000'000,
                       .min_free_bytes = 1'000'000};
  std::shared_ptr<rocksdb::FileSystem> disk;
  std::unique_ptr<StorageShard> shard;
  Offset end = 0;

  void open() {
    shard.reset();
    shard = open_or_fail(options, disk);
  }
  void reopen_as_killed() {
    const std::string copy = options.directory + "-killed";
    copy_as_killed(options.directory, copy);
    options.directory = copy;
    open();
  }
  std::shared_ptr<FaultFileSystem> use_faults(std::uint64_t seed = 1) {
    const auto faults = std::make_shared<FaultFileSystem>(directory.path() + "/grave", seed);
    disk = faults;
    return faults;
  }
  static SharedBytes batch_at(LogId log, Offset base) {
    return make_batch(log, base, {.count = kPerBatch, .payload_bytes = kWidePayload});
  }
  bool append_round() {
    WriteGroup group;
    for (LogId log = 1; log <= kWideLogs; ++log) group.appends.push_back({log, batch_at(log, end)});
    if (write(*shard, std::move(group)) != ErrorCode::kOk) return false;
    end += kPerBatch;
    return true;
  }
  void append_rounds(int rounds) {
    for (int round = 0; round < rounds; ++round) REQUIRE(append_round());
  }
  // Leaves a generation that the next start seals. It is too small to be worth an early rollover.
  void fill_small_generation() {
    options.generation_bytes = 20'000'000;
    open();
    append_rounds(50);
  }
  // Adds a generation for wait_for_reclaimer(), without sorting or copying anything.
  void add_marker_generation() {
    options.reclaims_space = false;
    open();
    REQUIRE(append(*shard, kMarkerLog, 0, {.payload_bytes = 100'000}) == ErrorCode::kOk);
    options.reclaims_space = true;
  }
  // Deletes that generation. The reclaimer frees all other dead generations in the same pass.
  void wait_for_reclaimer() const {
    const auto has_marker = [&] {
      return any_file_contains(options.directory, payload_at(kMarkerLog, 0, 40));
    };
    REQUIRE(andyx::test::wait_until(has_marker));
    REQUIRE(shard->advance_start(kMarkerLog, 1));
    REQUIRE(andyx::test::wait_until([&] { return !has_marker(); }));
  }
  // Leaves one sealed generation, whose batches are all in extents of the open one.
  void sort_into_open_generation() {
    fill_small_generation();
    sort_after_restart();
  }
  void sort_after_restart() {
    open();
    wait_until_sorted(*shard);
    REQUIRE(shard->status().sorted_bytes == stored_bytes());
  }
  // Copies the directory as kill -9 would leave it, and corrupts the batch in the live WAL.
  void kill_and_corrupt(LogId log, Offset base, const std::string& with, std::size_t at) {
    const std::string copy = options.directory + "-killed";
    copy_as_killed(options.directory, copy);
    options.directory = copy;
    const SharedBytes bytes = batch_at(log, base);
    const std::string header(bytes.span().begin(), bytes.span().begin() + batch::kHeaderBytes);
    const std::string wal = files_in(copy + "/db", ".log").back();
    const std::size_t found = read_file(wal).find(header);
    REQUIRE(found != std::string::npos);
    overwrite(wal, found + at, with);
    open();
  }
  // Flips one bit of the batch in the files of a folder. A second call undoes that.
  void flip_in(const std::string& folder, LogId log, Offset base) const {
    const std::string text = payload_at(log, base, 0);
    int flipped = 0;
    for (const std::string& file : files_in(options.directory + folder, ".log")) {
      const std::size_t at = read_file(file).find(text);
      if (at == std::string::npos) continue;
      flip_bit(file, at + text.size(), 3);
      ++flipped;
    }
    REQUIRE(flipped > 0);
  }
  std::uint64_t stored_bytes() const {
    return kWideLogs * (end / kPerBatch) * batch_at(1, 0).size();
  }
  void check_intact(LogId last_log = kWideLogs) const {
    for (LogId log = 1; log <= last_log; ++log) {
      CAPTURE(log);
      CHECK(read_all(*shard, log, 0, kWidePayload).value_or(0) >= end);
    }
    CHECK(shard->lost().empty());
  }
};

}  // namespace andyx::storage::test
