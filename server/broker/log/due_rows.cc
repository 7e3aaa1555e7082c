#include "server/broker/log/due_rows.h"

#include <limits>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>

#include "server/base/log.h"
#include "server/core/partition/due_row.h"
#include "server/core/partition/lost_messages.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr std::size_t kOrphanRows = 10'000;        // in one write
constexpr std::size_t kMaxOrphanRows = 1'000'000;  // at one start; the rest at the next ones

// The first partition from `first` on that has rows.
std::optional<PartitionId> next_with_due_rows(const storage::StorageShard& shard,
                                              PartitionId first) {
  std::optional<PartitionId> found;
  const auto take_first = [&](std::string_view key, std::string_view) {
    found = partition_of_state_key(key);
    return false;
  };
  const std::string all = due_prefix(0).substr(0, 1);
  if (!shard.scan_from(storage::Table::kCursor, all, due_prefix(first), take_first)) return {};
  return found;
}

// Those of messages from `first` on; at most `most` of them. How many went, until a failure.
struct DroppedRows {
  std::size_t rows = 0;
  Status outcome;
};
DroppedRows drop_due_rows(storage::StorageShard& shard, PartitionId id, Offset first,
                          std::size_t most) {
  DroppedRows dropped;
  std::string from = due_prefix(id);
  while (dropped.rows < most) {
    storage::WriteGroup group;
    const auto take = [&](std::string_view key, std::string_view) {
      const auto row = decode_due_row_key(key);
      if (row ? row->offset < first : first > 0) return true;
      group.puts.push_back({storage::Table::kCursor, std::string(key), std::nullopt});
      return group.puts.size() < kOrphanRows;
    };
    dropped.outcome = shard.scan_from(storage::Table::kCursor, due_prefix(id), from, take);
    if (!dropped.outcome || group.puts.empty()) break;
    const std::size_t rows = group.puts.size();
    from = group.puts.back().key;
    dropped.outcome = write_durably(shard, std::move(group));
    if (!dropped.outcome) break;
    dropped.rows += rows;
  }
  return dropped;
}

}  // namespace

Status drop_due_rows(storage::StorageShard& shard, PartitionId id) {
  return drop_due_rows(shard, id, 0, std::numeric_limits<std::size_t>::max()).outcome;
}

// The note: 'r' for a log that begins anew or 't' for a cut tail, then the offset.
Status note_cut(storage::StorageShard& shard, PartitionId id, const CutLog& cut) {
  const std::string note =
      (cut.restart_at ? "r" : "t") + std::to_string(cut.restart_at.value_or(cut.from));
  return write_durably(shard, {{storage::Table::kCursor, cut_note_key(id), note}});
}

namespace {

// The row of lost messages, without those that were cut; none where it cannot be read.
storage::StatePut cut_lost_messages(const storage::StorageShard& shard, PartitionId id,
                                    Offset end) {
  storage::StatePut put{storage::Table::kCursor, lost_messages_key(id), std::nullopt};
  const auto row = shard.get(put.table, put.key);
  if (!row || !*row) return put;
  auto lost = LostMessages::decode(**row);
  if (!lost) return put;
  lost->cut(end);
  if (lost->count() > 0) put.value = lost->encode();
  return put;
}

}  // namespace

Status finish_cut(storage::StorageShard& shard, PartitionId id) {
  const std::string key = cut_note_key(id);
  const auto note = shard.get(storage::Table::kCursor, key);
  if (!note) return std::unexpected(note.error());
  if (!*note) return {};
  const bool anew = (*note)->starts_with('r');
  const Offset at = std::strtoull((*note)->c_str() + 1, nullptr, 10);
  const auto state = shard.log_state(data_log(id));
  const Offset end = state ? state->end_offset : at;
  std::vector<storage::StatePut> rows = {{storage::Table::kCursor, key, std::nullopt}};
  const bool empty = !state || state->start_offset == end;
  if (end <= at && (!anew || empty)) {
    const auto dropped =
        drop_due_rows(shard, id, anew ? 0 : at, std::numeric_limits<std::size_t>::max());
    if (!dropped.outcome) return dropped.outcome;
    rows.push_back(cut_lost_messages(shard, id, anew ? 0 : at));
  }
  return write_durably(shard, std::move(rows));
}

void drop_orphan_due_rows(storage::StorageShard& shard, const Image& image, const KeptLogs& kept) {
  std::unordered_set<PartitionId> known;
  for (const storage::LogId log : kept) known.insert(log / 2);
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) known.insert(record.partition_id);
  }
  std::size_t dropped = 0;
  for (auto id = next_with_due_rows(shard, 0); id && dropped < kMaxOrphanRows;
       id = next_with_due_rows(shard, *id + 1)) {
    if (!known.contains(*id))
      dropped += drop_due_rows(shard, *id, 0, kMaxOrphanRows - dropped).rows;
  }
  if (dropped != 0)
    log::info("removed the delayed messages of deleted topics from the index", {{"rows", dropped}});
}

Status drop_lost_due_rows(storage::StorageShard& shard) {
  std::size_t rows = 0;
  for (auto id = next_with_due_rows(shard, 0); id; id = next_with_due_rows(shard, *id + 1)) {
    const auto state = shard.log_state(data_log(*id));
    const auto dropped = drop_due_rows(shard, *id, state ? state->end_offset : 0,
                                       std::numeric_limits<std::size_t>::max());
    if (!dropped.outcome) return dropped.outcome;
    rows += dropped.rows;
  }
  if (rows != 0) log::warn("removed lost delayed messages from the index", {{"rows", rows}});
  return {};
}

}  // namespace andyx::server
