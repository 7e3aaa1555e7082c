#include "server/broker/log/producer_snapshot.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "protocol/base/try.h"
#include "server/broker/log/dedup_recover.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/log/snapshot_keys.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/log_source.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kProducerSnapshotRetryMs = 1'000;
// Retention must free space even if no snapshot can be written, for example while commits stall.
constexpr std::uint64_t kMaxWaitForSnapshotMs = 5'000;

// Applies a row if it continues the earlier ones and is valid for a log that ends at `end`.
// Returns whether the row may stay in storage. A row is ahead of the log after an unclean election
// or a loss of data, and a corrupt WAL record can leave a gap between rows.
Result<bool> load_producer_row(std::string_view row, bool is_full, Offset end,
                               ProducerSnapshot::Recovered& loaded, Offset& replay_from) {
  const ByteSpan bytes{reinterpret_cast<const std::uint8_t*>(row.data()), row.size()};
  if (const auto range = ProducerTable::delta_range(bytes)) {
    if (range->from != replay_from || range->changed_to > end) return false;
    ANDYX_TRY(loaded.table.apply_delta(bytes, end));
    replay_from = std::min(range->to, end);
    if (range->to > end) return false;
  } else {
    auto decoded = ProducerTable::decode(bytes);
    ANDYX_TRY(decoded);
    if (decoded->covered > end) return false;
    loaded.table = std::move(decoded->table);
    replay_from = decoded->covered;
  }
  loaded.stored.add(replay_from, is_full, row.size());
  return true;
}

// Returns the offset from which the log must be replayed.
Result<Offset> load_producer_rows(storage::StorageShard& shard, PartitionId id, Offset end,
                                  ProducerSnapshot::Recovered& loaded) {
  Offset replay_from = 0;
  Result<bool> matches = true;
  std::vector<storage::StatePut> deletions;
  const auto load = [&](std::string_view key, std::string_view row) {
    if (key >= snapshot_row_key(id, SnapshotRow::kCheckpoint)) return false;  // after the deltas
    const bool is_full = key == producer_snapshot_key(id);
    if (!is_full && key != producer_delta_key(id, loaded.stored.deltas)) matches = false;
    if (*matches) matches = load_producer_row(row, is_full, end, loaded, replay_from);
    if (matches && !*matches)
      deletions.push_back({storage::Table::kCursor, std::string(key), std::nullopt});
    return matches.has_value();
  };
  ANDYX_TRY(shard.scan(storage::Table::kCursor, producer_snapshot_key(id), load));
  ANDYX_TRY(matches);
  // Remove these rows, or they would appear valid again once the log has grown past them.
  if (!deletions.empty()) ANDYX_TRY(write_durably(shard, std::move(deletions)));
  return replay_from;
}

// Adds the batches below `covered` that have been repaired since a replay skipped them.
Status restore_skipped_ranges(storage::StorageShard& shard, PartitionId id, Offset covered,
                              ProducerSnapshot::Recovered& loaded) {
  const auto row = shard.get(storage::Table::kCursor, snapshot_row_key(id, SnapshotRow::kSkipped));
  ANDYX_TRY(row);
  if (!*row) return {};
  loaded.stored.has_skipped_row = true;
  const LogSource log(shard, data_log(id));
  const auto restore = [&](const SharedBytes& bytes, const batch::Header& header) {
    if (header.lost()) return true;
    loaded.table.restored(header);
    loaded.dedup.restored(message_ids(bytes.span(), header), header.base_offset,
                          header.append_time_us);
    return true;
  };
  for (SnapshotNumbers in = numbers_of_snapshot_row(**row); in.at != in.end;) {
    const ProducerSnapshot::Skipped range{.from = in.next(), .to = std::min(in.next(), covered)};
    if (!in.ok)
      return fail(ErrorCode::kCorrupt, "invalid producer snapshot: a skipped range is malformed");
    if (range.from >= range.to) continue;
    loaded.stored.skipped.push_back(range);
    loaded.table.transactions().skipped(range.from);
    // The ranges are short, and a larger read would mostly return what follows them.
    ANDYX_TRY(
        log.scan({.from = range.from, .to = range.to, .read_bytes = 16 * limits::kKiB}, restore));
  }
  return {};
}

