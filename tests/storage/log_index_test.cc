// The log index gives the same results as the in-memory shard, in memory, on disk and in between.
#include <doctest/doctest.h>

#include <random>

#include "protocol/batch/lost_batch.h"
#include "storage/data_directory.h"
#include "tests/seed.h"
#include "tests/storage/support/earlier_format.h"
#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/memory_shard.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::test {
namespace {

// Applies random changes to a real shard and to a model of it.
class ModelledShard {
 public:
  explicit ModelledShard(std::size_t generation_bytes = 8'000)
      : options_{.directory = directory_.path() + "/0", .generation_bytes = generation_bytes} {}

  void reopen(bool killed) {
    const std::string next = directory_.path() + "/" + std::to_string(++copies_);
    if (killed) copy_as_killed(options_.directory, next);
    real.reset();
    if (killed) options_.directory = next;
    real = open_or_fail(options_);
  }

  // Drops the index, and opens the shard on a full disk, so that it is built in memory.
  void migrate() {
    real.reset();
    lower_format(options_.directory, 5);
    const auto disk = std::make_shared<FaultFileSystem>(directory_.path() + "/grave", 1);
    disk->set_free_bytes(0);
    real = open_or_fail(options_, disk);
    REQUIRE_FALSE(real->status().index_on_disk);
    for (int i = 0; i < 100; ++i) compare();
    disk->set_free_bytes(std::nullopt);
    REQUIRE(andyx::test::wait_until([&] { return real->status().error == ErrorCode::kOk; }));
  }

  void append_to_all() {
    WriteGroup group;
    time_us_ += static_cast<TimeUs>(below(3));
    for (LogId log = 1; log <= kModelLogs; ++log) {
      Offset end = model_->log_state(log).value_or(LogState{}).end_offset;
      for (std::uint64_t left = 1 + below(4); left > 0; --left, end += kCount)
        group.appends.push_back(
            {log, batch_at(log, end, time_us_ += static_cast<TimeUs>(below(2)))});
    }
    for (StorageShard* shard : both()) REQUIRE(write(*shard, group) == ErrorCode::kOk);
  }

  void change_one() {
    const auto log = static_cast<LogId>(1 + below(kModelLogs));
    const LogState state = *model_->log_state(log);
    const Offset first = (state.start_offset + kCount - 1) / kCount,
                 end = state.end_offset / kCount;
    if (first >= end) return;
    // The last log is often cut back a long way, and the others grow.
    const std::uint64_t reach = log == kModelLogs ? end - first : std::min<Offset>(end - first, 5);
    if (const std::uint64_t kind = below(20); kind < 7) {
      const Offset start = state.start_offset + below(reach * kCount);
      for (StorageShard* shard : both()) REQUIRE(shard->advance_start(log, start));
    } else if (kind < 12) {
      const Offset from = (end - below(reach)) * kCount;
      for (StorageShard* shard : both()) REQUIRE(shard->truncate(log, from));
    } else if (kind < 14 && log == kModelLogs) {
      const Offset start = below(end) * kCount;
      for (StorageShard* shard : both()) REQUIRE(shard->reset_log(log, start, {}));
    } else {
      replace(log, (first + below(end - first)) * kCount);
    }
  }

  void compare() {
    const auto log = static_cast<LogId>(1 + below(kModelLogs));
    const LogState state = *model_->log_state(log);
    const Offset at = state.start_offset + below(state.end_offset - state.start_offset + 1);
    const auto time_us = static_cast<TimeUs>(below(static_cast<std::uint64_t>(time_us_) + 2));
    const std::uint64_t bytes = below(state.bytes + 1'000);
    INFO("log ", log, ", offset ", at, ", time ", time_us, ", bytes ", bytes);
    REQUIRE(real->find_time(log, time_us).value() == *model_->find_time(log, time_us));
    const auto sized = real->find_size(log, bytes).value();
    REQUIRE(sized.from == model_->find_size(log, bytes)->from);
    REQUIRE(sized.bytes == model_->find_size(log, bytes)->bytes);
    REQUIRE(real->bytes_below(log, at).value() == *model_->bytes_below(log, at));
    REQUIRE(std::ranges::equal(real->read(log, at, 20'000).value(), *model_->read(log, at, 20'000),
                               [](const SharedBytes& one, const SharedBytes& other) {
                                 return std::ranges::equal(one.span(), other.span());
                               }));
    REQUIRE(covered(log, at, state.end_offset) == state.end_offset);
    REQUIRE(real->lost().empty());
  }

 private:
  static constexpr LogId kModelLogs = 3;
  static constexpr std::uint32_t kCount = 2;

  std::uint64_t below(std::uint64_t limit) { return random_() % limit; }
  std::array<StorageShard*, 2> both() const { return {model_.get(), real.get()}; }
  SharedBytes batch_at(LogId log, Offset base, TimeUs time_us) {
    return make_batch(
        log, base, {.count = kCount, .payload_bytes = 100 + below(900), .append_time_us = time_us});
  }

  void replace(LogId log, Offset base) {
    const SharedBytes old = model_->read(log, base, 1)->front();
    const Replacement replacement{
        log, {batch_at(log, base, batch::read_header(old.span())->append_time_us)}};
    for (StorageShard* shard : both()) {
      Status done;
      REQUIRE(andyx::test::wait_until([&] {
        done = shard->replace(replacement, false);
        return done || done.error().code != ErrorCode::kOverloaded;
      }));
      REQUIRE(done);
    }
  }

  // Follows the stretches down to the runs, and returns how far they reach without a gap.
  Offset covered(LogId log, Offset from, Offset to) {
    const auto stretches = real->producer_times(log, from, to).value();
    for (const TimedStretch& stretch : stretches) {
      if (stretch.from > from) break;
      summaries += stretch.is_summary ? 1 : 0;
      from =
          std::max(from, stretch.is_summary ? covered(log, stretch.from, stretch.to) : stretch.to);
    }
    return from;
  }

  std::mt19937_64 random_{andyx::test::printed_seed()};
  TempDir directory_{TempDir::kMemory};
  ShardOptions options_;
  std::unique_ptr<StorageShard> model_ = open_memory_shard({});
  TimeUs time_us_ = 1;
  int copies_ = 0;

 public:
  std::unique_ptr<StorageShard> real = open_or_fail(options_);
  int summaries = 0;
};

TEST_CASE("lookups match a model through retention, truncation, compaction and the migration") {
  ModelledShard shard;
  for (int step = 1; step <= (long_tests() ? 4'000 : 400); ++step) {
    CAPTURE(step);
    if (step % 2 == 0) shard.change_one();
    shard.append_to_all();
    if (step % 70 == 0) shard.reopen(step % 140 == 0);
    if (step == 150) shard.migrate();
    if (step % 130 == 0) REQUIRE(erase_now(*shard.real).error.empty());
    shard.compare();
  }
  CHECK(shard.real->status().index_on_disk);
  CHECK(shard.summaries > 0);
}

TEST_CASE("lookups match a model while extents are written, truncated and replaced") {
  ModelledShard shard(60'000);
  std::uint64_t sorted_bytes = 0;
  for (int step = 1; step <= (long_tests() ? 4'000 : 600); ++step) {
    CAPTURE(step);
    if (step % 3 == 0) shard.change_one();
    shard.append_to_all();
    if (step % 100 == 0) {
      wait_until_sorted(*shard.real);
      for (int change = 0; change < 10; ++change) shard.change_one();
      shard.append_to_all();  // this also makes the new starts durable
      sorted_bytes += shard.real->status().sorted_bytes;
      shard.reopen(step % 300 != 0);
    }
    if (step % 250 == 0) REQUIRE(erase_now(*shard.real).error.empty());
    shard.compare();
  }
  CHECK(sorted_bytes > 0);
}

TEST_CASE("the estimated time of a lost batch does not hide the batches before it") {
  const TempDir directory(TempDir::kMemory);
  const auto shard = open_or_fail({.directory = directory.path()});
  REQUIRE(append(*shard, 1, 0, {.append_time_us = 100}) == ErrorCode::kOk);
  REQUIRE(append(*shard, 1, 1, {.append_time_us = 200}) == ErrorCode::kOk);
  REQUIRE(write(*shard, {.appends = {{1, batch::make_lost_batches(2, 12, 1, 100).front()}}}) ==
          ErrorCode::kOk);
  CHECK(shard->find_time(1, 150) == 1);
  REQUIRE(append(*shard, 1, 12, {.append_time_us = 300}) == ErrorCode::kOk);
  CHECK(shard->find_time(1, 150) == 1);
  CHECK(shard->find_time(1, 250) == 12);
}

TEST_CASE("batches from the future are as old as the next batch with a valid time") {
  constexpr TimeUs kNowUs = 1'000, kYearUs = 31'536'000'000'000;
  const TempDir directory(TempDir::kMemory);
  const auto shard = open_or_fail({.directory = directory.path()});
  Offset end = 0;
  for (const TimeUs time_us : {TimeUs{100}, kYearUs, TimeUs{200}, TimeUs{300}, kYearUs})
    REQUIRE(append(*shard, 1, end++, {.append_time_us = time_us}) == ErrorCode::kOk);
  CHECK(shard->find_time(1, 50, kNowUs) == 0);
  CHECK(shard->find_time(1, 150, kNowUs) == 1);
  CHECK(shard->find_time(1, 250, kNowUs) == 3);
  CHECK(shard->find_time(1, 350, kNowUs) == 4);
}

// A directory of format 4 that needs two steps to migrate.
struct Unmigrated {
  static constexpr LogId kManyLogs = 1'000;
  static constexpr Offset kEnd = 11;
  TempDir source{TempDir::kMemory}, work{TempDir::kMemory};
  ShardOptions options{.directory = work.path() + "/data", .min_free_bytes = 1'000'000};

  Unmigrated() {
    auto shard = open_or_fail(
        {.directory = source.path(), .generation_bytes = 100'000, .sorts_generations = false});
    for (Offset offset = 0; offset < kEnd; ++offset) {
      WriteGroup group;
      for (LogId log = 1; log <= kManyLogs; ++log)
        group.appends.push_back({log, make_batch(log, offset)});
      REQUIRE(write(*shard, std::move(group)) == ErrorCode::kOk);
    }
    shard.reset();
    lower_format(source.path(), 4);
  }
  std::shared_ptr<FaultFileSystem> fresh_disk(std::uint64_t seed = 1) const {
    std::filesystem::remove_all(work.path() + "/grave");
    copy_as_killed(source.path(), options.directory);
    return std::make_shared<FaultFileSystem>(work.path() + "/grave", seed);
  }
  static void check(StorageShard& shard) {
    for (LogId log = 1; log <= kManyLogs; log += 111) CHECK(read_all(shard, log, 0, 20) == kEnd);
    CHECK(shard.status().copied_bytes == 0);
  }
};

TEST_CASE_FIXTURE(Unmigrated, "the migration survives a power failure at any of its writes") {
  const std::uint64_t seed = andyx::test::printed_seed();
  int failures = 0;
  for (std::uint64_t at = seed % 2;; at += long_tests() ? 1 : 2) {
    CAPTURE(at);
    const auto disk = fresh_disk(seed + at);
    disk->set_free_bytes(0);
    auto shard = open_or_fail(options, disk);
    disk->lose_power_at(disk->operations() + at);
    disk->set_free_bytes(std::nullopt);
    REQUIRE(andyx::test::wait_until([&] {
      const ShardStatus status = shard->status();
      return status.index_on_disk || status.error == ErrorCode::kStorageFailed;
    }));
    if (shard->status().index_on_disk) break;
    shard.reset();
    disk->lose_power();
    ++failures;
    shard = open_or_fail(options);
    CHECK(shard->status().index_on_disk);
    check(*shard);
  }
  CHECK(failures >= 5);
}

TEST_CASE_FIXTURE(Unmigrated, "raising the format survives a power failure at any write") {
  const std::uint64_t seed = andyx::test::printed_seed();
  int failures = 0;
  // Every write of the FORMAT files, which come first, and a sample of the later ones.
  for (std::uint64_t at = 0;; at += long_tests() || at < 16 ? 1 : 11 + (seed % 7)) {
    CAPTURE(at);
    const auto disk = fresh_disk(seed + at);
    disk->lose_power_at(at);
    if (open_rocksdb_shard(options, disk)) break;
    disk->lose_power();
    ++failures;
    const auto shard = open_or_fail(options);
    CHECK(stored_format(options.directory) == kOldestWrittenFormatVersion);
    CHECK(shard->status().index_on_disk);
    check(*shard);
  }
  CHECK(failures >= 16);
}

TEST_CASE_FIXTURE(Unmigrated, "a full disk postpones the migration, and space can still be freed") {
  const auto disk = fresh_disk();
  disk->set_free_bytes(0);
  auto shard = open_or_fail(options, disk);
  check(*shard);
  for (LogId log = 1; log <= kManyLogs; ++log) REQUIRE(shard->advance_start(log, 2));
  REQUIRE(andyx::test::wait_until([&] { return shard->status().sealed_generations == kEnd - 2; }));
  shard.reset();
  shard = open_or_fail(options, disk);
  CHECK_FALSE(shard->status().index_on_disk);
  disk->set_free_bytes(std::nullopt);
  CHECK(andyx::test::wait_until([&] { return shard->status().index_on_disk; }));
  CHECK(read_all(*shard, 7, 2, 20) == kEnd);
}

}  // namespace
}  // namespace andyx::storage::test
