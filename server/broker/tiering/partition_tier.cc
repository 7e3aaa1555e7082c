#include "server/broker/tiering/partition_tier.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include "protocol/base/try.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/log_ids.h"
#include "server/core/backup/object_encoding.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {

Result<RemoteRange> PartitionTier::recover(storage::StorageShard& shard, PartitionId id) {
  const auto stored = shard.get(storage::Table::kCursor, remote_range_key(id));
  ANDYX_TRY(stored);
  if (!*stored) return RemoteRange{};
  auto range = decode_object<RemoteRange>(as_byte_span(**stored));
  if (!range) return fail(ErrorCode::kCorrupt, "the location of the tiered messages is corrupt");
  const storage::LogState log = LogSource(shard, data_log(id)).state();
  if (range->end() < log.start_offset || range->end() > log.end_offset) {
    ANDYX_TRY(write_durably(shard, {row(id, {})}));
    return RemoteRange{};
  }
  ANDYX_TRY(shard.advance_start(data_log(id), range->end()));
  return range;
}

storage::StatePut PartitionTier::row(PartitionId id, const RemoteRange& range) {
  storage::StatePut put{storage::Table::kCursor, remote_range_key(id), std::nullopt};
  if (!range.empty()) put.value = as_text(encode_object(range).span());
  return put;
}

bool PartitionTier::is_uploaded() const {
  return partition_.topic().effective.backup || may_have_remote_messages(partition_.topic()) ||
         !remote_.empty();
}

std::uint64_t PartitionTier::pending_bytes() const {
  const Offset end = partition_.core().committed_offset();
  const Offset from = std::max(partition_.location().local_start(),
                               backed_up_ && backed_up_->has_messages ? backed_up_->end : 0);
  if (from >= end || !is_uploaded()) return 0;
  return static_cast<std::uint64_t>(static_cast<double>(partition_.stored_bytes()) *
                                    static_cast<double>(end - from) /
                                    static_cast<double>(end - partition_.location().local_start()));
}

// ---- Backups ----

std::shared_ptr<LogPin> PartitionTier::pin() {
  // An upload can hang forever on a network file system, and must not fill the disk.
  constexpr std::uint64_t kMaxPinMs = 900'000;
  auto created = std::make_shared<LogPin>();
  created->start = partition_.location().local_start();
  created->stable = partition_.core().stable_offset();
  pin_ = created;
  pinned_until_ms_ = partition_.loop().net_loop().now_ms() + kMaxPinMs;
  return created;
}

std::shared_ptr<LogPin> PartitionTier::current_pin() const {
  return partition_.loop().net_loop().now_ms() < pinned_until_ms_ ? pin_.lock() : nullptr;
}

Offset PartitionTier::compaction_limit() const {
  const auto pinned = current_pin();
  return pinned ? pinned->stable : kNoOffset;
}

void PartitionTier::adopt(const LogBackup& backup, const ChunkSpan& evicted) {
  assert(partition_.serving() && evicted.to <= partition_.core().stable_offset());
  backed_up_ = backup;
  if (!backup.has_messages || (remote_.empty() && evicted.empty())) return;
  // A failover can bring back expired messages, whose chunks are going to be deleted.
  partition_.advance_start(backup.start);
  const Offset start = partition_.core().start_offset();
  if (evicted.to <= partition_.location().local_start() || start < backup.start) return;
  set_remote({start, evicted});
  partition_.drop_cached_below(evicted.to);
  partition_.producer_snapshot().delete_below(evicted.to);
  partition_.messages().start_advanced(evicted.to);
}

// ---- The range and its row ----

void PartitionTier::follow(const RemoteRange& of_main) {
  // After a take-over, the main can have other chunks for the same offsets.
  const bool replaces = of_main.end() == remote_.end() && of_main.chunks != remote_.chunks;
  if (of_main.end() > partition_.location().local_start() || replaces)
    set_remote({std::max(of_main.start, partition_.core().start_offset()), of_main.chunks});
}

void PartitionTier::start_advanced(Offset start) {
  if (remote_.empty() || start <= remote_.start) return;
  set_remote({start, remote_.chunks});
}

void PartitionTier::set_remote(const RemoteRange& range) {
  remote_ = range.empty() ? RemoteRange{} : range;
  catch_up_later();
}

// The row must be durable before the batches go, or a restart would lose the way to them.
Offset PartitionTier::limit_deletion(Offset start) {
  Offset limit = remote_.empty() ? kNoOffset : std::max(stored_.end(), remote_.start);
  if (const auto pinned = current_pin()) limit = std::min(limit, pinned->start);
  if (start <= limit) return start;
  deferred_start_ = std::max(deferred_start_, start);
  catch_up_later();
  return limit;
}

void PartitionTier::truncating(Offset from) {
  if (const auto pinned = pin_.lock())
    pinned->truncated_at = std::min<Offset>(pinned->truncated_at, from);
  deferred_start_ = 0;
  backed_up_.reset();
}

void PartitionTier::close() {
  truncating(0);
  is_closed_ = true;
}

void PartitionTier::catch_up_later() {
  constexpr std::uint64_t kCatchUpMs = 200;
  if (timer_) return;
  timer_ = std::make_shared<bool>();
  CoreLoop& loop = partition_.loop();
  loop.deadlines().add(loop.net_loop().now_ms() + kCatchUpMs, timer_, [this] {
    timer_.reset();
    catch_up();
  });
}

void PartitionTier::catch_up() {
  if (is_closed_ || is_writing_ || partition_.core().failed()) return;
  if (deferred_start_ != 0 && !partition_.messages().cutting())
    partition_.shorten_log(std::exchange(deferred_start_, 0));
  if (stored_ == remote_) return;
  is_writing_ = true;
  partition_.write_begins();
  auto written = [this, keep = partition_.shared_from_this(), range = remote_](ErrorCode error) {
    is_writing_ = false;
    if (error == ErrorCode::kOk) stored_ = range;
    catch_up_later();
    keep->write_ended();
  };
  partition_.cursor_writes().add({}, {row(partition_.id(), remote_)}, std::move(written),
                                 Awaited::kNo);
}

}  // namespace andyx::server