storage::StatePut skipped_ranges_row(PartitionId id,
                                     const std::vector<ProducerSnapshot::Skipped>& ranges) {
  std::vector<std::uint8_t> bytes;
  for (const auto& range : ranges) {
    put_number(bytes, range.from);
    put_number(bytes, range.to);
  }
  storage::StatePut put{storage::Table::kCursor, snapshot_row_key(id, SnapshotRow::kSkipped),
                        std::nullopt};
  if (!bytes.empty()) put.value.emplace(bytes.begin(), bytes.end());
  return put;
}

Status replay_producers(const LogSource& log, Offset from, Offset end,
                        ProducerSnapshot::Recovered& loaded) {
  auto& skipped = loaded.stored.skipped;
  const auto skip = [&](Offset lost) {
    loaded.table.transactions().skipped(lost);
    if (skipped.empty() || skipped.back().to < lost) skipped.push_back({.from = lost});
    skipped.back().to = end;  // until the next intact batch
  };
  const auto replay = [&](const SharedBytes&, const batch::Header& header) {
    if (header.base_offset < from) return true;
    if (!skipped.empty()) skipped.back().to = std::min(skipped.back().to, header.base_offset);
    loaded.table.replay(header);
    return true;
  };
  return log.scan({.from = from, .to = end, .on_lost = skip}, replay);
}

void delete_producer_deltas(PartitionId id, std::uint32_t count,
                            std::vector<storage::StatePut>& puts) {
  for (std::uint32_t i = 0; i < count; ++i)
    puts.push_back({storage::Table::kCursor, producer_delta_key(id, i), std::nullopt});
}

}  // namespace

// ---- Stored rows ----

void ProducerSnapshot::Stored::add(Offset to, bool is_full, std::size_t bytes) {
  if (is_full) {
    deltas = 0;
    delta_bytes = 0;
    full_bytes = bytes;
  } else {
    ++deltas;
    delta_bytes += bytes;
  }
  covered = to;
}

Result<ProducerSnapshot::Recovered> ProducerSnapshot::recover(storage::StorageShard& shard,
                                                              PartitionId id,
                                                              const storage::LogState& log,
                                                              std::uint32_t dedup_window_ms) {
  Recovered recovered;
  ProducerTable& table = recovered.table;
  Stored& stored = recovered.stored;
  auto from = load_producer_rows(shard, id, log.end_offset, recovered);
  ANDYX_TRY(from);
  auto checkpoint = stored.checkpoints.recover(shard, id, *from, log.end_offset);
  ANDYX_TRY(checkpoint);
  if (*checkpoint) {
    table = std::move((*checkpoint)->table);
    *from = (*checkpoint)->covered;
  }
  auto dedup = stored.ids.recover(shard, id, log.end_offset, dedup_window_ms, net::wall_time_us());
  ANDYX_TRY(dedup);
  recovered.dedup = std::move(*dedup);
  // A delta can follow only if the table equals the rows.
  if (*from < log.start_offset && table.transactions().open_count() > 0)
    table.transactions().forget_open();
  else if (*from > 0 && *from == stored.covered)
    table.track_changes(*from);
  const LogSource source(shard, data_log(id));
  ANDYX_TRY(restore_skipped_ranges(shard, id, *from, recovered));
  ANDYX_TRY(replay_producers(source, std::max(*from, log.start_offset), log.end_offset, recovered));
  const Offset newest = stored.checkpoints.newest();
  stored.bytes_since_checkpoint =
      newest > log.start_offset ? source.bytes_from(newest).value_or(log.bytes) : log.bytes;
  table.durable(log.end_offset);
  return recovered;
}

Result<std::vector<storage::StatePut>> ProducerSnapshot::delta_deletions(
    const storage::StorageShard& shard, PartitionId id) {
  std::vector<storage::StatePut> deletions;
  const auto add = [&](std::string_view key, std::string_view) {
    deletions.push_back({storage::Table::kCursor, std::string(key), std::nullopt});
    return true;
  };
  ANDYX_TRY(shard.scan_from(storage::Table::kCursor, producer_snapshot_key(id),
                            producer_delta_key(id, 0), add));
  return deletions;
}

void ProducerSnapshot::add_delta_deletions(std::vector<storage::StatePut>& puts) const {
  const PartitionId id = partition_.id();
  Stored rows = stored_;
  delete_producer_deltas(id, rows.deltas, puts);
  rows.ids.clear(id, puts);
  rows.checkpoints.clear(id, puts);
  if (rows.has_skipped_row) puts.push_back(skipped_ranges_row(id, {}));
}

