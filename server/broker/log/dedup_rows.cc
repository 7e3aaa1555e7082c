// A row's key has the end of its range. Its value has the start, and then each id with its offset
// and append time, both as the difference from the previous one.
#include "server/broker/log/dedup_rows.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "server/broker/log/dedup_recover.h"
#include "server/broker/log/snapshot_keys.h"
#include "server/broker/loop/log_ids.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

storage::StatePut dedup_row(PartitionId id, Offset to, std::optional<std::string> value) {
  return {storage::Table::kCursor, snapshot_row_key(id, SnapshotRow::kMessageIds, to),
          std::move(value)};
}

std::string encode_dedup_row(const DedupWindow& window, Offset from) {
  std::vector<std::uint8_t> out;
  put_number(out, from);
  DedupWindow::Entry last{.offset = from};
  const auto& entries = window.entries();
  for (auto entry = std::ranges::lower_bound(entries, from, {}, &DedupWindow::Entry::offset);
       entry != entries.end(); last = *entry++) {
    put_number(out, entry->id);
    put_number(out, entry->offset - last.offset);
    put_number(out, batch::zigzag(entry->append_time_us - last.append_time_us));
  }
  return {out.begin(), out.end()};
}

// Records the ids below `end`. Returns false, and records nothing, if the row is malformed.
bool load_dedup_ids(SnapshotNumbers in, Offset from, Offset end, DedupWindow& window) {
  for (DedupWindow::Entry entry{.offset = from}; in.ok && in.at != in.end;) {
    entry.id = in.next();
    entry.offset += in.next();
    entry.append_time_us += batch::unzigzag(in.next());
    if (entry.offset < end) window.record({&entry.id, 1}, entry.offset, entry.append_time_us);
  }
  if (!in.ok) window.rollback(from);
  return in.ok;
}

}  // namespace

Result<DedupWindow> DedupRows::recover(storage::StorageShard& shard, PartitionId id, Offset end,
                                       std::uint32_t window_ms, TimeUs now_us) {
  DedupWindow stored;
  stored.set_window(window_ms);
  Offset covered = 0;
  bool intact = true;  // a corrupt WAL record can leave a gap between rows
  const auto load = [&](std::string_view key, std::string_view value) {
    SnapshotNumbers in = numbers_of_snapshot_row(value);
    const Row row{.from = in.next(), .to = offset_of_snapshot_row(key)};
    intact = intact && (rows_.empty() || row.from == covered) &&
             load_dedup_ids(in, row.from, end, stored);
    if (intact) covered = row.to;
    rows_.push_back(row);
    return true;
  };
  ANDYX_TRY(
      shard.scan(storage::Table::kCursor, snapshot_row_key(id, SnapshotRow::kMessageIds), load));
  stored.expire(now_us);
  auto window = recover_dedup(shard, data_log(id), window_ms, now_us, std::move(stored), covered);
  if (window && (!intact || covered > end)) {
    std::vector<storage::StatePut> puts;
    clear(id, puts);
    update(id, *window, end, puts);
    ANDYX_TRY(write_durably(shard, std::move(puts)));
  }
  return window;
}

void DedupRows::update(PartitionId id, const DedupWindow& window, Offset end,
                       std::vector<storage::StatePut>& puts) {
  if (!window.on()) return clear(id, puts);
  if (!rows_.empty() && rows_.back().to == end) return;
  const auto& entries = window.entries();
  // Only the first rows and the last one can be without ids, so the rest stays contiguous.
  std::erase_if(rows_, [&](const Row& row) {
    const auto first = std::ranges::lower_bound(entries, row.from, {}, &DedupWindow::Entry::offset);
    if (first != entries.end() && first->offset < row.to) return false;
    puts.push_back(dedup_row(id, row.to, std::nullopt));
    return true;
  });
  const Offset from = rows_.empty() ? 0 : rows_.back().to;
  puts.push_back(dedup_row(id, end, encode_dedup_row(window, from)));
  rows_.push_back({.from = from, .to = end});
}

void DedupRows::clear(PartitionId id, std::vector<storage::StatePut>& puts) {
  for (const Row& row : rows_) puts.push_back(dedup_row(id, row.to, std::nullopt));
  rows_.clear();
}

}  // namespace andyx::server
