#include "server/broker/disks/routing_shard.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

class RoutingShard final : public storage::StorageShard {
  using Intent = DiskSet::Intent;
  using LogId = storage::LogId;
  using Visit = std::function<bool(std::string_view key, std::string_view value)>;

 public:
  explicit RoutingShard(std::unique_ptr<DiskSet> disks)
      : set_(std::move(disks)), first_(*set_->disks().front().shard) {}

  Status submit(storage::WriteGroup group, storage::WriteObserver& observer) override {
    if (group.appends.empty() &&
        std::ranges::count(group.puts, storage::Table::kCursor, &storage::StatePut::table) == 0)
      return first_.submit(std::move(group), observer);
    // Rows and restored batches come from write_durably(), whose callers wait anyway.
    std::map<PartitionId, std::shared_ptr<StorageShard>> held;
    std::map<DiskIndex, storage::WriteGroup> parts;
    const auto hold = [&](PartitionId id, Intent intent) -> Status {
      if (held.contains(id)) return {};
      auto shard = set_->access(id, intent);
      ANDYX_TRY(shard);
      held.emplace(id, std::move(*shard));
      return {};
    };
    for (storage::LogAppend& append : group.appends) {
      const PartitionId id = append.log / 2;
      ANDYX_TRY(hold(id, Intent::kRewriteLog));
      parts[set_->disk_of(id)].appends.push_back(std::move(append));
    }
    for (storage::StatePut& put : group.puts) {
      const PartitionId id =
          put.table == storage::Table::kMeta ? 0 : partition_of_state_key(put.key);
      ANDYX_TRY(hold(id, Intent::kWriteRows));
      parts[set_->disk_of(id)].puts.push_back(std::move(put));
    }
    for (auto& [disk, part] : parts) {
      part.may_use_reserve = group.may_use_reserve;
      ANDYX_TRY(write_durably(*set_->disks()[disk].shard, std::move(part)));
    }
    observer.on_written({{.token = group.token}});
    return {};
  }

