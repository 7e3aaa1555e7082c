#include "server/broker/partition/producer_snapshot.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "protocol/base/try.h"
#include "server/broker/core_loop.h"
#include "server/broker/partition/log_ids.h"
#include "server/broker/partition/log_source.h"
#include "server/broker/partition/partition.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kProducerSnapshotRetryMs = 1'000;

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

Status replay_producers(const LogSource& log, Offset from, Offset end, ProducerTable& table) {
  return log.scan({.from = from,
                   .to = end,
                   .on_lost = [&](Offset lost) { table.transactions().skipped(lost); }},
                  [&](const SharedBytes&, const batch::Header& header) {
                    if (header.base_offset >= from) table.replay(header);
                    return true;
                  });
}

}  // namespace

// ---- Stored rows ----

void ProducerSnapshot::Stored::add(Offset to, bool is_full, std::size_t bytes) {
  if (is_full) {
    *this = {.full_bytes = bytes};
  } else {
    ++deltas;
    delta_bytes += bytes;
  }
  covered = to;
}

Result<ProducerSnapshot::Recovered> ProducerSnapshot::recover(storage::StorageShard& shard,
                                                              PartitionId id,
                                                              const storage::LogState& log) {
  Recovered recovered;
  ProducerTable& table = recovered.table;
  const auto from = load_producer_rows(shard, id, log.end_offset, recovered);
  ANDYX_TRY(from);
  // A delta can follow only if the table equals the rows.
  if (*from < log.start_offset && table.transactions().open_count() > 0)
    table.transactions().forget_open();
  else if (*from > 0 && *from == recovered.stored.covered)
    table.track_changes(*from);
  ANDYX_TRY(replay_producers({shard, data_log(id)}, std::max(*from, log.start_offset),
                             log.end_offset, table));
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
  for (std::uint32_t i = 0; i < stored_.deltas; ++i)
    puts.push_back({storage::Table::kCursor, producer_delta_key(partition_.id(), i), std::nullopt});
}

// ---- Requests and events ----

void ProducerSnapshot::reset(const Stored& stored) {
  stored_ = stored;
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
  waiter_ = nullptr;
}

void ProducerSnapshot::committed_moved() {
  if (captured_ && !writing_ && captured_->covered <= core_.committed_offset()) advance_soon();
}

// Deleted batches cannot be replayed.
void ProducerSnapshot::start_advanced(Offset start) {
  if (std::min(start, core_.producers().changed_to()) <= stored_.covered) return;
  requested_ = true;
  advance_soon();
}

void ProducerSnapshot::rolled_back(Offset from) {
  if (!captured_ || captured_->covered <= from) return;
  captured_.reset();
  requested_ = true;
  retry_later(ErrorCode::kDiskFull);
}

// ---- Writing ----

bool ProducerSnapshot::may_write_deltas() const {
  return partition_.loop().image().feature_level >= FeatureLevel::kLongRunning;
}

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
  if (closed_ || writing_ || core_.failed() || partition_.replicated_log(false).cutting()) return;
  if (stored_.covered == core_.end_offset()) requested_ = false;
  if (requested_ && !captured_) {
    // The replay may have skipped a corrupt range. A snapshot would hide that from the next replay,
    // and the repair would then ignore the transactions that begin in the range.
    if (partition_.transactions().log_has_corrupt_range()) return retry_later(ErrorCode::kCorrupt);
    requested_ = false;
    captured_ = capture();
  }
  if (captured_ && captured_->covered <= core_.committed_offset()) write(*captured_);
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

ProducerSnapshot::Captured ProducerSnapshot::capture() {
  ProducerTable& table = core_.producers();
  if (std::exchange(changed_, false)) table.evict_idle(net::wall_time_us());
  if (!may_write_deltas() || is_mostly_obsolete()) table.discard_changes();
  const bool is_full = !table.tracks_changes();
  const Offset end = core_.end_offset();
  const auto bytes = may_write_deltas() ? table.take_delta(end) : table.encode(end);
  return {.covered = end, .is_full = is_full, .row = {bytes.begin(), bytes.end()}};
}

void ProducerSnapshot::write(const Captured& captured) {
  const PartitionId id = partition_.id();
  std::vector<storage::StatePut> puts;
  if (captured.is_full) add_delta_deletions(puts);
  puts.push_back(
      {storage::Table::kCursor,
       captured.is_full ? producer_snapshot_key(id) : producer_delta_key(id, stored_.deltas),
       captured.row});
  Stored next = stored_;
  next.add(captured.covered, captured.is_full, captured.row.size());
  writing_ = true;
  partition_.write_begins();
  auto written = [this, keep = partition_.shared_from_this(), next](ErrorCode error) {
    writing_ = false;
    if (error == ErrorCode::kOk) {
      stored_ = next;
      captured_.reset();
      if (waiter_ && stored_.covered >= awaited_offset_) std::exchange(waiter_, nullptr)(error);
      advance();
    } else {
      retry_later(error);
    }
    keep->write_ended();
  };
  partition_.loop().writes().add({}, std::move(puts), std::move(written), Awaited::kNo);
}

}  // namespace andyx::server
