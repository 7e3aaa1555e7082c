// The copies of the sorter and the reclaimer on a disk that hangs, is slow or corrupts a page.
#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <thread>

#include "tests/storage/support/interleaved.h"
#include "tests/storage/support/read_hook.h"

namespace andyx::storage::test {
namespace {

using andyx::test::wait_until;

struct Copying : Interleaved {
  static constexpr LogId kKeptLogs = 5;

  // The gaps are too short for holes, so the reclaimer must copy the other logs.
  void delete_most_logs() const {
    for (LogId log = kKeptLogs + 1; log <= kWideLogs; ++log)
      REQUIRE(shard->advance_start(log, end));
  }
  void reclaim_into_open_generation() {
    options.sorts_generations = false;
    fill_small_generation();
    add_marker_generation();
    open();
    delete_most_logs();
    REQUIRE(wait_until(
        [&] { return shard->status().copied_bytes >= stored_bytes() * kKeptLogs / kWideLogs; }));
    wait_for_reclaimer();
  }
};

struct HungCopy : Copying {
  struct Gate {
    std::atomic<bool> is_reached = false, is_open = false;
  };
  const std::shared_ptr<Gate> gate = std::make_shared<Gate>();  // the thread can outlive the shard

  ~HungCopy() { release(); }

  void hang(const std::string& thread) {
    const auto hook = std::make_shared<ReadHook>();
    hook->on_read = [shared = gate, thread](const std::string& path) {
      if (!path.ends_with(".log") || !is_on_thread(thread)) return;
      shared->is_reached = true;
      shared->is_open.wait(false);
    };
    disk = hook;
    options.sorts_generations = thread == "andyx-sort";
    open();
    if (!options.sorts_generations) delete_most_logs();
    REQUIRE(wait_until([&] { return gate->is_reached.load(); }));
  }
  void release() const {
    gate->is_open = true;
    gate->is_open.notify_all();
  }
  void check_intact_after_restart() {
    shard.reset();
    options.hung_sync_ms = ShardOptions{}.hung_sync_ms;
    // The directory is unlocked when the abandoned thread ends.
    REQUIRE(wait_until([&] { return open_rocksdb_shard(options).has_value(); }));
    open();
    check_intact(kKeptLogs);
  }
};

TEST_CASE_FIXTURE(HungCopy,
                  "a copy that hangs in a read fences the shard, which ends a truncation") {
  fill_small_generation();
  options.hung_sync_ms = 1'000;
  SUBCASE("of the sorter") { hang("andyx-sort"); }
  SUBCASE("of the reclaimer") { hang("andyx-reclaim"); }
  auto cut = std::async(std::launch::async, [&] { return shard->truncate(3, 40); });
  const bool has_ended = cut.wait_for(andyx::test::kGenerous) == std::future_status::ready;
  if (!has_ended) release();
  REQUIRE(has_ended);
  CHECK(cut.get().error().code == ErrorCode::kStorageFailed);
  CHECK(shard->status().state.contains("a disk read has been stalled"));
  CHECK(shard->close().error().code == ErrorCode::kStorageFailed);
  release();
  check_intact_after_restart();
}

TEST_CASE_FIXTURE(HungCopy, "a sorter that hangs is reported, and does not hold up a stop") {
  fill_small_generation();
  options.hung_sync_ms = 600'000;
  options.sort_patience_ms = 10;
  hang("andyx-sort");
  CHECK(wait_until([&] { return shard->status().sorting.stall == SortStall::kBlocked; }));
  append_rounds(1);
  auto closed = std::async(std::launch::async, [&] { return shard->close(); });
  CHECK(closed.wait_for(andyx::test::kGenerous) == std::future_status::ready);
  release();
  CHECK(closed.get());
  check_intact_after_restart();
}

TEST_CASE_FIXTURE(Copying, "a step of many slow reads is not taken for a hung disk") {
  fill_small_generation();
  const auto hook = std::make_shared<ReadHook>();
  hook->on_read = [](const std::string&) {  // a slow disk; a step has more than 500 reads
    if (is_on_thread("andyx-sort")) std::this_thread::sleep_for(andyx::test::Millis(3));
  };
  disk = hook;
  options.hung_sync_ms = 1'000;
  open();
  REQUIRE(wait_until(
      [&] { return shard->status().sorted_bytes > 0 || shard->status().error != ErrorCode::kOk; }));
  CHECK(shard->status().error == ErrorCode::kOk);
}

TEST_CASE_FIXTURE(Copying, "if a bad page destroys copies of the reclaimer, their sources return") {
  reclaim_into_open_generation();
  CHECK(shard->status().sealed_generations == 1);
  kill_and_corrupt(3, 40, std::string(4'096, '\0'), 0);
  check_intact(kKeptLogs);
}

TEST_CASE_FIXTURE(Copying, "the sources of copies are freed immediately if space is short") {
  use_faults()->set_free_bytes(30'000'000);
  reclaim_into_open_generation();
  CHECK(shard->status().sealed_generations == 0);
  check_intact(kKeptLogs);
}

TEST_CASE_FIXTURE(Copying, "a nearly full disk frees deleted batches as soon as a copy fits") {
  const auto faults = use_faults();
  options.sorts_generations = false;
  options.min_free_bytes = 100'000'000;
  fill_small_generation();
  faults->set_free_bytes(1'000'000);
  open();
  for (LogId log = 1; log <= kWideLogs; ++log) {  // No gap contains a whole block.
    if (log % 4 != 1) REQUIRE(shard->advance_start(log, end));
  }
  Recorder unused;
  REQUIRE(wait_until([&] {
    const Status rejected = shard->submit({.appends = {{1, batch_at(1, end)}}}, unused);
    return rejected.error().message.contains("freeing the space of deleted messages requires 4");
  }));
  CHECK(shard->status().copied_bytes == 0);
  faults->set_free_bytes(5'000'000);
  CHECK(wait_until([&] { return shard->status().sealed_generations == 0; }));
  for (LogId log = 1; log <= kWideLogs; log += 4)
    CHECK(read_all(*shard, log, 0, kWidePayload) == end);
}

TEST_CASE_FIXTURE(Copying, "erasure removes deleted batches from a source that was being kept") {
  reclaim_into_open_generation();
  const std::string deleted = "log " + std::to_string(kWideLogs) + " offset ";
  REQUIRE(any_file_contains(options.directory, deleted));
  CHECK(erase_now(*shard).error.empty());
  CHECK_FALSE(any_file_contains(options.directory, deleted));
  check_intact(kKeptLogs);
}

}  // namespace
}  // namespace andyx::storage::test
