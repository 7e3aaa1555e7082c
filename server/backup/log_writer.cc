#include "server/backup/log_writer.h"

#include <fmt/format.h>
#include <algorithm>
#include <cassert>
#include <optional>
#include <utility>
#include "protocol/base/try.h"
#include "protocol/batch/batch_builder.h"
#include "protocol/batch/checksum.h"
#include "protocol/batch/lost_batch.h"
#include "server/backup/log_upload.h"
#include "server/backup/object_check.h"
#include "server/broker/log/partition_rows.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/subscription/due_index.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/metadata/table_bytes.h"
#include "server/core/partition/due_row.h"
#include "server/core/partition/state_keys.h"
#include "server/core/replication/compaction_marks.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

// A chunk ends below the stable offset, so its index knows the outcome of each of its transactions.
bool index_shows_commit(const ChunkIndex& index, const OpenTransaction& open) {
  return std::ranges::none_of(index.aborted, [&](const AbortedTransaction& aborted) {
    return aborted.producer_id == open.transaction.producer_id &&
           aborted.first_offset <= open.first_offset && open.first_offset <= aborted.marker_offset;
  });
}

// Returns an empty span for an offset in the tail.
ChunkSpan planned_chunk_at(const PlannedLog& log, Offset offset) {
  const auto found = std::ranges::upper_bound(
      log.chunks, offset, {}, [](const PlannedChunk& chunk) { return chunk.span.to; });
  return found == log.chunks.end() ? ChunkSpan{} : found->span;
}

}  // namespace

Status RestoreWrites::flush() {
  bytes = 0;
  if (group.appends.empty() && group.puts.empty()) return {};
  return write_durably(*shard, std::exchange(group, {}));
}

// ---- Checkpoints ----

Status LogWriter::begin(std::uint64_t identity) {
  const Offset local_start = std::max(log_.source.start, log_.remote.to);
  if (writes_.shard != nullptr) {
    storage::StorageShard& shard = *writes_.shard;
    const auto row = shard.get(storage::Table::kCursor, restore_checkpoint_key(id_));
    ANDYX_TRY(row);
    auto stored = *row ? table::from_bytes<RestoreCheckpoint>(as_byte_span(**row)) : std::nullopt;
    if (stored && stored->identity == identity && (stored->is_finished || replay(local_start))) {
      checkpoint_ = std::move(*stored);
      is_writing_ = true;
      return {};
    }
    ANDYX_TRY(empty_replica(shard, id_));
    if (local_start > 0)
      ANDYX_TRY(shard.reset_log(data_log(id_), local_start,
                                {PartitionTier::row(id_, {log_.source.start, log_.remote})}));
    is_writing_ = true;
  }
  next_ = local_start;
  time_us_ = 0;
  epochs_ = {};
  transactions_ = {};
  lost_ = {};
  if (log_.is_compacted)
    put(compaction_row_key(id_, CompactionRow::kMarksWithLog),
        StoredMarks{1, {.reach = log_.source.end}}.encode());
  checkpoint_ = {.identity = identity};
  is_unsaved_ = true;
  save();
  return {};
}

// Returns false if the disk no longer has all that was written.
bool LogWriter::replay(Offset from) {
  const LogSource source(*writes_.shard, data_log(id_));
  next_ = from;
  const Status scanned = source.scan(
      {.from = from}, [this](const SharedBytes& bytes, const batch::Header&) -> Result<bool> {
        ANDYX_TRY(append(bytes));
        return true;
      });
  return scanned && next_ == source.state().end_offset && next_ <= log_.source.end;
}

void LogWriter::checked(const ChunkBlock& block) {
  if (block.from > std::max(checkpoint_.checked, log_.source.start)) return;
  checkpoint_.checked = std::max(checkpoint_.checked, block.to);
  is_unsaved_ = true;
}

void LogWriter::applied_bundles(std::uint64_t count) {
  checkpoint_.bundles = count;
  is_unsaved_ = true;
}

void LogWriter::save() {
  if (std::exchange(is_unsaved_, false) && !is_frozen_)
    put(restore_checkpoint_key(id_), table::to_bytes(checkpoint_));
}

void LogWriter::freeze() {
  save();
  is_frozen_ = true;
}

void LogWriter::drop_checkpoint() {
  is_frozen_ = true;
  put({storage::Table::kCursor, restore_checkpoint_key(id_), std::nullopt});
}

