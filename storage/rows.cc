#include "storage/rows.h"

#include "storage/wal_record.h"

namespace andyx::storage {
namespace {

rocksdb::Slice slice(std::string_view text) { return {text.data(), text.size()}; }

}  // namespace

// The additions to a WriteBatch fail only on a size over 4 GiB or a null family: bugs of ours.
void RowWriter::put(Family family, const std::string& key, std::string_view row) {
  batch_.rows.Put(database_.family(family), key, slice(row)).PermitUncheckedError();
}

void RowWriter::remove(Family family, const std::string& key) {
  batch_.rows.Delete(database_.family(family), key).PermitUncheckedError();
}

void RowWriter::put_batch(const BatchKey& key, ByteSpan bytes) {
  batch_.rows.PutLogData({reinterpret_cast<const char*>(bytes.data()), bytes.size()})
      .PermitUncheckedError();
  batch_.placed.push_back(
      {.key = encode_key(key),
       .at = static_cast<std::uint32_t>(batch_.rows.GetDataSize() - bytes.size()),
       .size = static_cast<std::uint32_t>(bytes.size()),
       .head_check = head_check(bytes)});
}

void RowWriter::put_places(FileNumber file, std::uint64_t record) {
  std::vector<Stretch> batches;
  batches.reserve(batch_.placed.size());
  for (const RoundBatch::Placed& batch : batch_.placed) {
    batches.push_back({batch.at, batch.size});
    put(Family::kLog, batch.key,
        encode_place({.file = file,
                      .record = record,
                      .at = batch.at,
                      .size = batch.size,
                      .head_check = batch.head_check}));
  }
  batch_.rows.PutLogData(make_seal(batch_.rows.Data(), batches)).PermitUncheckedError();
}

void RowWriter::delete_batch(const BatchKey& key) { remove(Family::kLog, encode_key(key)); }

void RowWriter::put_state(const StatePut& put) {
  rocksdb::ColumnFamilyHandle* family = database_.family(put.table);
  if (put.value) {
    batch_.rows.Put(family, put.key, *put.value).PermitUncheckedError();
  } else {
    batch_.rows.Delete(family, put.key).PermitUncheckedError();
  }
}

void RowWriter::put_round(const Round& round) {
  put(Family::kHead, round_key(), encode_row(round));
}

void RowWriter::put_run(LogId log, const Run& run) {
  put_run_row(log, run);
  batch_.index.added.push_back({log, 0, run});
}

void RowWriter::put_run_row(LogId log, const Run& run) {
  Run row = run;
  if (!database_.has_format(Format::kKafkaBatches)) row.max_time_us = kUnknownMaxTime;
  put(Family::kIndex, run_key(run.generation, log, run.first), encode_run(row));
}

void RowWriter::delete_run(LogId log, const Run& run) {
  delete_index_row(run_key(run.generation, log, run.first));
  batch_.index.removed.push_back({log, 0, run});
}

void RowWriter::put_edit(IndexEdit edit) {
  for (const auto& [log, level, run] : edit.removed) {
    if (level == 0) delete_index_row(run_key(run.generation, log, run.first));
  }
  for (const auto& [log, level, run] : edit.added) {
    if (level == 0) put_run_row(log, run);
  }
  batch_.index = std::move(edit);
}

void RowWriter::delete_index_row(const std::string& key) { remove(Family::kIndex, key); }

void RowWriter::put_head(LogId log, const Head& head) {
  put(Family::kHead, tagged_key(kHeadTag, log), encode_row(head));
}

void RowWriter::put_change(const HeadChange& change, Generation open_generation) {
  if (change.dropped) {
    remove(Family::kHead, tagged_key(kHeadTag, change.log));
    remove(Family::kHead, tagged_key(kStartTag, change.log));
    put(Family::kHead, tagged_key(kDroppedTag, change.log),
        encode_row(std::uint64_t{open_generation}));
  } else {
    put(Family::kHead, tagged_key(kStartTag, change.log), encode_row(change.start));
  }
}

void RowWriter::put_sealed(Generation generation, const Sealed& sealed) {
  put(Family::kHead, tagged_key(kSealedTag, generation), encode_row(sealed));
}

void RowWriter::delete_sealed(Generation generation) {
  remove(Family::kHead, tagged_key(kSealedTag, generation));
}

void RowWriter::put_lost(LogId log, const std::vector<LostStretch>& lost) {
  const std::string key = tagged_key(kLostTag, log);
  if (lost.empty())
    remove(Family::kHead, key);
  else
    put(Family::kHead, key, encode_row(lost));
}

void RowWriter::put_scrub(const ScrubRow& scrub) {
  put(Family::kHead, tagged_key(kScrubTag, 0), encode_row(scrub));
}

void RowWriter::put_erasure(const ErasureRow& erasure) {
  put(Family::kHead, tagged_key(kErasureTag, 0), encode_row(erasure));
}

void RowWriter::delete_dropped(LogId log) { remove(Family::kHead, tagged_key(kDroppedTag, log)); }

void RowWriter::put_cut(const std::vector<CutLog>& logs, Generation generation,
                        const Sealed& sealed) {
  for (const CutLog& log : logs) {
    for (const Run& run : log.runs) put_run_row(log.log, run);
    put_head(log.log, log.head);
  }
  put_sealed(generation, sealed);
}

}  // namespace andyx::storage