// ---- Requests and events ----

void ProducerSnapshot::reset(const Stored& stored) {
  stored_ = stored;
  appended_bytes_ = 0;
  pending_start_ = 0;
  deletion_deadline_.reset();
  captured_.reset();
  waiter_ = nullptr;
  requested_ = stored_.covered < core_.end_offset();
  if (requested_) advance_soon();
}

void ProducerSnapshot::request() {
  if (stored_.covered == core_.end_offset()) return;
  requested_ = true;
  advance();
}

void ProducerSnapshot::cover_committed(std::function<void(ErrorCode)> done) {
  waiter_ = nullptr;
  awaited_offset_ = core_.committed_offset();
  if (stored_.covered >= awaited_offset_) return done(ErrorCode::kOk);
  waiter_ = std::move(done);
  request();
}

void ProducerSnapshot::close() {
  closed_ = true;
  pending_start_ = 0;
  deletion_deadline_.reset();
  waiter_ = nullptr;
}

// Without writes, there would never be another snapshot, and each start would load them again.
void ProducerSnapshot::producers_expired() {
  if (core_.producers().size() > 0) return;
  core_.producers().discard_changes();
  has_only_expired_ = requested_ = true;
  advance_soon();
}

void ProducerSnapshot::committed_moved() {
  if (captured_ && !writing_ && captured_->next.covered <= core_.committed_offset()) advance_soon();
}

bool ProducerSnapshot::delete_below(Offset start) {
  if (std::min(start, core_.producers().changed_to()) <= stored_.covered) {
    pending_start_ = 0;
    deletion_deadline_.reset();
    return partition_.shorten_log(start);
  }
  if (!partition_.shorten_log(stored_.covered)) return false;
  pending_start_ = start;
  if (!captured_ || captured_->next.covered < start) requested_ = true;
  advance_soon();
  if (deletion_deadline_) return true;
  CoreLoop& loop = partition_.loop();
  deletion_deadline_ = std::make_shared<bool>();
  loop.deadlines().add(loop.net_loop().now_ms() + kMaxWaitForSnapshotMs, deletion_deadline_,
                       [this] { delete_without_snapshot(); });
  return true;
}

// While commits stall, no snapshot of the end can be written. The start is committed, so a
// checkpoint there replaces the batches. Without it, a restart would expect sequences that were
// already used.
void ProducerSnapshot::delete_without_snapshot() {
  deletion_deadline_.reset();
  // A truncation repeats the deletion when it has finished.
  if (partition_.messages().cutting()) return;
  const Offset start = std::exchange(pending_start_, 0);
  Stored next = stored_;
  std::vector<storage::StatePut> puts;
  if (!writing_ && !core_.failed() && next.skipped.empty() && start <= core_.end_offset())
    next.checkpoints.add(partition_.id(), core_.producers(), start, start, puts);
  if (puts.empty()) {
    partition_.shorten_log(start);
    return;
  }
  captured_.reset();  // It lists the previous checkpoints.
  core_.producers().discard_changes();
  requested_ = writing_ = true;
  partition_.write_begins();
  auto written = [this, keep = partition_.shared_from_this(), start,
                  checkpoints = std::move(next.checkpoints)](ErrorCode error) {
    writing_ = false;
    if (error == ErrorCode::kOk) stored_.checkpoints = checkpoints;
    if (!closed_) partition_.shorten_log(start);
    advance();
    keep->write_ended();
  };
  partition_.writes().add({}, std::move(puts), std::move(written), Awaited::kNo);
}

void ProducerSnapshot::rolled_back(Offset from) {
  if (!captured_ || captured_->next.covered <= from) return;
  captured_.reset();
  requested_ = true;
  retry_later(ErrorCode::kDiskFull);
}

// ---- Writing ----

// Compares the deltas with an estimate of a full snapshot. The factor bounds both what recovery
// reads and the share of the writes that repeats idle producers.
bool ProducerSnapshot::is_mostly_obsolete() const {
  constexpr std::size_t kFactor = 4, kMinProducerBytes = 8, kMaxProducerBytes = 200;
  const ProducerTable& table = core_.producers();
  const std::size_t producers = table.size() + table.transactions().producers().size();
  return stored_.delta_bytes >= kFactor * std::clamp(stored_.full_bytes,
                                                     producers * kMinProducerBytes,
                                                     producers * kMaxProducerBytes);
}

