// The in-memory twin of the RocksDB shard: the same contract on a deque for each log. For tests,
// above all under TSan (Debian's RocksDB is not instrumented). Its writer thread is real, so that
// answers come from another thread as they do in the server. One mutex guards everything but the
// observers' calls.
#include <algorithm>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <unordered_set>

#include "protocol/base/limits.h"
#include "protocol/batch/batch_reader.h"
#include "storage/lost_stretches.h"
#include "storage/queued_group.h"
#include "storage/storage_shard.h"

namespace andyx::storage {
namespace {

struct StoredBatch {
  AppendInfo info;
  SharedBytes bytes;
};

struct MemoryLog {
  LogState state;
  Offset submitted_end = 0;
  std::deque<StoredBatch> batches;

  std::deque<StoredBatch>::const_iterator find(Offset offset) const {
    return std::ranges::lower_bound(batches, offset, {},
                                    [](const StoredBatch& b) { return b.info.last(); });
  }
};

std::unexpected<Error> out_of_range(LogId log, const LogState& state, Offset from) {
  return fail(ErrorCode::kOffsetOutOfRange,
              "log " + std::to_string(log) + " holds offsets " +
                  std::to_string(state.start_offset) + " to " + std::to_string(state.end_offset) +
                  ", but the request is for offset " + std::to_string(from));
}

class MemoryShard final : public StorageShard {
 public:
  explicit MemoryShard(const ShardOptions& options)
      : queue_limit_(options.queue_bytes != 0 ? options.queue_bytes : limits::kStorageQueueBytes),
        fsync_(options.fsync),
        writer_([this] { run(); }) {}

  ~MemoryShard() override { (void)close(); }

