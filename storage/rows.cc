#include "storage/rows.h"

#include <algorithm>

#include "protocol/base/try.h"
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
      {key,
       {.at = static_cast<std::uint32_t>(batch_.rows.GetDataSize() - bytes.size()),
        .size = static_cast<std::uint32_t>(bytes.size()),
        .head_check = head_check(bytes)}});
}

void RowWriter::put_batch_in_extent(const BatchKey& key, Offset base, ByteSpan bytes) {
  RoundBatch::Placed* const previous = extent_bytes_ == 0 ? nullptr : &batch_.placed.back();
  const bool continues = previous != nullptr && previous->key.log == key.log &&
                         previous->key.last_offset + 1 == base &&
                         extent_bytes_ + bytes.size() <= kMaxExtentBytes;
  if (continues) previous->ends_row = false;
  put_batch(key, bytes);
  batch_.placed.back().place.in_extent = true;  // even alone, so that it is not sorted again
  extent_bytes_ = (continues ? extent_bytes_ : 0) + bytes.size();
}

void RowWriter::put_places(FileNumber file, std::uint64_t record) {
  std::vector<Stretch> batches;
  batches.reserve(batch_.placed.size());
  std::vector<PlacedBatch> of_row;
  for (auto [key, place, ends_row] : batch_.placed) {
    batches.push_back({place.at, place.size});
    place.file = file;
    place.record = record;
    of_row.push_back({key.last_offset, place});
    if (!ends_row) continue;
    put_batch_row(key.generation, key.log, of_row);
    of_row.clear();
  }
  batch_.rows.PutLogData(make_seal(batch_.rows.Data(), batches)).PermitUncheckedError();
}

void RowWriter::put_batch_row(Generation generation, LogId log,
                              std::span<const PlacedBatch> batches) {
  if (batches.empty()) return;
  put(Family::kLog, encode_key({generation, log, batches.back().last}), encode_batch_row(batches));
}

// What remains of an extent before and after the range gets a row each.
Result<GenerationDelta> RowWriter::delete_batches(Generation open, LogId log, Offset from,
                                                  Offset to) {
  GenerationDelta delta;
  std::vector<PlacedBatch> batches;
  const auto visit = [&](std::string_view key, std::string_view row) {
    const auto at = decode_batch_key(key);
    if (!at || !decode_batch_row(at->last_offset, row, batches)) return at.has_value();
    const auto first = std::ranges::lower_bound(batches, from, {}, &PlacedBatch::last);
    const auto end = std::ranges::lower_bound(batches, to, {}, &PlacedBatch::last);
    if (first >= end) return false;
    remove(Family::kLog, std::string(key));
    put_batch_row(open, log, {batches.begin(), first});
    put_batch_row(open, log, {end, batches.end()});
    for (const PlacedBatch& batch : std::span(first, end)) {
      --delta.batches;
      delta.bytes -= batch.place.size;
    }
    return true;
  };
  ANDYX_TRY(database_.visit_rows_from(Family::kLog, encode_key({open, log, from}), visit,
                                      run_prefix(open, log)));
  return delta;
}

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
  put(Family::kIndex, run_key(run.generation, log, run.first), encode_run(run));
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

void RowWriter::put_sorted_through(Generation generation) {
  put(Family::kHead, tagged_key(kSortedTag, 0), encode_row(std::uint64_t{generation}));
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
