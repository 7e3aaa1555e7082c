// No failed file operation may cost a shard a batch, or keep it from freeing and erasing data.
#include <doctest/doctest.h>

#include <random>

#include "protocol/base/try.h"
#include "tests/storage/support/key_rows.h"
#include "tests/storage/support/open.h"
#include "tests/sweep/file_faults.h"
#include "tests/sweep/sweep.h"

namespace andyx::test::sweep::shard_test {
namespace {

using namespace storage;
using namespace storage::test;

constexpr LogId kIndexedLog = 1, kCompactedLog = 2, kTruncatedLog = 3, kLastKeptLog = 4;
constexpr LogId kLastSmallLog = 20, kLargeLog = 99;
constexpr std::size_t kGenerationBytes = 150'000, kSmallBytes = 1'000;
constexpr Offset kTruncatedAt = 5;

class ShardScenario {
 public:
  ShardScenario(std::string directory, std::uint64_t seed)
      : directory_(std::move(directory)),
        random_(seed),
        steps_until_kill_(static_cast<int>(seed % 20)) {}

  void run() {
    set_phase("create");
    step("create", [&] { return await_status("the migration", &ShardStatus::index_on_disk); });
    step("fill a generation", [&] { return append_to(kLargeLog, kLargeLog, 1); });
    step("append", [&] { return append_to(1, kLastSmallLog, 8); });
    step("sort", [&] { return await_sorting(); });
    step("index keys", [&] { return index_keys(); });
    step("append before a stop", [&] { return append_to(1, kLastSmallLog, 9); });
    stop();
    step("read after a stop", [&] { return verify(); });
    step("compact", [&] { return compact(); });
    step("truncate", [&] { return truncate(); });
    step("delete", [&] { return delete_most_logs(); });
    step("reclaim", [&] { return await_reclaiming(); });
    step("erase", [&] { return erase(); });
    step("append before a kill", [&] { return append_to(1, kCompactedLog, 12); });
    kill();
    step("read after a kill", [&] { return verify(); });
    step("read after the repair", [&] { return verify(); });
  }

 private:
  // Restarts the shard if it has stopped. In many runs, a kill follows the fault at a later step,
  // and in half of those a damaged byte.
  void step(const std::string& name, const std::function<Status()>& work) {
    if (has_fault_begun() && steps_until_kill_-- == 0 && shard_) {
      kill();
      if (random_() % 2 == 0) damage_one_byte();
    }
    run_step(name, [&]() -> Status {
      if (shard_ && !check_serving()) shard_.reset();
      if (!shard_) ANDYX_TRY(open());
      if (damaged_) ANDYX_TRY(repair_damage());
      Status done = work();
      expect(shard_->lost().empty(), "intact batches were reported as lost");
      return done;
    });
  }

  Status open() {
    RecoveryReport report;
    auto opened = open_rocksdb_shard({.directory = directory_ + "/data",
                                      .generation_bytes = kGenerationBytes,
                                      .min_free_bytes = 1'000'000},
                                     nullptr, &report);
    ANDYX_TRY(opened);
    expect(report.data_loss.empty() || damaged_, "the start reported a loss: " + report.data_loss);
    expect(report.ends_proved || ends_.empty(), "the start doubted the ends of the logs");
    set_phase("run");
    shard_ = std::move(*opened);
    return {};
  }

  void stop() {
    set_phase("stop");
    shard_.reset();
    set_phase("start");
  }

  void kill() {
    directory_ = continue_in_copy(directory_);
    shard_.reset();
    set_phase("recover");
  }

  // Hits one of the places of a batch, which can be a sorted copy, its source, or the only one.
  void damage_one_byte() {
    if (!ends_.contains(kLastKeptLog)) return;
    const Unwatched unwatched;
    const Offset offset = random_() % ends_.at(kLastKeptLog);
    const std::string text = payload_at(kLastKeptLog, offset, 0);
    std::vector<std::string> paths = files_in(directory_, ".log");
    std::ranges::shuffle(paths, random_);
    for (const std::string& path : paths) {
      const std::size_t at = read_file(path).find(text);
      if (at == std::string::npos) continue;
      flip_bit(path, at + (random_() % text.size()), random_() % 8);
      damaged_ = offset;
      return;
    }
  }

  // Supplies that batch as another replica would, if it is lost. Nothing else may be.
  Status repair_damage() {
    const auto read = shard_->read(kLastKeptLog, *damaged_, 1);
    if (!read && read.error().code != ErrorCode::kCorrupt) ANDYX_TRY(read);
    if (!read) {
      ANDYX_TRY(shard_->restore(
          kLastKeptLog, {make_batch(kLastKeptLog, *damaged_, {.payload_bytes = kSmallBytes})}));
    }
    damaged_.reset();
    return {};
  }

  Status check_serving() const {
    const ShardStatus status = shard_->status();
    return status.error == ErrorCode::kOk ? Status() : fail(status.error, status.state);
  }

  Status await_status(const std::string& what,
                      const std::function<bool(const ShardStatus&)>& is_over) const {
    await(what, [&] { return !check_serving() || is_over(shard_->status()); });
    return check_serving();
  }