  Status submit(WriteGroup group, WriteObserver& observer) override;
  Result<std::vector<SharedBytes>> read(LogId log, Offset from, std::size_t max_bytes) override;
  Result<Offset> find_time(LogId log, TimeUs time_us) override;
  Result<std::vector<TimedStretch>> producer_times(LogId log, Offset from, Offset to) override;
  Result<Sized> find_size(LogId log, std::uint64_t max_bytes) override;
  Result<std::uint64_t> bytes_from(LogId log, Offset from) override;
  Result<std::uint64_t> bytes_below(LogId log, Offset to) override;
  std::vector<LostStretch> lost() const override;
  Status restore(LogId log, std::vector<SharedBytes> batches) override;
  Status replace(Replacement replacement, const std::atomic<bool>& cancelled) override;
  std::optional<LogState> log_state(LogId log) const override;
  std::vector<LogId> logs() const override;
  Status advance_start(LogId log, Offset new_start) override;
  Status drop_log(LogId log) override;
  Result<CutTail> truncate(LogId log, Offset from) override;
  Status reset_log(LogId log, Offset start, std::vector<StatePut> puts) override;
  Result<std::optional<std::string>> get(Table table, std::string_view key) const override;
  Status scan(Table table, std::string_view prefix,
              const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    return scan_from(table, prefix, prefix, visit);
  }
  Status scan_from(
      Table table, std::string_view prefix, std::string_view first,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override;
  ShardStatus status() const override;
  Status close() override;

 private:
  using StateMap = std::map<std::string, std::string, std::less<>>;

  void run();
  void apply(QueuedGroup& queued);  // with mutex_ held
  void apply_puts(std::vector<StatePut>& puts);
  // The end as far as submitted; a new log starts where its first batch does.
  Status check_contiguous(const QueuedGroup& queued);
  const MemoryLog* find_log(LogId log) const;
  void note_damage(LogId id, const MemoryLog& log, std::deque<StoredBatch>::const_iterator batch);

  const std::size_t queue_limit_;
  const bool fsync_;
  mutable std::mutex mutex_;
  std::mutex close_mutex_;
  std::condition_variable wake_;
  std::vector<QueuedGroup> queue_;
  std::size_t queued_bytes_ = 0;
  mutable std::uint64_t reads_ = 0;
  bool closing_ = false;
  std::unordered_map<LogId, MemoryLog> logs_;  // includes logs whose first append is still queued
  std::unordered_set<LogId> dropped_;
  LostStretches lost_;  // batches whose bytes were changed behind the shard's back
  StateMap tables_[2];
  std::uint64_t rounds_ = 0;
  std::uint64_t written_bytes_ = 0;
  std::thread writer_;  // last: starts when all else is there
};

Status MemoryShard::check_contiguous(const QueuedGroup& queued) {
  std::unordered_map<LogId, Offset> ends;
  for (std::size_t i = 0; i < queued.infos.size(); ++i) {
    const LogId log = queued.group.appends[i].log;
    const AppendInfo& info = queued.infos[i];
    if (dropped_.contains(log)) {
      return fail(ErrorCode::kBadArgument, "log " + std::to_string(log) + " was dropped");
    }
    if (!ends.contains(log)) {
      const auto known = logs_.find(log);
      ends[log] = known == logs_.end() ? info.base : known->second.submitted_end;
    }
    if (ends[log] != info.base) {
      return fail(ErrorCode::kBadArgument,
                  "log " + std::to_string(log) + " ends at offset " + std::to_string(ends[log]) +
                      ", but the batch starts at " + std::to_string(info.base));
    }
    ends[log] = info.end;
  }
  for (std::size_t i = 0; i < queued.infos.size(); ++i) {
    const LogId log = queued.group.appends[i].log;
    auto [it, created] = logs_.try_emplace(log);
    if (created) it->second.state.start_offset = it->second.state.end_offset = queued.infos[i].base;
    it->second.submitted_end = ends[log];
  }
  return {};
}

Status MemoryShard::submit(WriteGroup group, WriteObserver& observer) {
  auto queued = inspect_group(std::move(group), observer);
  if (!queued) return std::unexpected(queued.error());
  const std::lock_guard lock(mutex_);
  if (closing_) return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
  if (queued_bytes_ != 0 && queued_bytes_ + queued->charged_bytes > queue_limit_) {
    return fail(ErrorCode::kOverloaded,
                "the storage write queue is full (" + std::to_string(queued_bytes_) + " bytes)");
  }
  if (Status contiguous = check_contiguous(*queued); !contiguous) return contiguous;
  queued_bytes_ += queued->charged_bytes;
  queue_.push_back(std::move(*queued));
  if (queue_.size() == 1) wake_.notify_one();
  return {};
}

void MemoryShard::run() {
  std::vector<QueuedGroup> round;
  ResultsByObserver results;
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return closing_ || !queue_.empty(); });
    if (queue_.empty()) return;
    round.swap(queue_);
    queued_bytes_ = 0;
    for (QueuedGroup& queued : round) {
      apply(queued);
      results.add(queued.observer, {.token = queued.group.token});
    }
    ++rounds_;
    round.clear();
    lock.unlock();
    results.publish();
    lock.lock();
  }
}

void MemoryShard::apply(QueuedGroup& queued) {
  for (std::size_t i = 0; i < queued.infos.size(); ++i) {
    const AppendInfo& info = queued.infos[i];
    const auto found = logs_.find(queued.group.appends[i].log);
    if (found == logs_.end()) continue;  // dropped while it was queued
    MemoryLog& log = found->second;
    log.batches.push_back({info, std::move(queued.group.appends[i].batch)});
    log.state.end_offset = info.end;
    log.state.last_epoch = info.epoch;
    log.state.last_append_time_us = info.append_time_us;
    log.state.bytes += info.size_bytes;
    written_bytes_ += info.size_bytes;
  }
  apply_puts(queued.group.puts);
}

void MemoryShard::apply_puts(std::vector<StatePut>& puts) {
  for (StatePut& put : puts) {
    StateMap& table = tables_[static_cast<std::size_t>(put.table)];
    if (put.value) {
      table.insert_or_assign(std::move(put.key), std::move(*put.value));
    } else {
      table.erase(put.key);
    }
  }
}

const MemoryLog* MemoryShard::find_log(LogId log) const {
  const auto found = logs_.find(log);
  return found == logs_.end() ? nullptr : &found->second;
}