// ---- Batches ----

Status LogWriter::add(const SharedBytes& stored, Offset to) {
  ANDYX_TRY(for_each_part(
      stored, next_, to, [this](const SharedBytes& part, const batch::Header& header) {
        return markers_.empty() ? append(part) : lose(header.end_offset(), {markers_cause_});
      }));
  return writes_.flush_if_full();
}

Status LogWriter::lose(Offset to, const LogHole& hole) {
  if (next_ >= to) return {};
  if (!writes_.allows_losses) is_writing_ = false;
  drop_checkpoint();
  if (markers_.empty()) ANDYX_TRY(choose_markers(hole));
  writes_.damage.add({RestoreLoss::Kind::kMessages, log_.owner.describe(), next_, to, hole.cause});
  if (time_us_ == 0) time_us_ = hole.time_us;
  while (!markers_.empty() && next_ < to) ANDYX_TRY(append_marker());
  if (next_ == to) return {};
  const MainEpoch epoch = std::max({epochs_.last_epoch(), log_.remote.epoch, MainEpoch{1}});
  for (const SharedBytes& bytes : batch::make_lost_batches(next_, to, epoch, time_us_))
    ANDYX_TRY(append(bytes));
  return writes_.flush_if_full();
}

// The indexes are read again, so that a continued restore chooses the same markers.
Status LogWriter::choose_markers(const LogHole& hole) {
  markers_cause_ = hole.cause;
  std::shared_ptr<const ChunkIndex> index = hole.index;
  Offset searched_to = index ? kNoOffset : 0, first_undecided = kNoOffset;
  for (const OpenTransaction& open : transactions_.open_transactions()) {
    if (open.first_offset >= searched_to) {
      const ChunkSpan chunk = planned_chunk_at(log_, open.first_offset);
      searched_to = chunk.empty() ? kNoOffset : chunk.to;
      auto stored = chunk.empty() || chunk.level != 0 ? std::optional<ChunkIndex>()
                                                      : read_stored_index(store_, chunk);
      ANDYX_TRY(stored);
      index = *stored ? std::make_shared<const ChunkIndex>(std::move(**stored)) : nullptr;
    }
    markers_.push_back(open.transaction.marker(index && index_shows_commit(*index, open)));
    if (!index) first_undecided = std::min(first_undecided, open.first_offset);
  }
  if (first_undecided != kNoOffset)
    writes_.damage.add({RestoreLoss::Kind::kTransactions, log_.owner.describe(), first_undecided,
                        next_, hole.cause});
  return {};
}

void LogWriter::skip_to(Offset offset) {
  assert(!is_writing_);
  if (offset <= next_) return;
  next_ = offset;
  transactions_ = {};
  markers_.clear();
}

Status LogWriter::append(const SharedBytes& bytes) {
  const batch::Header header = *batch::read_header(bytes.span());
  if (header.base_offset != next_)
    return fail(ErrorCode::kCorrupt,
                fmt::format("the backup of {} lacks offset {}", log_.owner.describe(), next_),
                "Restore another backup.");
  time_us_ = header.append_time_us;
  if (epochs_.record(header.main_epoch, next_))
    put(epochs_row_key(id_, false), std::string(as_text(epochs_.encode())));
  if (header.lost() && lost_.add(next_, header.end_offset()))
    put(lost_messages_key(id_), lost_.encode());
  for (const DueKey row : DueIndex::rows_of(bytes.span(), header, time_us_))
    put(due_row_key(id_, row), "");
  if (header.is_marker()) {
    const TransactionMarker marker{.producer_id = header.producer_id,
                                   .epoch = header.producer_epoch,
                                   .number = header.sequence,
                                   .commit = !header.is_abort_marker()};
    if (const auto row = transactions_.record_marker(marker, next_, time_us_))
      put(abort_row_key(id_, next_), encode_abort_row(*row));
  } else if (header.is_transactional()) {
    transactions_.record_write({header.producer_id, header.producer_epoch, header.transaction},
                               next_, time_us_);
  }
  next_ = header.end_offset();
  transactions_.committed(next_);
  write(data_log(id_), bytes);
  return {};
}