  Status commit(WriteGroup group) const {
    const ErrorCode code = storage::test::write(*shard_, std::move(group));
    return code == ErrorCode::kOk ? Status() : fail(code, shard_->status().state);
  }

  static std::size_t payload_bytes(LogId log) {
    return log == kLargeLog ? kGenerationBytes : kSmallBytes;
  }

  Offset stored_end(LogId log) const {
    return shard_->log_state(log).value_or(LogState{}).end_offset;
  }

  // A group commit that has failed may be stored, so this continues at the shard's own end.
  Status append_to(LogId first, LogId last, Offset end) {
    expect(stored_end(first) >= ends_[first], "acknowledged batches are missing");
    for (Offset base = stored_end(first); base < end; ++base) {
      WriteGroup group;
      for (LogId log = first; log <= last; ++log)
        group.appends.push_back(
            {log, make_batch(log, base, {.payload_bytes = payload_bytes(log)})});
      ANDYX_TRY(commit(std::move(group)));
      ends_[first] = base + 1;
    }
    for (LogId log = first; log <= last; ++log) ends_[log] = end;
    return {};
  }

  Status await_sorting() const {
    ANDYX_TRY(await_status("sorting", [](const ShardStatus& status) {
      return (status.generation > 2 && status.unsorted_generations == 0) ||
             status.sorting.stall != SortStall::kNone;
    }));
    expect(has_fault_begun() || shard_->status().sorted_bytes > 0, "the scenario sorts nothing");
    return {};
  }

  Status index_keys() const {
    const auto head = shard_->write_key_index(kIndexedLog, new_index(7));
    ANDYX_TRY(head);
    ANDYX_TRY(shard_->write_key_index(kIndexedLog, more_keys(*head, 0, 8)));
    return {};
  }

  Status compact() const {
    const BatchShape merged{.count = 4, .payload_bytes = kSmallBytes};
    return shard_->replace({kCompactedLog, {make_batch(kCompactedLog, 0, merged)}}, false);
  }

  Status truncate() {
    ends_[kTruncatedLog] = kTruncatedAt;
    ANDYX_TRY(shard_->truncate(kTruncatedLog, kTruncatedAt));
    return {};
  }

  Status delete_most_logs() {
    for (LogId log = kLastKeptLog + 1; log <= kLastSmallLog; ++log)
      ANDYX_TRY(shard_->advance_start(log, stored_end(log)));
    ANDYX_TRY(shard_->drop_log(kLargeLog));
    ends_.erase(ends_.upper_bound(kLastKeptLog), ends_.end());
    return commit({.puts = {{.key = "deleted", .value = "yes"}}});  // This syncs the deletions.
  }

  bool is_stored(LogId log, Offset offset) const {
    const Unwatched unwatched;
    const std::string text = payload_at(log, offset, 0);
    return std::ranges::any_of(files_in(directory_), [&](const std::string& path) {
      return (path.ends_with(".log") || path.contains("/cut/")) && read_file(path).contains(text);
    });
  }

  Status await_reclaiming() const {
    return await_status("freeing space",
                        [&](const ShardStatus&) { return !is_stored(kLargeLog, 0); });
  }

  Status erase() const {
    const std::uint64_t pass = shard_->start_erasure();
    ANDYX_TRY(await_status(
        "erasure", [&](const ShardStatus& status) { return status.erasure.ended_passes >= pass; }));
    if (const std::string error = shard_->status().erasure.error; !error.empty())
      return fail(ErrorCode::kIo, error);
    expect(!is_stored(kLastSmallLog, 0) && !is_stored(kLastSmallLog, 8) &&
               !is_stored(kTruncatedLog, kTruncatedAt),
           "erasure succeeded, but a file still has deleted batches");
    return {};
  }

  Status verify() const {
    for (const auto& [log, end] : ends_) {
      const auto read = read_all(*shard_, log, 0, payload_bytes(log));
      expect(read || read.error().code != ErrorCode::kInternal, "a read returned wrong bytes");
      ANDYX_TRY(read);
      expect(*read == end, "log " + std::to_string(log) + " ends at " + std::to_string(*read));
    }
    // A key index may be missing or behind, because it is built again, but it must not be wrong.
    const auto found = shard_->read_key_index(kIndexedLog, latest_of(3));
    ANDYX_TRY(found);
    expect(found->head.indexed_offset == 0 ? has_fault_begun() : found->rows.at(0).offset == 3,
           "the key index is wrong");
    return {};
  }

  std::string directory_;
  std::mt19937_64 random_;
  int steps_until_kill_;
  std::optional<Offset> damaged_;  // of kLastKeptLog, until it is repaired
  std::map<LogId, Offset> ends_;   // as acknowledged
  std::unique_ptr<StorageShard> shard_;
};

TEST_CASE("a shard loses nothing, and frees and erases everything, if a file operation fails") {
  sweep_file_faults([](const std::string& directory,
                       std::uint64_t seed) { ShardScenario(directory, seed).run(); },
                    150);
}

}  // namespace
}  // namespace andyx::test::sweep::shard_test