Result<std::vector<SharedBytes>> MemoryShard::read(LogId log, Offset from, std::size_t max_bytes) {
  const std::lock_guard lock(mutex_);
  ++reads_;
  const MemoryLog* found = find_log(log);
  const LogState state = found != nullptr ? found->state : LogState{};
  if (from < state.start_offset || from > state.end_offset) {
    return out_of_range(log, state, from);
  }
  std::vector<SharedBytes> out;
  if (found == nullptr) return out;
  std::size_t bytes = 0;
  for (auto it = found->find(from); it != found->batches.end(); ++it) {
    if (!out.empty() && bytes + it->bytes.size() > max_bytes) break;
    note_damage(log, *found, it);
    if (const auto stretch = lost_.holding(log, std::max(from, it->info.base))) {
      if (out.empty()) return lost_error(*stretch, from);
      break;
    }
    bytes += it->bytes.size();
    out.push_back(it->bytes);
  }
  return out;
}

void MemoryShard::note_damage(LogId id, const MemoryLog& log,
                              std::deque<StoredBatch>::const_iterator batch) {
  const auto header = batch::read_header(batch->bytes.span());
  if (header && batch::verify_checksum(batch->bytes.span(), *header)) return;
  const AppendInfo& before = batch == log.batches.begin() ? batch->info : std::prev(batch)->info;
  lost_.add({.log = id,
             .from = batch->info.base,
             .to = batch->info.end,
             .epoch = before.epoch,
             .append_time_us = before.append_time_us});
}

std::vector<LostStretch> MemoryShard::lost() const {
  const std::lock_guard lock(mutex_);
  return lost_.all();
}

Status MemoryShard::restore(LogId log, std::vector<SharedBytes> batches) {
  auto infos = inspect_restored(batches);
  if (!infos) return std::unexpected(infos.error());
  const Offset from = infos->front().base, to = infos->back().end;
  const std::lock_guard lock(mutex_);
  const auto stretch = lost_.holding(log, from);
  if (!stretch || stretch->to < to) return not_lost(log, from, to);
  std::deque<StoredBatch>& stored = logs_.at(log).batches;
  const auto first = std::ranges::lower_bound(stored, from, {},
                                              [](const StoredBatch& b) { return b.info.last(); });
  auto last = first;
  while (last != stored.end() && last->info.base < to) ++last;
  if (first->info.base != from || std::prev(last)->info.end != to) return not_lost(log, from, to);
  auto at = stored.erase(first, last);
  for (std::size_t i = 0; i < batches.size(); ++i) {
    at = std::next(stored.insert(at, {(*infos)[i], std::move(batches[i])}));
  }
  lost_.remove(log, from, to);
  return {};
}

Status MemoryShard::replace(Replacement replacement, const std::atomic<bool>& cancelled) {
  const auto infos = inspect_restored(replacement.batches);
  if (!infos) return std::unexpected(infos.error());
  const LogId id = replacement.log;
  const Offset from = infos->front().base, to = infos->back().end;
  const std::lock_guard lock(mutex_);
  if (cancelled) return replacement_cancelled(id);
  const auto found = logs_.find(id);
  if (found == logs_.end() || found->second.batches.empty())
    return not_replaceable(ErrorCode::kOffsetOutOfRange, id, from, to);
  MemoryLog& log = found->second;
  if (infos->front().end <= log.state.start_offset || from < log.batches.front().info.base ||
      to > log.state.end_offset)
    return not_replaceable(ErrorCode::kOffsetOutOfRange, id, from, to);
  if (const auto lost = lost_.next(id, from); lost && lost->from < to)
    return lost_error(*lost, std::max(from, lost->from));
  const auto first = log.find(from), last = log.find(to - 1);
  if (first->info.base != from || last->info.end != to)
    return not_replaceable(ErrorCode::kBadArgument, id, from, to);
  for (auto old = first; old <= last; ++old) log.state.bytes -= old->info.size_bytes;
  auto at = log.batches.erase(first, std::next(last));
  for (std::size_t i = 0; i < infos->size(); ++i) {
    at = std::next(log.batches.insert(at, {(*infos)[i], std::move(replacement.batches[i])}));
    log.state.bytes += (*infos)[i].size_bytes;
  }
  apply_puts(replacement.puts);
  return {};
}