void ProducerSnapshot::advance() {
  if (closed_ || writing_ || core_.failed() || partition_.messages().cutting()) return;
  if (stored_.covered == core_.end_offset() && !has_only_expired_) requested_ = false;
  if (requested_ && !captured_) {
    requested_ = has_only_expired_ = false;
    captured_ = capture(partition_.transactions().log_has_corrupt_range());
  }
  if (captured_ && captured_->next.covered <= core_.committed_offset()) write(*captured_);
}

// Adding a write can reject earlier batches, which must not happen inside an event of the log.
void ProducerSnapshot::advance_soon() {
  partition_.loop().net_loop().at_end_of_turn([this, weak = partition_.weak_from_this()] {
    if (const auto keep = weak.lock()) advance();
  });
}

void ProducerSnapshot::retry_later(ErrorCode error) {
  if (!retry_ && error != ErrorCode::kStorageFailed) {
    CoreLoop& loop = partition_.loop();
    retry_ = std::make_shared<bool>();
    loop.deadlines().add(loop.net_loop().now_ms() + kProducerSnapshotRetryMs, retry_, [this] {
      retry_.reset();
      advance();
    });
  }
  if (waiter_) std::exchange(waiter_, nullptr)(error);
}

// A large table gets fewer checkpoints, so that they remain a small share of the writes.
bool ProducerSnapshot::is_checkpoint_due(const Stored& next) const {
  constexpr std::uint64_t kBatchBytesPerProducer = 2 * limits::kKiB;
  return next.skipped.empty() &&
         next.bytes_since_checkpoint >=
             std::max<std::uint64_t>(partition_.loop().node().config.generation_bytes,
                                     core_.producers().size() * kBatchBytesPerProducer);
}

ProducerSnapshot::Captured ProducerSnapshot::capture(bool is_corrupt) {
  const PartitionId id = partition_.id();
  const Offset end = core_.end_offset();
  ProducerTable& table = core_.producers();
  stored_.bytes_since_checkpoint += std::exchange(appended_bytes_, 0);
  Captured captured{.next = stored_};
  auto& [next, puts] = captured;
  if (!is_corrupt && !next.skipped.empty()) {  // the stored rows lack the repaired batches
    next.skipped.clear();
    next.ids.clear(id, puts);
    table.discard_changes();
  }
  if (next.has_skipped_row || !next.skipped.empty())
    puts.push_back(skipped_ranges_row(id, next.skipped));
  next.has_skipped_row = !next.skipped.empty();

  if (partition_.loop().node().clock.is_trusted && std::exchange(changed_, false))
    table.evict_idle(net::wall_time_us());
  if (is_mostly_obsolete()) table.discard_changes();
  const bool is_full = !table.tracks_changes();
  const auto bytes = table.take_delta(end);
  if (is_full) delete_producer_deltas(id, next.deltas, puts);
  puts.push_back({storage::Table::kCursor,
                  is_full ? producer_snapshot_key(id) : producer_delta_key(id, next.deltas),
                  std::string(bytes.begin(), bytes.end())});
  next.add(end, is_full, bytes.size());

  next.ids.update(id, core_.dedup(), end, puts);
  if (is_checkpoint_due(next)) {
    next.checkpoints.add(id, table, partition_.location().local_start(), end, puts);
    next.bytes_since_checkpoint = 0;
  }
  return captured;
}

void ProducerSnapshot::write(const Captured& captured) {
  writing_ = true;
  partition_.write_begins();
  auto written = [this, keep = partition_.shared_from_this(),
                  next = captured.next](ErrorCode error) {
    writing_ = false;
    if (error == ErrorCode::kOk) {
      stored_ = next;
      captured_.reset();
      deletion_deadline_.reset();
      if (pending_start_ != 0) delete_below(pending_start_);
      if (waiter_ && stored_.covered >= awaited_offset_) std::exchange(waiter_, nullptr)(error);
      advance();
    } else {
      retry_later(error);
    }
    keep->write_ended();
  };
  partition_.writes().add({}, captured.puts, std::move(written), Awaited::kNo);
}

}  // namespace andyx::server
