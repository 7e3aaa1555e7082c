// Small batches of many logs are sorted in the background, which changes only the cost of a read.
#include <doctest/doctest.h>

#include <atomic>
#include <thread>

#include "storage/space/sort_pace.h"
#include "tests/seed.h"
#include "tests/storage/support/earlier_format.h"
#include "tests/storage/support/interleaved.h"
#include "tests/storage/support/read_hook.h"

namespace andyx::storage::test {
namespace {

using andyx::test::wait_until;

constexpr std::uint64_t kLessThanAStepBytes = SortPace::kMinStepBytes * 3 / 4;

TEST_CASE_FIXTURE(Interleaved, "a sorted log needs one read per extent, and not one per batch") {
  const auto hook = std::make_shared<ReadHook>();
  std::atomic<int> reads = 0;
  hook->on_read = [&reads, reader = std::this_thread::get_id()](const std::string& path) {
    if (std::this_thread::get_id() == reader && path.ends_with(".log")) ++reads;
  };
  disk = hook;
  const auto reads_of_one_log = [&] {
    reads = 0;
    REQUIRE(shard->read(7, 0, 8 << 20).value().size() == 400);
    return reads.load();
  };
  options.sorts_generations = false;
  open();
  append_rounds(400);
  open();
  CHECK(reads_of_one_log() == 400);
  CHECK(shard->status().unsorted_generations == 0);
  options.directory += "-sorted";
  options.sorts_generations = true;
  end = 0;
  open();
  append_rounds(400);
  open();
  wait_until_sorted(*shard);
  CHECK(reads_of_one_log() <= 16);
  check_intact();
  shard.reset();
}

TEST_CASE_FIXTURE(Interleaved, "each batch is sorted once, and its old space is freed") {
  const auto faults = use_faults();
  open();
  append_rounds(1'000);
  wait_until_sorted(*shard);
  const std::uint64_t sorted_bytes = shard->status().sorted_bytes;
  CHECK(sorted_bytes <= stored_bytes());
  CHECK(sorted_bytes >= stored_bytes() - options.generation_bytes);
  CHECK(faults->written_bytes(FileKind::kWal) + 2 * faults->written_bytes(FileKind::kTable) <
        stored_bytes() * 5 / 2);
  CHECK(wait_until([&] {
    return shard->status().disk_bytes < stored_bytes() * 5 / 4 + 2 * options.generation_bytes;
  }));
  open();
  wait_until_sorted(*shard);
  CHECK(sorted_bytes + shard->status().sorted_bytes <= stored_bytes());
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "a run that is longer than a step is sorted to its end") {
  constexpr Offset kEnd = 200;
  constexpr std::size_t kPayload = 8'000;
  options.generation_bytes = 20'000'000;
  open();
  for (Offset base = 0; base < kEnd; ++base) {
    REQUIRE(append(*shard, 1, base, {.payload_bytes = kPayload}) == ErrorCode::kOk);
    REQUIRE(append(*shard, 2, base, {.payload_bytes = 20'000}) == ErrorCode::kOk);
  }
  open();
  wait_until_sorted(*shard);
  CHECK(shard->status().sorted_bytes ==
        kEnd * make_batch(1, 0, {.payload_bytes = kPayload}).size());
  CHECK(read_all(*shard, 1, 0, kPayload) == kEnd);
  CHECK(shard->lost().empty());
}

TEST_CASE_FIXTURE(Interleaved, "nothing is sorted if that would gain nothing") {
  open();
  SUBCASE("large batches") {
    for (Offset base = 0; base < 100; ++base) {
      for (LogId log = 1; log <= 2; ++log)
        REQUIRE(append(*shard, log, base, {.payload_bytes = 20'000}) == ErrorCode::kOk);
    }
  }
  SUBCASE("one log") {
    for (Offset base = 0; base < 4'000; ++base)
      REQUIRE(append(*shard, 1, base, {.payload_bytes = 1'000}) == ErrorCode::kOk);
  }
  SUBCASE("logs with a short retention") {
    for (int step = 0; step < 30; ++step) {
      append_rounds(10);
      for (LogId log = 1; log <= kWideLogs && end > 100; ++log)
        REQUIRE(shard->advance_start(log, end - 100));
    }
  }
  wait_until_sorted(*shard);
  CHECK(shard->status().generation > 1);
  CHECK(shard->status().sorted_bytes == 0);
}

TEST_CASE_FIXTURE(Interleaved, "generations from before format 7 stay as they are") {
  options.sorts_generations = false;
  open();
  append_rounds(250);
  const std::uint64_t old_bytes = stored_bytes();
  shard.reset();
  lower_format(options.directory, 6);
  options.sorts_generations = true;
  open();
  append_rounds(200);
  wait_until_sorted(*shard);
  CHECK(shard->status().sorted_bytes > 0);
  CHECK(shard->status().sorted_bytes <= stored_bytes() - old_bytes);
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "corruption in an extent costs one batch, which can be restored") {
  constexpr LogId kLog = 7;
  constexpr Offset kBase = 40;
  sort_into_open_generation();
  std::string folder = "/db";
  SUBCASE("in the open generation") {}
  SUBCASE("in a sealed one") {
    open();
    open();
    folder = "/segments";
  }
  const SharedBytes bytes = batch_at(kLog, kBase);
  const std::string needle(bytes.span().begin(), bytes.span().begin() + batch::kHeaderBytes);
  int flipped = 0;
  for (const std::string& file : files_in(options.directory + folder, ".log")) {
    const std::size_t at = read_file(file).find(needle);
    if (at == std::string::npos) continue;
    flip_bit(file, at + batch::at::kSize, 3);
    flip_bit(file, at + batch::at::kBaseOffset, 3);
    ++flipped;
  }
  REQUIRE(flipped > 0);
  CHECK(shard->read(kLog, kBase + 1, 1 << 20).error().code == ErrorCode::kCorrupt);
  REQUIRE(shard->lost().size() == 1);
  CHECK(shard->lost()[0].from == kBase);
  CHECK(shard->lost()[0].to == kBase + kPerBatch);
  CHECK(shard->read(kLog, 0, 1 << 20).value().size() == kBase / kPerBatch);
  CHECK(read_all(*shard, kLog, kBase + kPerBatch, kWidePayload) == end);
  REQUIRE(shard->restore(kLog, {bytes}));
  check_intact();
  reopen_as_killed();
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "a start replaces a corrupt copy with its source") {
  sort_into_open_generation();
  SUBCASE("in the header") { kill_and_corrupt(7, 40, "x", batch::at::kBaseOffset); }
  SUBCASE("in a message") { kill_and_corrupt(7, 40, "!", batch::kHeaderBytes + 100); }
  check_intact();
  reopen_as_killed();
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "a start reports all offsets if a copy and its source are corrupt") {
  sort_into_open_generation();
  flip_in("/segments", 7, 40);
  kill_and_corrupt(7, 40, "x", batch::at::kBaseOffset);
  REQUIRE(shard->lost().size() == 1);
  CHECK(shard->lost()[0].from == 40);
  CHECK(shard->lost()[0].to == 40 + kPerBatch);
  REQUIRE(shard->restore(7, {batch_at(7, 40)}));
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "if a bad page destroys a step of sorting, its sources return") {
  fill_small_generation();
  SUBCASE("a source that could be deleted") {}
  SUBCASE("a source that could get holes") {
    REQUIRE(append(*shard, kWideLogs + 1, 0, {.payload_bytes = 100'000}) == ErrorCode::kOk);
  }
  add_marker_generation();
  sort_after_restart();
  REQUIRE(shard->truncate(7, 60));
  wait_for_reclaimer();
  CHECK(shard->status().sealed_generations == 1);
  kill_and_corrupt(3, 40, std::string(4'096, '\0'), 0);
  CHECK(shard->lost().empty());
  REQUIRE(append(*shard, 7, 60, {.payload_bytes = kWidePayload, .epoch = 2}) == ErrorCode::kOk);
  CHECK(batch::read_header(shard->read(7, 0, 1 << 20).value().back().span())->main_epoch == 2);
  for (LogId log = 1; log <= kWideLogs; ++log)
    CHECK(read_all(*shard, log, 0, kWidePayload) == (log == 7 ? 61 : end));
}

TEST_CASE_FIXTURE(Interleaved, "a lost append costs only itself, however many logs are active") {
  const auto append_to_many_logs = [&] {
    WriteGroup group;
    for (LogId log = 1'000; log < 1'400; ++log) group.appends.push_back({log, make_batch(log, 0)});
    REQUIRE(write(*shard, std::move(group)) == ErrorCode::kOk);
  };
  sort_into_open_generation();
  const Offset sorted_end = end;
  append_rounds(1);
  append_to_many_logs();
  SUBCASE("a lost copy") {
    kill_and_corrupt(3, 40, std::string(4'096, '\0'), 0);
    CHECK(shard->log_state(3)->end_offset == end);
    check_intact();
  }
  SUBCASE("a lost append") {
    kill_and_corrupt(3, sorted_end, std::string(4'096, '\0'), 0);
    CHECK(shard->log_state(3)->end_offset == end);
    CHECK(shard->lost().size() == kWideLogs);
    for (const LostStretch& lost : shard->lost()) CHECK(lost.from == sorted_end);
  }
}

TEST_CASE_FIXTURE(Interleaved, "the sources of lost copies return after a rollover too") {
  const auto faults = use_faults();
  sort_into_open_generation();
  faults->hang_syncs(FileKind::kTable);
  const std::uint32_t sealed = shard->status().sealed_generations;
  for (Offset base = 0; shard->status().sealed_generations == sealed; ++base)
    REQUIRE(append(*shard, kMarkerLog, base, {.payload_bytes = 900'000}) == ErrorCode::kOk);
  faults->wait_until_hanging();
  const std::string copy = options.directory + "-killed";
  copy_as_killed(options.directory, copy);
  faults->release();
  disk = nullptr;
  options.directory = copy;
  int damaged = 0;
  for (const std::string& wal : files_in(copy + "/db", ".log")) {
    const std::size_t at = read_file(wal).find(payload_at(3, 40, 0));
    if (at == std::string::npos) continue;
    overwrite(wal, at, std::string(4'096, '\0'));
    ++damaged;
  }
  REQUIRE(damaged == 1);
  open();
  check_intact();
  reopen_as_killed();
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "an idle shard frees the sources of a large plan") {
  open();
  append_rounds(50);
  open();
  wait_until_sorted(*shard);
  CHECK(wait_until([&] { return shard->status().disk_bytes < stored_bytes() * 5 / 4; }));
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "what is cut from an open extent does not return after kill -9") {
  sort_into_open_generation();
  REQUIRE(shard->truncate(3, 40));
  REQUIRE(
      shard->replace({4, {make_batch(4, 20, {.count = 6, .payload_bytes = kWidePayload})}}, false));
  REQUIRE(shard->reset_log(5, 10, {}));
  for (int start = 0; start < 2; ++start) {
    CHECK(read_all(*shard, 3, 0, kWidePayload) == 40);
    CHECK(shard->read(4, 0, 1 << 20).value().size() == end / kPerBatch - 2);
    CHECK(read_all(*shard, 4, 0, kWidePayload) == end);
    CHECK(shard->log_state(5)->end_offset == 10);
    CHECK(shard->lost().empty());
    reopen_as_killed();
  }
}

TEST_CASE_FIXTURE(Interleaved, "erasure removes a sorted batch from its old and its new place") {
  sort_into_open_generation();
  // One of these is the last batch of a WAL record, where only the rows follow it.
  for (LogId log = 1; log <= kWideLogs; ++log) REQUIRE(shard->truncate(log, end - kPerBatch));
  end -= kPerBatch;
  CHECK(erase_now(*shard).error.empty());
  CHECK_FALSE(any_file_contains(options.directory, " offset " + std::to_string(end) + " "));
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "a lasting backlog of sorting is reported until it is sorted") {
  options.sort_patience_ms = 1;
  const auto faults = use_faults();
  faults->set_free_bytes(options.min_free_bytes + options.generation_bytes + kLessThanAStepBytes);
  for (open(); shard->status().unsorted_generations <= 16; open()) {
    REQUIRE_FALSE(shard->status().sorting.is_behind);
    append_rounds(3);
  }
  REQUIRE(wait_until([&] { return shard->status().sorting.is_behind; }));
  faults->set_free_bytes(std::nullopt);
  CHECK(wait_until([&] { return !shard->status().sorting.is_behind; }));
}

TEST_CASE_FIXTURE(Interleaved, "sorting leaves the last free space to producers, and reports it") {
  options.sort_patience_ms = 50;
  const auto faults = use_faults();
  faults->set_free_bytes(options.min_free_bytes + options.generation_bytes + 500'000);
  open();
  append_rounds(50);
  open();
  REQUIRE(wait_until([&] { return shard->status().sorting.stall == SortStall::kNoRoom; }));
  append_rounds(1);
  CHECK(shard->status().sorted_bytes == 0);
  CHECK(shard->status().unsorted_generations > 0);
  faults->set_free_bytes(std::nullopt);
  wait_until_sorted(*shard);
  CHECK(shard->status().sorted_bytes > 0);
  CHECK(shard->status().sorting.stall == SortStall::kNone);
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "a sorter that gives up reports why, until it progresses again") {
  fill_small_generation();
  const auto hook = std::make_shared<ReadHook>();
  const auto is_broken = std::make_shared<std::atomic<bool>>(true);
  hook->fails = [is_broken](const std::string& path) {
    return *is_broken && path.ends_with(".log") && is_on_thread("andyx-sort");
  };
  disk = hook;
  open();
  wait_until_sorted(*shard);
  const ShardStatus status = shard->status();
  CHECK(status.error == ErrorCode::kOk);
  CHECK(status.sort_errors == 3);
  CHECK(status.sorting.stall == SortStall::kGaveUp);
  CHECK(status.sorting.abandoned_plans == 1);
  CHECK(status.sorting.error.contains("read segment"));
  *is_broken = false;
  append_rounds(50);
  REQUIRE(erase_now(*shard).error.empty());  // it rolls over
  wait_until_sorted(*shard);
  CHECK(shard->status().sorted_bytes == stored_bytes() / 2);
  CHECK(shard->status().sorting.stall == SortStall::kNone);
  CHECK(shard->status().sorting.abandoned_plans == 1);
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved,
                  "a plan that has waited does not bring back what was cut meanwhile") {
  options.sort_patience_ms = 50;
  const auto faults = use_faults();
  faults->set_free_bytes(10'000'000);
  fill_small_generation();
  open();
  REQUIRE(wait_until([&] { return shard->status().sorting.stall == SortStall::kNoRoom; }));
  REQUIRE(shard->truncate(3, 40));
  const BatchShape later{.count = 60, .payload_bytes = kWidePayload, .epoch = 2};
  REQUIRE(append(*shard, 3, 40, later) == ErrorCode::kOk);
  faults->set_free_bytes(std::nullopt);
  wait_until_sorted(*shard);
  for (int start = 0; start < 2; ++start) {
    const auto batches = shard->read(3, 0, 1 << 20).value();
    CHECK(batches.size() == (40 / kPerBatch) + 1);
    CHECK(batch::read_header(batches.back().span())->main_epoch == 2);
    check_intact();
    reopen_as_killed();
  }
}

TEST_CASE("a power failure or a full disk during sorting loses nothing, and sorting resumes") {
  std::mt19937_64 random(andyx::test::printed_seed());
  std::uint64_t operations = 1, writes = 1;  // of the first trial, in which nothing fails
  for (int trial = 0; trial < (long_tests() ? 200 : 6); ++trial) {
    CAPTURE(trial);
    Interleaved store;
    store.options.generation_bytes = 300'000;
    const auto faults = store.use_faults(random());
    store.open();
    const std::uint64_t before = faults->operations();
    if (trial % 3 == 2)
      faults->fail_writes_after(FileKind::kWal, random() % writes);
    else if (trial > 0)
      faults->lose_power_at(before + random() % operations);
    for (int round = 0; round < 100 && store.append_round(); ++round) {
    }
    REQUIRE(wait_until([&] {
      const ShardStatus status = store.shard->status();
      return status.unsorted_generations == 0 || status.error != ErrorCode::kOk ||
             faults->power_lost();
    }));
    if (trial == 0) {
      operations = faults->operations() - before;
      writes = faults->syncs(FileKind::kWal);
    }
    if (!faults->power_lost()) faults->lose_power_at(faults->operations());
    store.shard.reset();
    faults->lose_power();
    faults->fail_writes(FileKind::kWal, std::nullopt);
    store.open();
    store.check_intact();
    // The second failure hits the sorting that has resumed.
    faults->lose_power_at(faults->operations() + random() % 30);
    REQUIRE(wait_until(
        [&] { return faults->power_lost() || store.shard->status().unsorted_generations == 0; }));
    store.shard.reset();
    faults->lose_power();
    store.open();
    wait_until_sorted(*store.shard);
    store.check_intact();
  }
}

TEST_CASE_FIXTURE(Interleaved,
                  "a power failure does not turn a segment with holes back into a WAL file") {
  options.generation_bytes = 1'000'000;
  const auto faults = use_faults();
  open();
  append_rounds(300);
  wait_until_sorted(*shard);
  SUBCASE("after sorting") {}
  SUBCASE("after an erasure") { REQUIRE(erase_now(*shard).error.empty()); }
  REQUIRE(wait_until([&] {
    return std::ranges::any_of(
        files_in(options.directory + "/segments", ".log"),
        [](const std::string& path) { return read_file(path).contains(std::string(8'192, '\0')); });
  }));
  faults->lose_power_at(faults->operations());
  shard.reset();
  faults->lose_power(true);
  RecoveryReport report;
  shard = open_or_fail(options, disk, &report);
  for (const std::string& warning : report.warnings) CHECK_FALSE(warning.contains("corrupt:"));
  CHECK(report.data_loss.empty());
  check_intact();
}

TEST_CASE_FIXTURE(Interleaved, "a reader that races with the sorter gets every batch") {
  options.generation_bytes = 200'000;
  open();
  append_rounds(1);
  std::atomic<int> failures = 0;
  {
    const std::jthread reader([&](const std::stop_token& stop) {
      for (LogId log = 0; !stop.stop_requested(); ++log) {
        if (!read_all(*shard, 1 + log % kWideLogs, 0, kWidePayload)) ++failures;
      }
    });
    append_rounds(300);
    wait_until_sorted(*shard);
  }
  CHECK(failures == 0);
  CHECK(shard->status().sorted_bytes > 0);
  CHECK(shard->status().lost_changes == 0);
}

}  // namespace
}  // namespace andyx::storage::test