Result<std::uint64_t> MemoryShard::bytes_below(LogId log, Offset to) {
  const std::lock_guard lock(mutex_);
  ++reads_;
  std::uint64_t bytes = 0;
  const MemoryLog* found = find_log(log);
  if (found == nullptr) return bytes;
  for (const StoredBatch& batch : found->batches) {
    if (batch.info.end <= to) bytes += batch.info.size_bytes;
  }
  return bytes;
}

Result<Offset> MemoryShard::find_time(LogId log, TimeUs time_us) {
  const std::lock_guard lock(mutex_);
  ++reads_;
  const MemoryLog* found = find_log(log);
  if (found == nullptr) return Offset{0};
  for (auto it = found->find(found->state.start_offset); it != found->batches.end(); ++it) {
    if (it->info.append_time_us >= time_us)
      return std::max(it->info.base, found->state.start_offset);
  }
  return found->state.end_offset;
}

Result<std::vector<TimedStretch>> MemoryShard::producer_times(LogId log, Offset from, Offset to) {
  const std::lock_guard lock(mutex_);
  ++reads_;
  std::vector<TimedStretch> stretches;
  const MemoryLog* found = find_log(log);
  if (found == nullptr) return stretches;
  for (auto it = found->find(std::max(from, found->state.start_offset));
       it != found->batches.end() && it->info.base < to; ++it)
    stretches.push_back({it->info.base, it->info.end, it->info.max_time_us, it->info.size_bytes});
  return stretches;
}

Result<StorageShard::Sized> MemoryShard::find_size(LogId log, std::uint64_t max_bytes) {
  const std::lock_guard lock(mutex_);
  ++reads_;
  const MemoryLog* found = find_log(log);
  if (found == nullptr || found->batches.empty()) {
    return Sized{.from = found == nullptr ? 0 : found->state.start_offset};
  }
  Sized sized;
  for (auto it = found->batches.rbegin(); it != found->batches.rend(); ++it) {
    if (sized.bytes != 0 && sized.bytes + it->info.size_bytes > max_bytes) break;
    sized = {.from = std::max(it->info.base, found->state.start_offset),
             .bytes = sized.bytes + it->info.size_bytes};
  }
  return sized;
}

Result<std::uint64_t> MemoryShard::bytes_from(LogId log, Offset from) {
  const std::lock_guard lock(mutex_);
  ++reads_;
  const MemoryLog* found = find_log(log);
  const LogState state = found != nullptr ? found->state : LogState{};
  if (from < state.start_offset || from > state.end_offset) return out_of_range(log, state, from);
  std::uint64_t bytes = 0;
  if (found == nullptr) return bytes;
  for (auto it = found->find(from); it != found->batches.end(); ++it) bytes += it->info.size_bytes;
  return bytes;
}

std::optional<LogState> MemoryShard::log_state(LogId log) const {
  const std::lock_guard lock(mutex_);
  const MemoryLog* found = find_log(log);
  if (found == nullptr ||
      (found->batches.empty() && found->submitted_end != found->state.end_offset))
    return {};
  return found->state;
}

std::vector<LogId> MemoryShard::logs() const {
  const std::lock_guard lock(mutex_);
  std::vector<LogId> ids;
  for (const auto& [id, log] : logs_) {
    if (!log.batches.empty() || log.submitted_end == log.state.end_offset) ids.push_back(id);
  }
  std::ranges::sort(ids);
  return ids;
}

Status MemoryShard::advance_start(LogId log, Offset new_start) {
  const std::lock_guard lock(mutex_);
  const auto found = logs_.find(log);
  const Offset end = found == logs_.end() ? 0 : found->second.state.end_offset;
  if (new_start > end) {
    return fail(ErrorCode::kOffsetOutOfRange, "log " + std::to_string(log) + " ends at offset " +
                                                  std::to_string(end) + ", so it cannot start at " +
                                                  std::to_string(new_start));
  }
  if (found == logs_.end()) return {};
  MemoryLog& memory = found->second;
  memory.state.start_offset = std::max(memory.state.start_offset, new_start);
  lost_.remove(log, 0, memory.state.start_offset);
  while (!memory.batches.empty() && memory.batches.front().info.end <= memory.state.start_offset) {
    memory.state.bytes -= memory.batches.front().info.size_bytes;
    memory.batches.pop_front();
  }
  return {};
}

