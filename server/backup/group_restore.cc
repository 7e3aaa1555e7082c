#include "server/backup/group_restore.h"

#include <optional>
#include <string>
#include "protocol/base/try.h"
#include "server/backup/log_writer.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/log_source.h"
#include "server/core/backup/object_encoding.h"
#include "server/core/group/group_journal.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {

Status rewrite_restored_groups(storage::StorageShard& shard, PartitionId id, MainEpoch epoch,
                               const Image& image) {
  constexpr TimeUs kGraceAfterRestoreUs = 86'400'000'000;
  const LogSource source(shard, data_log(id));
  Offset next = source.state().end_offset;
  if (next == 0) return {};
  GroupTable table(GroupOptions{});
  GroupJournal journal(table);
  ANDYX_TRY(
      source.scan({}, [&](const SharedBytes& bytes, const batch::Header& header) -> Result<bool> {
        if (header.lost()) return true;
        const auto reader = batch::BatchReader::open(bytes.span());
        ANDYX_TRY(reader);
        batch::Record record;
        ANDYX_TRY(reader->read(0, record));
        ANDYX_TRY(journal.restore(as_byte_span(record.payload)));
        return true;
      }));
  const TimeUs now_us = net::wall_time_us();
  for (const OffsetTransaction pending : table.pending_transactions())
    table.end_transaction(pending, false, {0, now_us});
  for (GroupChange& change : table.snapshot()) {
    if (change.kind != GroupChange::Kind::kOffsetsCommitted) continue;
    for (CommittedOffset& committed : change.offsets) {
      const PartitionRecord* const record =
          image.find_partition(committed.of.topic, committed.of.partition);
      if (record == nullptr) continue;
      const auto end = static_cast<std::int64_t>(
          LogSource(shard, data_log(record->partition_id)).state().end_offset);
      if (committed.offset <= end) continue;
      committed.offset = end;
      committed.leader_epoch = -1;
    }
    table.restore(std::move(change));
  }
  journal.set_grace_until(now_us + kGraceAfterRestoreUs);
  ANDYX_TRY(shard.reset_log(data_log(id), next,
                            {{storage::Table::kCursor, epochs_row_key(id, false), std::nullopt}}));
  for (const std::string& record : journal.snapshot_of_groups(next))
    ANDYX_TRY(write_durably(
        shard, storage::WriteGroup{
                   .appends = {{data_log(id), make_record_batch(record, epoch, next++, now_us)}}}));
  return {};
}

}  // namespace andyx::server