  Result<batch::Runs> read(LogId log, Offset from, std::size_t max_bytes) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::read, log, from, max_bytes);
  }
  Result<batch::Runs> read_for_consumer(LogId log, Offset from, std::size_t max_bytes,
                                        batch::Form form) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::read_for_consumer, log, from, max_bytes,
                      form);
  }
  Result<batch::Runs> read_in_background(LogId log, Offset from, std::size_t max_bytes) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::read_in_background, log, from, max_bytes);
  }
  Result<std::vector<SharedBytes>> read_lost(LogId log, Offset from,
                                             std::size_t max_bytes) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::read_lost, log, from, max_bytes);
  }
  Result<Offset> find_time(LogId log, TimeUs time_us, TimeUs future_us) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::find_time, log, time_us, future_us);
  }
  Result<std::vector<storage::TimedStretch>> producer_times(LogId log, Offset from,
                                                            Offset to) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::producer_times, log, from, to);
  }
  Result<Sized> find_size(LogId log, std::uint64_t max_bytes) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::find_size, log, max_bytes);
  }
  Result<std::uint64_t> bytes_from(LogId log, Offset from) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::bytes_from, log, from);
  }
  Result<std::uint64_t> bytes_below(LogId log, Offset to) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::bytes_below, log, to);
  }
  Status restore(LogId log, std::vector<SharedBytes> batches) override {
    return on_disk_of(log, Intent::kRewriteLog, &StorageShard::restore, log, std::move(batches));
  }
  Result<storage::CutTail> truncate(LogId log, Offset from) override {
    return on_disk_of(log, Intent::kRewriteLog, &StorageShard::truncate, log, from);
  }
  Status reset_log(LogId log, Offset start, std::vector<storage::StatePut> puts) override {
    return on_disk_of(log, Intent::kRewriteLog, &StorageShard::reset_log, log, start,
                      std::move(puts));
  }
  Status replace(storage::Replacement replacement, const std::atomic<bool>& cancelled) override {
    const LogId log = replacement.log;
    return on_disk_of(log, Intent::kRewriteLog, &StorageShard::replace, std::move(replacement),
                      cancelled);
  }
  Status advance_start(LogId log, Offset start) override { return set_->advance_start(log, start); }

  // Other disks can have an empty log from an earlier move, or a part from the current one.
  Status drop_log(LogId log) override {
    Status outcome;
    for (const auto& [disk, shard] : online()) {
      if (disk != set_->disk_of(log / 2) &&
          (!shard->log_state(log) || set_->has_copy({log / 2, disk})))
        continue;
      if (Status dropped = shard->drop_log(log); !dropped) outcome = dropped;
    }
    return outcome;
  }

  // A shard still knows this after it has failed, and an open replica must not appear empty.
  std::optional<storage::LogState> log_state(LogId log) const override {
    if (set_->is_single()) return first_.log_state(log);
    const auto held = set_->access(log / 2, Intent::kRead);
    const StorageShard* const shard =
        held ? held->get() : set_->disks()[set_->disk_of(log / 2)].shard.get();
    return shard == nullptr ? std::nullopt : shard->log_state(log);
  }

  std::vector<LogId> logs() const override {
    std::vector<LogId> all;
    for (const auto& [disk, shard] : online()) {
      for (const LogId log : shard->logs()) {
        if (set_->disk_of(log / 2) == disk) all.push_back(log);
      }
    }
    std::ranges::sort(all);
    return all;
  }

  std::vector<storage::LostStretch> lost() const override {
    std::vector<storage::LostStretch> all;
    for (const auto& [disk, shard] : online()) {
      for (const storage::LostStretch& stretch : shard->lost()) {
        if (set_->disk_of(stretch.log / 2) == disk) all.push_back(stretch);
      }
    }
    std::ranges::stable_sort(
        all, {}, [](const auto& stretch) { return std::pair(stretch.log, stretch.from); });
    return all;
  }

  Result<std::optional<std::string>> get(storage::Table table,
                                         std::string_view key) const override {
    if (table == storage::Table::kMeta) return first_.get(table, key);
    return on_disk_of(2 * partition_of_state_key(key), Intent::kRead, &StorageShard::get, table,
                      key);
  }

  Status scan(storage::Table table, std::string_view prefix, const Visit& visit) const override {
    return scan_from(table, prefix, prefix, visit);
  }

  Status scan_from(storage::Table table, std::string_view prefix, std::string_view first,
                   const Visit& visit) const override {
    if (table == storage::Table::kMeta || set_->is_single())
      return first_.scan_from(table, prefix, first, visit);
    if (prefix.size() == 1) return scan_partitions(prefix, std::string(first), visit);
    return on_disk_of(2 * partition_of_state_key(prefix), Intent::kRead, &StorageShard::scan_from,
                      table, prefix, first, visit);
  }

  // A local move leaves the index behind, and the replica builds it again.
  Result<storage::KeyIndexHead> write_key_index(LogId log, storage::KeyIndexWrite write) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::write_key_index, log, std::move(write));
  }
  Result<storage::KeyIndexRows> read_key_index(LogId log, storage::KeyIndexRead read) override {
    return on_disk_of(log, Intent::kRead, &StorageShard::read_key_index, log, std::move(read));
  }

  void upgrade_format(storage::Format format) override {
    for (const auto& [disk, shard] : online()) shard->upgrade_format(format);
  }

  // The number of a pass is the sum of the disks' numbers.
  std::uint64_t start_erasure() override {
    if (set_->is_single()) return first_.start_erasure();
    const std::lock_guard lock(erasure_mutex_);
    const bool was_idle = awaited_passes_.empty();
    std::uint64_t sum = 0;
    for (const auto& [disk, shard] : online())
      sum += awaited_passes_[disk] = shard->start_erasure();
    last_request_ = std::max(last_request_ + 1, sum);
    if (was_idle) first_open_request_ = last_request_;
    return last_request_;
  }

  storage::ShardStatus status() const override {
    using Sum = storage::ShardStatus;
    if (set_->is_single()) return first_.status();
    const std::vector<DiskState> states = set_->states();
    Sum sum = first_.status();
    sum.free_bytes = states[0].status.free_bytes;
    sum.lost_changes += set_->error_changes();
    for (DiskIndex disk = 1; disk < states.size(); ++disk) {
      const Sum& one = states[disk].status;
      for (const auto field :
           {&Sum::written_bytes, &Sum::reads, &Sum::read_throttle_us, &Sum::copied_bytes,
            &Sum::sorted_bytes, &Sum::sort_errors, &Sum::disk_bytes, &Sum::syncs, &Sum::paced_syncs,
            &Sum::queued_bytes, &Sum::lost_changes, &Sum::mended_files, &Sum::index_reads,
            &Sum::index_cache_bytes})
        sum.*field += one.*field;
      if (states[disk].is_offline()) continue;
      if (!set_->disks()[disk].is_draining && sum.error != ErrorCode::kDiskFull)
        sum.free_bytes += one.free_bytes;
      sum.lost_stretches += one.lost_stretches;
      sum.sealed_generations += one.sealed_generations;
      sum.unsorted_generations += one.unsorted_generations;
      sum.scrubbed_us = std::min(sum.scrubbed_us, one.scrubbed_us);
    }
    sum.erasure = erasure_of(states);
    return sum;
  }

  Status close() override {
    if (std::exchange(is_closed_, true)) return first_.close();
    const std::vector<DiskState> states = set_->states();
    std::vector<net::Thread> closing;  // several disks can hang
    for (DiskIndex disk = 1; disk < states.size(); ++disk) {
      const NodeDisk& one = set_->disks()[disk];
      if (!one.shard) continue;
      closing.emplace_back([&one, was_online = !states[disk].is_offline()] {
        if (const Status closed = one.shard->close(); !closed && was_online)
          log::warn("could not close a disk; the next start recovers it",
                    {{"directory", one.path}, {"error", closed.error().message}});
      });
    }
    closing.clear();
    return first_.close();
  }

 private:
  template <typename Method, typename... Arguments>
  std::invoke_result_t<Method, StorageShard&, Arguments...> on_disk_of(
      LogId log, Intent intent, Method method, Arguments&&... arguments) const {
    const auto shard = set_->access(log / 2, intent);
    ANDYX_TRY(shard);
    return std::invoke(method, **shard, std::forward<Arguments>(arguments)...);
  }

  std::vector<std::pair<DiskIndex, StorageShard*>> online() const {
    std::vector<std::pair<DiskIndex, StorageShard*>> shards;
    const std::vector<DiskState> states = set_->states();
    for (DiskIndex disk = 0; disk < states.size(); ++disk) {
      if (disk == 0 || !states[disk].is_offline())
        shards.emplace_back(disk, set_->disks()[disk].shard.get());
    }
    return shards;
  }

  // Visits one kind of row, partition by partition. Offline disks are left out.
  Status scan_partitions(std::string_view kind, std::string first, const Visit& visit) const {
    const auto shards = online();
    for (bool goes_on = true; goes_on;) {
      constexpr PartitionId kNone = std::numeric_limits<PartitionId>::max();
      PartitionId next = kNone;
      const auto take_first = [&](std::string_view key, std::string_view) {
        next = std::min(next, partition_of_state_key(key));
        return false;
      };
      for (const auto& [disk, shard] : shards)
        ANDYX_TRY(shard->scan_from(storage::Table::kCursor, kind, first, take_first));
      if (next == kNone) break;
      const std::string prefix = state_key(kind.front(), next);
      const auto pass_on = [&](std::string_view key, std::string_view value) {
        return goes_on = visit(key, value);
      };
      if (const auto shard = set_->access(next, Intent::kRead))
        ANDYX_TRY(
            (*shard)->scan_from(storage::Table::kCursor, prefix, std::max(first, prefix), pass_on));
      first = state_key(kind.front(), next + 1);
    }
    return {};
  }

  storage::ErasureStatus erasure_of(const std::vector<DiskState>& states) const {
    storage::ErasureStatus sum{.erased_until_us = std::numeric_limits<TimeUs>::max()};
    const std::lock_guard lock(erasure_mutex_);
    for (DiskIndex disk = 0; disk < states.size(); ++disk) {
      const storage::ErasureStatus& one = states[disk].status.erasure;
      if (states[disk].is_offline() || one.ended_passes >= awaited_passes_[disk])
        awaited_passes_.erase(disk);
      if (states[disk].is_retired) continue;
      sum.erased_until_us = std::min(sum.erased_until_us, one.erased_until_us);
      if (states[disk].is_offline()) {
        sum.error = "the disk " + set_->disks()[disk].path + " is offline";
        continue;
      }
      sum.started_passes += one.started_passes;
      sum.ended_passes += one.ended_passes;
      sum.done_generations += one.done_generations;
      sum.total_generations += one.total_generations;
      sum.freed_bytes += one.freed_bytes;
      sum.written_bytes += one.written_bytes;
      if (!one.error.empty()) sum.error = one.error;
    }
    sum.ended_passes = awaited_passes_.empty()
                           ? std::max(sum.ended_passes, last_request_)
                           : std::min(sum.ended_passes, first_open_request_ - 1);
    sum.started_passes = std::max(sum.started_passes, sum.ended_passes);
    return sum;
  }

  const std::unique_ptr<DiskSet> set_;
  StorageShard& first_;
  mutable std::mutex erasure_mutex_;
  mutable std::map<DiskIndex, std::uint64_t> awaited_passes_;
  std::uint64_t first_open_request_ = 0, last_request_ = 0;
  bool is_closed_ = false;
};

}  // namespace

std::unique_ptr<storage::StorageShard> make_routing_shard(std::unique_ptr<DiskSet> disks) {
  return std::make_unique<RoutingShard>(std::move(disks));
}

}  // namespace andyx::server
