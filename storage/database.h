// The RocksDB under a shard: opening it with our options, its column families, and reading batches
// and rows from it. Owns the RocksDB; everything here may be called from any thread, writes from
// the writer thread only. Holds no state of the shard.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/db.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/batch/run_writer.h"
#include "storage/files/twin_files.h"
#include "storage/iterator_pool.h"
#include "storage/keys.h"
#include "storage/segments.h"

namespace andyx::storage {

enum class Family : std::uint8_t { kLog, kIndex, kHead, kMeta, kCursor };

struct DatabaseOptions {
  std::string path;
  std::string segments_path;  // see Segments
  bool create = false;
  std::size_t generation_bytes = 0;
  bool direct_io = false;
  std::size_t cache_bytes = 0;
  bool compares_all_tables = false;                // with their mirrors, and not only the newest
  std::shared_ptr<BackgroundBudget> background{};  // null: tables are written at full speed
};

struct DatabaseEvents {
  std::function<void(const std::string& why)> failed;  // a background error; any thread
  std::function<void()> flushed;                       // a flush ended; a RocksDB thread
  std::function<void()> segment_kept;                  // see Segments; a RocksDB thread
};

// Whether the blocks that a read of rows loads stay in the cache.
enum class Caching : std::uint8_t { kOff, kOn };

class DeadGenerationFilter;

// Returns the header of a batch that was read, if it is intact and is the one that its row names.
Result<batch::Header> check_batch(const BatchKey& key, const std::optional<Place>& place,
                                  const Result<SharedBytes>& bytes);

class Database {
 public:
  static Result<std::unique_ptr<Database>> open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                const DatabaseOptions& options,
                                                DatabaseEvents events);
  // Makes a database that open() takes of what is left of one that it does not take: of all tables
  // and WAL files that RocksDB can still read to their end.
  static Status salvage(std::shared_ptr<rocksdb::FileSystem> fs, const DatabaseOptions& options);
  ~Database();

  // Reads all tables. kCorrupt: one of them is damaged in both of its copies.
  Status check_tables();

  rocksdb::DB& db() { return *db_; }
  rocksdb::ColumnFamilyHandle* family(Family family) const {
    return families_[static_cast<std::size_t>(family)];
  }
  rocksdb::ColumnFamilyHandle* family(Table table) const {
    return family(table == Table::kMeta ? Family::kMeta : Family::kCursor);
  }

  // Starts a flush of all families; false: RocksDB asks to try again later.
  Result<bool> start_flush_of_all();
  Status flush_all();                   // and waits
  std::uint32_t unflushed_memtables();  // sealed, of the family that has most

  struct Damage {
    Offset from = 0, to = 0;
  };
  // Adds the batches of `run` to `out`, from the one that holds `next` on, and moves `next` past
  // them. It stops before a batch with which `out` would exceed `max_bytes`, unless `out` is empty,
  // and before a later first batch that begins below `next`. Each batch is checked (checksum,
  // contiguity) before. Returns kCorrupt when it reaches one that is corrupt or missing; `damage`
  // then has the offsets that this costs. If `throttled` is not null, it waits for the ReadPace,
  // adds the time to it, and stops early once that has reached ReadPace::kMaxWait.
  Status read_run(LogId log, const Run& run, Offset& next, std::size_t max_bytes,
                  batch::RunWriter& out, Damage& damage, ReadPace::Duration* throttled = nullptr);
  // Works like read_run(), but calls `visit` with each batch until it returns false. Batches are
  // read together, up to `read_ahead_bytes`.
  using BatchVisit = std::function<bool(const BatchKey& key, const SharedBytes& batch)>;
  Status visit_run(LogId log, const Run& run, Offset from, std::size_t read_ahead_bytes,
                   const BatchVisit& visit, Damage& damage);
  // Calls `visit` with every batch from the first of `generation` on, in the order of the keys,
  // until it says false. Nothing is checked. `place`: none where it lies in its row. `batch`: what
  // reading it gave.
  using AnyBatchVisit =
      std::function<bool(const std::optional<BatchKey>& key, const std::optional<Place>& place,
                         const Result<SharedBytes>& batch)>;
  Status visit_batches_from(Generation generation, const AnyBatchVisit& visit);
  // Calls `visit` with what the rows specify about each batch of `run`, until it returns false.
  using BatchRowVisit =
      std::function<bool(Offset last, const std::optional<Place>& place, std::size_t bytes)>;
  Status visit_batch_rows(LogId log, const Run& run, const BatchRowVisit& visit) const;
  // Calls `visit` with the last offset of every batch of `run`, and where it lies.
  Status visit_places(LogId log, const Run& run,
                      const std::function<void(Offset last, const std::optional<Place>&)>& visit);
  // Does the same with the size of each batch.
  Status visit_sizes(LogId log, const Run& run,
                     const std::function<void(Offset last, std::size_t bytes)>& visit);

