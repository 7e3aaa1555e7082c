// What happens between RocksDB's own recovery and the first request: heads are loaded, what was
// written since the last cut is checked batch by batch, and all is held against the watermark. What
// is missing or damaged costs its own offsets (LostStretch), and nothing else. Runs on the opening
// thread, before the shard has any other. See docs/internals/storage.md, "Recovery".
#pragma once

#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "storage/database.h"
#include "storage/log_table.h"
#include "storage/rocksdb_shard.h"
#include "storage/watermark.h"

namespace andyx::storage {

class Recovery {
 public:
  // `mark`: nothing in a directory that is being formatted, or whose watermark is damaged.
  Recovery(Database& database, LogTable& table, std::optional<MarkFound> mark,
           RecoveryReport& report)
      : database_(database), table_(table), mark_(std::move(mark)), report_(report) {}

  // Whole records of the WAL were lost, the first of them in this round. `older_wal_bytes` is the
  // synced size of the older WAL files that were given up, which no later row accounts for.
  void records_gone(std::uint64_t first_round, bool may_lack_appends,
                    std::uint64_t older_wal_bytes) {
    first_gone_round_ = first_round;
    may_lack_appends_ = may_lack_appends;
    older_wal_bytes_ = older_wal_bytes;
  }

  // The database was salvaged: any row may be gone. All batches are read, and what the rows of
  // generations and heads say follows from them.
  void salvaged() { salvaged_ = true; }

  // Fills the table and seals what was recovered; the next generation is open then. The round that
  // recovery itself wrote. kCorrupt, kIo: the database cannot be read. Without `accepts_loss`, it
  // fails with kDataLoss and writes nothing if an unsealed generation lacks a segment.
  Result<Round> run(bool accepts_loss);
  bool lacks_segment() const { return lacks_segment_; }

  // Returns the intact sources of corrupt copies, which are lost until the caller restores them.
  // They are at most one generation.
  std::vector<LogAppend> take_corrupt_copies() { return std::move(corrupt_copies_); }

 private:
  struct Known {
    std::optional<Head> head;
    Offset start = 0;
  };
  struct Scanned {
    Head head;
    RunList runs;           // in generations that were not sealed
    bool headless = false;  // no row says where it begins
  };

  Status load_heads();
  Status load_head_row(std::string_view key, std::string_view row);
  Status scan_unsealed();
  Status scan_batch(const BatchKey& key, const std::optional<Place>& place,
                    const Result<SharedBytes>& bytes);
  Result<SharedBytes> read_again(const BatchKey& key, const Place& place, bool is_copy);
  Status check_segment(const Place& place);
  Scanned& scanned(LogId log);
  void forget_replaced_losses();
  void find_gaps();
  void lose(LogId log, const Head& before, Offset from, Offset to);
  void find_lost_ends();
  void lose_end(LogId log, Offset end);
  Status check_sealed_files();
  Status lose_unplaced(Generation generation, bool has_table);
  void restore();
  void report_losses();
  bool log_index_is_valid() const;
  Result<Round> seal();

  Database& database_;
  LogTable& table_;
  const std::optional<MarkFound> mark_;
  RecoveryReport& report_;
  std::optional<std::uint64_t> first_gone_round_;
  std::uint64_t older_wal_bytes_ = 0;
  bool may_lack_appends_ = true;
  bool salvaged_ = false;
  bool accepts_loss_ = false;
  bool lacks_segment_ = false;

  Round round_;
  Generation first_unsealed_ = 0;
  std::unordered_map<LogId, Known> known_;
  std::unordered_map<LogId, Generation> dropped_;
  std::map<Generation, Sealed> sealed_;
  std::map<Generation, Sealed> unsealed_;  // as found: what was written since the last cut
  std::unordered_map<LogId, Scanned> scanned_;
  std::vector<LostStretch> lost_;
  std::vector<LogAppend> corrupt_copies_;
  std::size_t source_lookups_ = 0;
  FileNumber uncached_ = 0;
  // During a salvage, the generation in which each of the last entries of lost_ was found.
  std::vector<Generation> lost_in_;
};

}  // namespace andyx::storage
