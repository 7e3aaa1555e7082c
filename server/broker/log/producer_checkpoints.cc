#include "server/broker/log/producer_checkpoints.h"

#include <utility>

#include "protocol/base/try.h"
#include "server/broker/log/snapshot_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

storage::StatePut producer_checkpoint_row(PartitionId id, Offset offset,
                                          std::optional<std::string> value) {
  return {storage::Table::kCursor, snapshot_row_key(id, SnapshotRow::kCheckpoint, offset),
          std::move(value)};
}

}  // namespace

Result<std::optional<ProducerTable::Snapshot>> ProducerCheckpoints::recover(
    storage::StorageShard& shard, PartitionId id, Offset covered, Offset end) {
  std::vector<storage::StatePut> deletions;
  std::vector<std::uint8_t> best;
  const auto load = [&](std::string_view key, std::string_view row) {
    const Offset offset = offset_of_snapshot_row(key);
    if (offset > end) {
      deletions.push_back(producer_checkpoint_row(id, offset, std::nullopt));
    } else {
      offsets_.push_back(offset);
      if (offset > covered) best.assign(row.begin(), row.end());
    }
    return true;
  };
  ANDYX_TRY(
      shard.scan(storage::Table::kCursor, snapshot_row_key(id, SnapshotRow::kCheckpoint), load));
  if (!deletions.empty()) ANDYX_TRY(write_durably(shard, std::move(deletions)));
  if (best.empty()) return std::nullopt;
  auto decoded = ProducerTable::decode(best);
  ANDYX_TRY(decoded);
  return std::optional(std::move(*decoded));
}

void ProducerCheckpoints::add(PartitionId id, const ProducerTable& table, Offset start, Offset end,
                              std::vector<storage::StatePut>& puts) {
  if (end <= newest()) return;
  const std::vector<Offset> old = std::exchange(offsets_, {});
  for (std::size_t i = 0; i < old.size(); ++i) {
    const Offset next = i + 1 < old.size() ? old[i + 1] : end;
    if (next <= start || next - newest() <= end - next)
      puts.push_back(producer_checkpoint_row(id, old[i], std::nullopt));
    else
      offsets_.push_back(old[i]);
  }
  const auto bytes = table.encode(end);
  puts.push_back(producer_checkpoint_row(id, end, std::string(bytes.begin(), bytes.end())));
  offsets_.push_back(end);
}

void ProducerCheckpoints::clear(PartitionId id, std::vector<storage::StatePut>& puts) {
  for (const Offset offset : offsets_)
    puts.push_back(producer_checkpoint_row(id, offset, std::nullopt));
  offsets_.clear();
}

}  // namespace andyx::server
