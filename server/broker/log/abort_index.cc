#include "server/broker/log/abort_index.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <unordered_set>
#include <utility>

#include "server/broker/log/partition_log.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr std::size_t kAbortRowsPerDeletion = 10'000;

// Adds the row's transaction if it begins below `to`. Returns true if a later row may also match.
bool collect_aborted(const AbortRow& row, Offset to, std::vector<AbortedTransaction>& found) {
  if (row.transaction.first_offset < to) found.push_back(row.transaction);
  return row.stable_offset < to;
}

// Removes the rows of the markers in [from, to).
Status drop_abort_rows_in(storage::StorageShard& shard, PartitionId id, Offset from, Offset to) {
  const std::string end = abort_row_key(id, to);
  for (std::string first = abort_row_key(id, from);;) {
    std::vector<storage::StatePut> deletions;
    const auto take = [&](std::string_view key, std::string_view) {
      if (key >= end) return false;
      deletions.push_back({storage::Table::kCursor, std::string(key), std::nullopt});
      return deletions.size() < kAbortRowsPerDeletion;
    };
    Status scanned = shard.scan_from(storage::Table::kCursor, abort_row_prefix(id), first, take);
    if (!scanned || deletions.empty()) return scanned;
    first = deletions.back().key;
    if (Status written = write_durably(shard, std::move(deletions)); !written) return written;
  }
}

// Returns the offset of the first marker from `from` on that has a row, or kNoOffset.
Result<Offset> first_abort_marker(const storage::StorageShard& shard, PartitionId id, Offset from) {
  Offset first = kNoOffset;
  const Status scanned =
      shard.scan_from(storage::Table::kCursor, abort_row_prefix(id), abort_row_key(id, from),
                      [&](std::string_view key, std::string_view value) {
                        const auto row = decode_abort_row(key, value);
                        first = row ? row->transaction.marker_offset : from;
                        return false;
                      });
  if (!scanned) return std::unexpected(scanned.error());
  return first;
}

// Removes the rows below the start of the log, and returns the first marker of the others.
Result<Offset> trim_abort_rows(storage::StorageShard& shard, PartitionId id, Offset from) {
  const auto state = shard.log_state(data_log(id));
  const Offset start = state ? state->start_offset : 0;
  if (const Status dropped = drop_abort_rows_in(shard, id, from, start); !dropped)
    return std::unexpected(dropped.error());
  return first_abort_marker(shard, id, start);
}

}  // namespace

Result<AbortedTransactions> read_aborted_transactions(const storage::StorageShard& shard,
                                                      PartitionId id, Offset from, Offset to) {
  std::vector<AbortedTransaction> found;
  bool intact = true;
  const Status scanned =
      shard.scan_from(storage::Table::kCursor, abort_row_prefix(id), abort_row_key(id, from),
                      [&](std::string_view key, std::string_view value) {
                        const auto row = decode_abort_row(key, value);
                        intact = row.has_value();
                        return intact && collect_aborted(*row, to, found);
                      });
  if (!scanned) return std::unexpected(scanned.error());
  if (!intact)
    return fail(ErrorCode::kCorrupt, "the index of aborted transactions has a malformed row");
  const auto state = shard.log_state(data_log(id));
  if (!state || state->start_offset > from) {
    return fail(ErrorCode::kOffsetOutOfRange,
                fmt::format("offset {} was deleted while it was being read", from));
  }
  return AbortedTransactions(std::move(found));
}

storage::StatePut abort_row_deletion(PartitionId id, Offset marker_offset) {
  return {storage::Table::kCursor, abort_row_key(id, marker_offset), std::nullopt};
}

Status drop_abort_rows(storage::StorageShard& shard, PartitionId id) {
  return drop_abort_rows_in(shard, id, 0, kNoOffset);
}