Status LogWriter::append_marker() {
  const TransactionMarker marker = markers_.front();
  markers_.pop_front();
  SharedBytes bytes =
      batch::make_marker({marker.producer_id, marker.epoch,
                          static_cast<std::uint32_t>(marker.number), !marker.commit, time_us_});
  batch::patch_server_fields(bytes.mutable_data(), epochs_.last_epoch(), next_, time_us_);
  return append(bytes);
}

// ---- Positions, and the end ----

void LogWriter::add_positions(BackupId backup, const std::string& record) {
  if (std::exchange(checkpoint_.positions_of, backup) != backup) checkpoint_.positions.clear();
  checkpoint_.positions.push_back(record);
}

bool LogWriter::has_latest_positions() const {
  std::uint64_t hash = 1;
  for (const std::string& record : checkpoint_.positions)
    hash += batch::checksum64(as_byte_span(record));
  return hash == log_.source.positions_hash;
}

// It does not flush, so that all of this is written together.
Status LogWriter::finish(bool keeps_checkpoint, const std::string& cause) {
  if (checkpoint_.is_finished) return {};
  assert(next_ == log_.source.end);
  while (!markers_.empty()) ANDYX_TRY(append_marker());
  const std::vector<OpenTransaction> open = transactions_.open_transactions();
  for (const OpenTransaction& one : open) markers_.push_back(one.transaction.marker(false));
  if (!open.empty() && !cause.empty()) {
    is_frozen_ = true;  // so that a later attempt lists them too
    writes_.damage.add({RestoreLoss::Kind::kTransactions, log_.owner.describe(),
                        open.front().first_offset, next_, cause});
  }
  while (!markers_.empty()) ANDYX_TRY(append_marker());
  ANDYX_TRY(log_.keeps_positions ? write_positions() : write_cancellations());
  put(log_.owner.row(id_));
  checkpoint_ = {
      .identity = checkpoint_.identity, .is_finished = true, .checked = checkpoint_.checked};
  is_unsaved_ = true;
  if (is_frozen_ || !keeps_checkpoint) drop_checkpoint();
  save();
  return {};
}

// The log ends with a lost record, which stands for the changes after the cut. Subscriptions then
// skip the sequence numbers of later dead letters, and newer ones start at their time of creation.
Status LogWriter::write_positions() {
  Offset offset = 0;
  for (const std::string& bytes : checkpoint_.positions) {
    const auto record = decode_cursor_record(as_byte_span(bytes));
    ANDYX_TRY(record);
    put(due_removed_key(id_), encode_due_key(record->due_removed));
    write(internal_log(id_), make_record_batch(bytes, 1, offset++, time_us_));
  }
  write(internal_log(id_), batch::make_lost_batches(offset, offset + 1, 1, time_us_).front());
  return {};
}

// A topic that is restored without its subscriptions must not deliver cancelled messages either.
Status LogWriter::write_cancellations() {
  Offset offset = 0;
  for (const std::string& bytes : checkpoint_.positions) {
    auto record = decode_cursor_record(as_byte_span(bytes));
    ANDYX_TRY(record);
    std::erase_if(record->changes, [](const auto& each) { return each.cancelled_blocks.empty(); });
    if (record->changes.empty() && !record->skipped) continue;
    const auto kept = encode_cursor_record(record->changes, {}, 0, {}, {}, {}, record->skipped);
    write(internal_log(id_), make_record_batch(as_text(kept), 1, offset++, time_us_));
  }
  return {};
}

void LogWriter::write(storage::LogId log, const SharedBytes& bytes) {
  if (!is_writing_) return;
  writes_.bytes += bytes.size();
  writes_.group.appends.push_back({log, bytes});
}

void LogWriter::put(storage::StatePut row) {
  if (!is_writing_) return;
  writes_.bytes += row.key.size() + (row.value ? row.value->size() : 0);
  writes_.group.puts.push_back(std::move(row));
}

void LogWriter::put(std::string key, std::string value) {
  put({storage::Table::kCursor, std::move(key), std::move(value)});
}

SharedBytes make_record_batch(std::string_view record, MainEpoch epoch, Offset offset,
                              TimeUs time_us) {
  batch::BatchBuilder builder;
  const Status added = builder.add({.payload = record, .time_us = time_us});
  assert(added);
  SharedBytes bytes = builder.build({});
  batch::patch_server_fields(bytes.mutable_data(), epoch, offset, time_us);
  return bytes;
}

}  // namespace andyx::server