Status MemoryShard::drop_log(LogId log) {
  const std::lock_guard lock(mutex_);
  logs_.erase(log);
  lost_.remove(log, 0, kNoOffset);
  dropped_.insert(log);
  return {};
}

Result<CutTail> MemoryShard::truncate(LogId log, Offset from) {
  const std::lock_guard lock(mutex_);
  const auto found = logs_.find(log);
  const LogState state = found == logs_.end() ? LogState{} : found->second.state;
  if (from < state.start_offset || from > state.end_offset) {
    return fail(
        ErrorCode::kOffsetOutOfRange,
        "log " + std::to_string(log) + " cannot be truncated at offset " + std::to_string(from));
  }
  CutTail cut{.log = log, .from = from, .to = state.end_offset};
  if (found == logs_.end()) return cut;
  MemoryLog& memory = found->second;
  if (memory.submitted_end != state.end_offset) {
    return fail(ErrorCode::kBadArgument, "log " + std::to_string(log) + " has appends in flight");
  }
  const auto first = memory.find(from);
  const bool inside = first != memory.batches.end() && first->info.base != from;
  if (inside && from != state.end_offset && from != state.start_offset) {
    return fail(ErrorCode::kBadArgument,
                "offset " + std::to_string(from) + " is in the middle of a batch");
  }
  for (auto it = first; it != memory.batches.end(); ++it) cut.bytes += it->info.size_bytes;
  memory.batches.erase(first, memory.batches.end());
  lost_.remove(log, from, kNoOffset);
  const AppendInfo last = memory.batches.empty() ? AppendInfo{} : memory.batches.back().info;
  memory.state.end_offset = memory.submitted_end = from;
  memory.state.last_epoch = last.epoch;
  memory.state.last_append_time_us = last.append_time_us;
  memory.state.bytes -= cut.bytes;
  return cut;
}

Status MemoryShard::reset_log(LogId log, Offset start, std::vector<StatePut> puts) {
  const std::lock_guard lock(mutex_);
  const auto found = logs_.find(log);
  if (found != logs_.end()) {
    MemoryLog& memory = found->second;
    if (memory.submitted_end != memory.state.end_offset) {
      return fail(ErrorCode::kBadArgument, "log " + std::to_string(log) + " has appends in flight");
    }
    memory.batches.clear();
    lost_.remove(log, 0, kNoOffset);
    memory.state = {.start_offset = start, .end_offset = start};
    memory.submitted_end = start;
  }
  apply_puts(puts);
  return {};
}

Result<std::optional<std::string>> MemoryShard::get(Table table, std::string_view key) const {
  const std::lock_guard lock(mutex_);
  ++reads_;
  const StateMap& map = tables_[static_cast<std::size_t>(table)];
  const auto found = map.find(key);
  if (found == map.end()) return std::nullopt;
  return found->second;
}

Status MemoryShard::scan_from(
    Table table, std::string_view prefix, std::string_view first,
    const std::function<bool(std::string_view, std::string_view)>& visit) const {
  StateMap copy;  // so that `visit` may call the shard
  {
    const std::lock_guard lock(mutex_);
    ++reads_;
    const StateMap& map = tables_[static_cast<std::size_t>(table)];
    for (auto it = map.lower_bound(std::max(prefix, first));
         it != map.end() && it->first.starts_with(prefix); ++it) {
      copy.insert(copy.end(), *it);
    }
  }
  for (const auto& [key, value] : copy) {
    if (!visit(key, value)) break;
  }
  return {};
}

ShardStatus MemoryShard::status() const {
  const std::lock_guard lock(mutex_);
  return {.state = "serving",
          .fsync = fsync_,
          .written_bytes = written_bytes_,
          .reads = reads_,
          .syncs = rounds_,
          .queued_bytes = queued_bytes_,
          .lost_stretches = static_cast<std::uint32_t>(lost_.size()),
          .lost_changes = lost_.changes()};
}

Status MemoryShard::close() {
  const std::lock_guard only_once(close_mutex_);
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_one();
  if (writer_.joinable()) writer_.join();
  return {};
}

}  // namespace

std::unique_ptr<StorageShard> open_memory_shard(const ShardOptions& options) {
  return std::make_unique<MemoryShard>(options);
}

}  // namespace andyx::storage
