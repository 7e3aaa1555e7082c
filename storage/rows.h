// Puts the shard's rows into a WriteBatch: the one place that says which row a change writes.
// Writer thread, and recovery before it starts.
#pragma once

#include <rocksdb/write_batch.h>

#include <span>
#include <vector>

#include "storage/batch_rows.h"
#include "storage/database.h"
#include "storage/log_table.h"

namespace andyx::storage {

// What is written together: rows, and the batches that they place, which lie in it as data for the
// WAL alone.
struct RoundBatch {
  struct Placed {
    BatchKey key;
    Place place;           // without the file and the record
    bool ends_row = true;  // otherwise, the next batch is in the same extent
  };
  rocksdb::WriteBatch rows;
  std::vector<Placed> placed{};
  IndexEdit index{};

  void clear() {
    rows.Clear();
    placed.clear();
    index = {};
  }
};

// What a group commit adds to the open generation.
struct GenerationDelta {
  std::int64_t batches = 0;
  std::int64_t bytes = 0;
};

class RowWriter {
 public:
  RowWriter(const Database& database, RoundBatch& batch) : database_(database), batch_(batch) {}

  void put_batch(const BatchKey& key, ByteSpan bytes);
  // Does the same, but lets the batch share a row with the previous call's batch if it continues
  // that one. No other row may be put between the two.
  void put_batch_in_extent(const BatchKey& key, Offset base, ByteSpan bytes);
  // The rows of the batches, for the record that begins there, and the seal of the record (see
  // wal_record.h): call it last. Again: the last ones hold.
  void put_places(FileNumber file, std::uint64_t record);
  // Deletes the rows of the open generation's batches that end in [from, to), intact or not,
  // because recovery would find them again. Returns their number and size, as negative values.
  Result<GenerationDelta> delete_batches(Generation open, LogId log, Offset from, Offset to);
  void put_state(const StatePut& put);
  void put_round(const Round& round);
  // If the run is sealed, ShardWriter::commit_task() also changes the log index.
  void put_run(LogId log, const Run& run);
  void delete_run(LogId log, const Run& run);
  void put_edit(IndexEdit edit);                // does the same for all its runs
  void put_run_row(LogId log, const Run& run);  // leaves the log index alone
  void delete_index_row(const std::string& key);
  void put_head(LogId log, const Head& head);
  void put_change(const HeadChange& change, Generation open_generation);
  void put_sealed(Generation generation, const Sealed& sealed);
  void delete_sealed(Generation generation);
  void delete_dropped(LogId log);
  void put_scrub(const ScrubRow& scrub);
  void put_erasure(const ErasureRow& erasure);
  void put_sorted_through(Generation generation);
  void put_lost(LogId log, const std::vector<LostStretch>& lost);  // all that there is
  // Everything that a cut of the open generation writes.
  void put_cut(const std::vector<CutLog>& logs, Generation generation, const Sealed& sealed);

 private:
  void put(Family family, const std::string& key, std::string_view row);
  void put_batch_row(Generation generation, LogId log, std::span<const PlacedBatch> batches);
  void remove(Family family, const std::string& key);

  const Database& database_;
  RoundBatch& batch_;
  std::size_t extent_bytes_ = 0;  // of the batches in the last row
};

}  // namespace andyx::storage