  Result<std::vector<RunRow>> runs_of(Generation generation) const;
  // Whether the index has that row, just so.
  bool has_run(const RunRow& row) const;

  Result<std::optional<std::string>> get(Table table, std::string_view key) const;

  // Calls `visit` with each row of `family` whose key starts with `prefix`, in order, until it
  // answers false.
  using RowVisit = std::function<bool(std::string_view key, std::string_view row)>;
  Status visit_rows(Family family, std::string_view prefix, const RowVisit& visit) const;
  // The same from `first` on. An empty `prefix` matches every key.
  Status visit_rows_from(Family family, std::string_view first, const RowVisit& visit,
                         std::string_view prefix = {}, Caching caching = Caching::kOff) const;

  // Log files as [lowest, highest] generation with their bytes.
  struct LogFile {
    Generation lowest = 0, highest = 0;
    std::uint64_t bytes = 0;
    std::string name{};
    bool is_settled = false;  // RocksDB has moved it to its final level, so it can be deleted
  };
  std::vector<LogFile> log_files();  // by their lowest generation
  Segments& segments() { return *segments_; }
  // RocksDB's files but the WAL files are there twice, the second time in files::copy_path. What
  // was mended when it was opened: a line for each file. And the way to look through all of them.
  const files::Mended& mended() const { return mended_; }
  files::TwinFiles& twin_files() { return *files_; }
  Status delete_log_files(std::span<const LogFile> files);
  // Replaces neighboring log files with one that has only the rows of `living`. One thread.
  Status merge_log_files(std::span<const LogFile> files, const std::set<Generation>& living);
  std::uint64_t disk_bytes();

  std::uint64_t cache_bytes() const { return cache_->GetUsage(); }
  void limit_cache(std::size_t bytes) { cache_->SetCapacity(bytes); }

  void cancel_compactions();  // permanently; it does not wait
  // Stops background work and closes; RocksDB's own error when it has one.
  Status close();

 private:
  Database() = default;

  static std::string table_name(std::uint64_t number);  // with a leading slash
  static std::shared_ptr<files::TwinFiles> twin_files_of(std::shared_ptr<rocksdb::FileSystem> fs,
                                                         const DatabaseOptions& options);

  // Returns a reused iterator for a read of the rows from `first` to `end`.
  IteratorPool::Lease iterator(Family family, std::string_view first, std::string_view end) const;
  class RunReader;

  // Whether a row of `run` from `from` on can be read, or there is none.
  bool reads(LogId log, const Run& run, Offset from) const;
  // The rows at `from` are damaged in both copies: the first offset behind them.
  Offset readable_from(LogId log, const Run& run, Offset from);

  std::shared_ptr<files::TwinFiles> files_;
  files::Mended mended_;
  std::atomic<bool> tables_changed_{true};
  std::atomic<std::uint64_t> table_bytes_{0};
  std::shared_ptr<rocksdb::Cache> cache_;
  std::shared_ptr<DeadGenerationFilter> filter_;
  std::shared_ptr<Segments> segments_;
  const std::shared_ptr<TablePace> table_pace_ = std::make_shared<TablePace>();
  mutable IteratorPool iterators_;
  std::unique_ptr<rocksdb::Env> env_;  // outlives db_
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
};

}  // namespace andyx::storage