void drop_orphan_abort_rows(storage::StorageShard& shard, const Image& image,
                            const KeptLogs& kept) {
  std::unordered_set<PartitionId> known;
  for (const storage::LogId log : kept) known.insert(log / 2);
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) known.insert(record.partition_id);
  }
  const std::string all = abort_row_prefix(0).substr(0, 1);
  for (PartitionId next = 0;;) {
    std::optional<PartitionId> id;
    const auto take_first = [&](std::string_view key, std::string_view) {
      id = partition_of_state_key(key);
      return false;
    };
    // Rows that remain after a failure are removed at the next start.
    if (!shard.scan_from(storage::Table::kCursor, all, abort_row_prefix(next), take_first)) return;
    if (!id || (!known.contains(*id) && !drop_abort_rows(shard, *id))) return;
    next = *id + 1;
  }
}

// ---- AbortIndex ----

Result<AbortIndex::Recovered> AbortIndex::recover(storage::StorageShard& shard, PartitionId id) {
  auto first = first_abort_marker(shard, id, 0);
  if (!first) return std::unexpected(first.error());
  if (*first == kNoOffset) return Recovered{};
  const auto state = shard.log_state(data_log(id));
  const Offset end = state ? state->end_offset : 0;
  if (const Status dropped = drop_abort_rows_in(shard, id, end, kNoOffset); !dropped)
    return std::unexpected(dropped.error());
  first = trim_abort_rows(shard, id, *first);
  if (!first) return std::unexpected(first.error());
  return Recovered{.first_marker = *first, .log_end = end};
}

void AbortIndex::reset(const Recovered& recovered) {
  cached_ = {};
  cached_from_ = recovered.first_marker == kNoOffset ? 0 : recovered.log_end;
  first_marker_ = recovered.first_marker;
}

std::optional<AbortedTransactions> AbortIndex::cached(Offset from, Offset to) const {
  if (from < std::max(cached_from_, partition_.location().remote().end())) return std::nullopt;
  std::vector<AbortedTransaction> found;
  auto row = std::ranges::lower_bound(
      cached_, from, {}, [](const AbortRow& each) { return each.transaction.marker_offset; });
  while (row != cached_.end() && collect_aborted(*row, to, found)) ++row;
  return AbortedTransactions(std::move(found));
}

void AbortIndex::find(Offset from, Offset to, Done<AbortedTransactions> done) const {
  if (auto found = cached(from, to)) return done(std::move(*found));
  loop_.off_loop(
      [keep = partition_.shared_from_this(), from, to, done = std::move(done)]() mutable {
        CoreLoop& loop = keep->loop();
        auto found = read_aborted_transactions(*loop.node().shard, keep->id(), from, to);
        loop.net_loop().post([keep = std::move(keep), found = std::move(found),
                              done = std::move(done)]() mutable { done(std::move(found)); });
      });
}

storage::StatePut AbortIndex::put_of(const AbortRow& row) const {
  return {storage::Table::kCursor, abort_row_key(partition_.id(), row.transaction.marker_offset),
          encode_abort_row(row)};
}

void AbortIndex::added(const AbortRow& row) {
  first_marker_ = std::min(first_marker_, row.transaction.marker_offset);
  if (cached_.size() == kMaxCachedRows) {
    cached_from_ = cached_[kMaxCachedRows / 2 - 1].transaction.marker_offset + 1;
    cached_.erase(cached_.begin(), cached_.begin() + kMaxCachedRows / 2);
  }
  cached_.push_back(row);
}

// Storage makes the new start durable no later than a write that follows it, so a crash cannot
// bring back aborted batches whose rows are gone.
void AbortIndex::start_advanced(Offset start) {
  if (start <= first_marker_ || std::exchange(trimming_, true)) return;
  const Offset from = std::exchange(first_marker_, kNoOffset);  // added() may lower it meanwhile
  loop_.off_loop([this, keep = partition_.shared_from_this(), from]() mutable {
    const auto first = trim_abort_rows(*loop_.node().shard, partition_.id(), from);
    loop_.net_loop().post([this, keep = std::move(keep), from, next = first.value_or(from)] {
      trimming_ = false;
      first_marker_ = std::min(first_marker_, next);
      if (next > from) start_advanced(partition_.location().local_start());
    });
  });
}

void AbortIndex::remove_all() {
  if (first_marker_ == kNoOffset && !trimming_) return;
  loop_.off_loop([&shard = *loop_.node().shard, id = partition_.id()] {
    (void)drop_abort_rows(shard, id);  // the next start removes what is left
  });
}

}  // namespace andyx::server
