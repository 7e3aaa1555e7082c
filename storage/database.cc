#include "storage/database.h"

#include <rocksdb/convenience.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <algorithm>
#include <cstdio>

#include "protocol/base/open_database.h"
#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "storage/batch_cursor.h"
#include "storage/database_options.h"
#include "storage/dead_generation_filter.h"
#include "storage/files/twin_rows.h"
#include "storage/rocksdb_error.h"
#include "storage/row_codec.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kComparedTables = 24;
// RocksDB slows the writer down at four times as many (database_options.cc).
constexpr std::uint64_t kUrgentLevel0Tables = 16;

bool is_compaction_behind(rocksdb::DB& db,
                          const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
  return std::ranges::any_of(families, [&db](rocksdb::ColumnFamilyHandle* family) {
    std::string tables;
    return db.GetProperty(family, rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &tables) &&
           std::stoull(tables) >= kUrgentLevel0Tables;
  });
}

class Listener final : public rocksdb::EventListener {
 public:
  Listener(DatabaseEvents events, std::atomic<bool>& tables_changed,
           std::shared_ptr<rocksdb::Cache> cache, IteratorPool& iterators)
      : events_(std::move(events)),
        tables_changed_(tables_changed),
        cache_(std::move(cache)),
        iterators_(iterators) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    // A compaction without room: the tables stay as they are, and it is tried again.
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsNoSpace()) {
      *error = rocksdb::Status::OK();
      return;
    }
    events_.failed(error->ToString());
  }
  // Never resume by itself: after a failed write nobody knows what the disk holds.
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status error,
                            bool* auto_recovery) override {
    *auto_recovery = false;
    if (!error.ok()) events_.failed(error.ToString());
  }
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    iterators_.clear();
    drop_stale_blocks(*db);
    tables_changed_ = true;
    events_.flushed();
  }
  void OnCompactionCompleted(rocksdb::DB* /*db*/,
                             const rocksdb::CompactionJobInfo& /*job*/) override {
    iterators_.clear();
  }
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo&) override {
    tables_changed_ = true;
  }

 private:
  // RocksDB keeps the blocks of deleted tables until the cache is full, so even a small database
  // would fill it over time. They cannot be dropped alone, but the others are soon read again.
  void drop_stale_blocks(rocksdb::DB& db) {
    const std::size_t cached = cache_->GetUsage();
    if (cached <= 2 * table_bytes_) return;  // asking RocksDB visits all tables
    std::uint64_t bytes = 0;
    if (!db.GetAggregatedIntProperty(rocksdb::DB::Properties::kTotalSstFilesSize, &bytes)) return;
    table_bytes_ = bytes;
    if (cached > 2 * bytes) cache_->EraseUnRefEntries();
  }

  DatabaseEvents events_;
  std::atomic<bool>& tables_changed_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  IteratorPool& iterators_;
  std::atomic<std::uint64_t> table_bytes_{0};  // when they were last added up
};

rocksdb::ReadOptions read_options(Caching caching) {
  rocksdb::ReadOptions options;
  options.fill_cache = caching == Caching::kOn;
  options.background_purge_on_iterator_cleanup = true;  // else files are deleted on this thread
  return options;
}

// The key of an extent can be past the end of a run that was shortened.
std::string end_of_rows(Generation generation, LogId log) {
  return encode_key({generation, log, kNoOffset});
}

bool names_table(const rocksdb::Status& status) { return status.ToString().contains(".sst"); }

// Undoes one DisableFileDeletions(). RocksDB 9 has removed the parameter.
template <typename Db>
void enable_file_deletions(Db& db) {
  if constexpr (requires { db.EnableFileDeletions(false); })
    db.EnableFileDeletions(false).PermitUncheckedError();
  else
    db.EnableFileDeletions().PermitUncheckedError();
}

}  // namespace

std::string Database::table_name(std::uint64_t number) {
  char name[32];
  std::snprintf(name, sizeof name, "/%06llu.sst", static_cast<unsigned long long>(number));
  return name;
}

std::shared_ptr<files::TwinFiles> Database::twin_files_of(std::shared_ptr<rocksdb::FileSystem> fs,
                                                          const DatabaseOptions& options) {
  return std::make_shared<files::TwinFiles>(
      std::move(fs),
      files::TwinPlace{
          .directory = options.path,
          .copy = files::copy_path(options.path),
          .compared_tables = options.compares_all_tables ? SIZE_MAX : kComparedTables});
}

Result<std::unique_ptr<Database>> Database::open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                 const DatabaseOptions& options,
                                                 DatabaseEvents events) {
  std::unique_ptr<Database> database(new Database);
  const auto files = twin_files_of(std::move(fs), options);
  auto mended = files->heal();
  if (!mended) return std::unexpected(mended.error());
  database->files_ = files;
  database->mended_ = std::move(*mended);
  events.failed = [files, failed = std::move(events.failed)](const std::string& why) {
    failed(why);
    const bool damage = why.starts_with("Corruption") || why.starts_with("IO error");
    if (damage) files->mend(false, why);  // so that the next start goes well
  };
  auto segments = Segments::open(files, options.path, options.segments_path, events.segment_kept);
  if (!segments) return std::unexpected(segments.error());
  database->segments_ = std::move(*segments);
  if (options.direct_io) database->segments_->allow_direct_io();
  database->table_pace_->budget = options.background;
  if (options.background) database->segments_->pace_tables(database->table_pace_);
  database->env_ = rocksdb::NewCompositeEnv(database->segments_);
  database->cache_ = rocksdb::NewLRUCache(options.cache_bytes);
  database->filter_ = std::make_shared<DeadGenerationFilter>();
  const auto listener = std::make_shared<Listener>(std::move(events), database->tables_changed_,
                                                   database->cache_, database->iterators_);
  rocksdb::Status status;
  for (bool again = true; again;) {
    status = open_database(database->db_, database_options(options, database->env_.get(), listener),
                           options.path,
                           family_descriptors(options, database->cache_, database->filter_.get()),
                           &database->families_);
    // heal() has not read the older tables.
    const auto repaired = status.IsCorruption() || names_table(status)
                              ? files->mend(true, status.ToString())
                              : files::Mended();
    database->mended_.insert(database->mended_.end(), repaired.begin(), repaired.end());
    again = !repaired.empty();
  }
  if (!status.ok()) return rocksdb_error(status, "open " + options.path);
  database->segments_->release_recovered();
  return database;
}

Database::~Database() { (void)close(); }

Status Database::check_tables() {
  auto status = db_->VerifyChecksum();
  if (files::mended(*files_, status)) status = db_->VerifyChecksum();
  if (!status.ok()) return rocksdb_error(status, "read all tables");
  return {};
}

Status Database::close() {
  if (!db_) return {};
  iterators_.clear();
  for (rocksdb::ColumnFamilyHandle* handle : families_) {
    db_->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  }
  families_.clear();
  const auto status = db_->Close();
  db_.reset();
  if (!status.ok()) return rocksdb_error(status, "close");
  return {};
}

Result<bool> Database::start_flush_of_all() {
  rocksdb::FlushOptions options;
  options.wait = false;
  table_pace_->is_urgent = unflushed_memtables() > 0 || is_compaction_behind(*db_, families_);
  options.allow_write_stall = true;  // bounded by our own back-pressure; without it Flush may block
  const auto status = db_->Flush(options, families_);
  if (status.IsTryAgain()) return false;
  if (!status.ok()) return rocksdb_error(status, "start a flush");
  return true;
}

Status Database::flush_all() {
  table_pace_->is_urgent = true;
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  const auto status = db_->Flush(options, families_);
  if (!status.ok()) return rocksdb_error(status, "flush");
  return {};
}

std::uint32_t Database::unflushed_memtables() {
  std::uint64_t most = 0;
  for (rocksdb::ColumnFamilyHandle* handle : families_) {
    std::uint64_t count = 0;
    db_->GetIntProperty(handle, rocksdb::DB::Properties::kNumImmutableMemTable, &count);
    most = std::max(most, count);
  }
  return static_cast<std::uint32_t>(most);
}

Result<batch::Header> check_batch(const BatchKey& key, const std::optional<Place>& place,
                                  const Result<SharedBytes>& bytes) {
  Result<batch::Header> header =
      bytes ? batch::read_header(bytes->span()) : std::unexpected(bytes.error());
  if (!header) return header;
  if (header->size_bytes != bytes->size() || header->last_offset() != key.last_offset ||
      (place && !head_is_whole(*place, bytes->span()))) {
    header = fail(ErrorCode::kCorrupt, "its header is corrupt");
  } else if (Status whole = batch::verify_checksum(bytes->span(), *header); !whole) {
    header = std::unexpected(whole.error());
  }
  return header;
}

IteratorPool::Lease Database::iterator(Family which, std::string_view first,
                                       std::string_view end) const {
  // Each generation has its own table of batch rows.
  const Generation region = which == Family::kLog ? get_big<Generation>(first, 0) : 0;
  return iterators_.take(*db_, read_options(Caching::kOn), {family(which), region}, end);
}

bool Database::reads(LogId log, const Run& run, Offset from) const {
  const std::string upper = end_of_rows(run.generation, log);
  const rocksdb::Slice upper_slice(upper);
  rocksdb::ReadOptions options = read_options(Caching::kOff);
  options.iterate_upper_bound = &upper_slice;
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options, family(Family::kLog)));
  it->Seek(encode_key({run.generation, log, from}));
  return it->status().ok();
}

// Rows lie in blocks, in their order.
Offset Database::readable_from(LogId log, const Run& run, Offset from) {
  Offset damaged = from, whole = run.end;
  for (Offset step = 1; step < run.end - damaged; step *= 2) {
    if (reads(log, run, damaged + step)) {
      whole = damaged + step;
      break;
    }
    damaged += step;
  }
  while (whole - damaged > 1) {
    const Offset middle = damaged + (whole - damaged) / 2;
    (reads(log, run, middle) ? whole : damaged) = middle;
  }
  // RocksDB's index says roughly where blocks begin: the batch there may begin before.
  Run rest = run;
  rest.first = whole;
  (void)visit_places(
      log, rest, [&, found = false](Offset, const std::optional<Place>& place) mutable {
        if (std::exchange(found, true) || !place) return;
        const auto bytes = segments_->read(*place);
        const auto header =
            bytes ? batch::read_header(bytes->span()) : std::unexpected(bytes.error());
        if (header && head_is_whole(*place, bytes->span()))
          whole = std::clamp(header->base_offset, from + 1, whole);
      });
  return whole;
}

Status Database::visit_batch_rows(LogId log, const Run& run, const BatchRowVisit& visit) const {
  std::vector<PlacedBatch> batches;
  return visit_rows_from(
      Family::kLog, encode_key({run.generation, log, run.first}),
      [&](std::string_view key, std::string_view row) {
        const auto at = decode_batch_key(key);
        if (!at) return false;
        if (!decode_batch_row(at->last_offset, row, batches) &&
            (at->last_offset >= run.end || !visit(at->last_offset, std::nullopt, row.size())))
          return false;
        for (const auto& [last, place] : batches) {
          if (last >= run.end || (last >= run.first && !visit(last, place, place.size)))
            return false;
        }
        return at->last_offset + 1 < run.end;
      },
      run_prefix(run.generation, log), Caching::kOn);
}

Status Database::visit_places(
    LogId log, const Run& run,
    const std::function<void(Offset last, const std::optional<Place>&)>& visit) {
  return visit_batch_rows(log, run,
                          [&](Offset last, const std::optional<Place>& place, std::size_t) {
                            visit(last, place);
                            return true;
                          });
}

Status Database::visit_sizes(LogId log, const Run& run,
                             const std::function<void(Offset last, std::size_t bytes)>& visit) {
  return visit_batch_rows(log, run,
                          [&](Offset last, const std::optional<Place>&, std::size_t bytes) {
                            visit(last, bytes);
                            return true;
                          });
}

Status Database::visit_batches_from(Generation generation, const AnyBatchVisit& visit) {
  FileNumber prefetched = 0;
  std::vector<PlacedBatch> batches;
  return visit_rows_from(Family::kLog, encode_key({generation, 0, 0}),
                         [&](std::string_view key, std::string_view row) {
                           const auto at = decode_batch_key(key);
                           if (!at || !decode_batch_row(at->last_offset, row, batches))
                             return visit(at, std::nullopt, batch_in_row(row));
                           if (const FileNumber file = batches.front().place.file;
                               file > prefetched)
                             segments_->prefetch_all(prefetched = file);
                           return std::ranges::all_of(batches, [&](const PlacedBatch& batch) {
                             return visit(BatchKey{at->generation, at->log, batch.last},
                                          batch.place, segments_->read(batch.place));
                           });
                         });
}

Result<std::vector<RunRow>> Database::runs_of(Generation generation) const {
  std::vector<RunRow> rows;
  bool decoded = true;
  ANDYX_TRY(visit_rows(Family::kIndex, run_prefix(generation),
                       [&](std::string_view key, std::string_view row) {
                         const auto run = decode_run(key, row);
                         if (run) rows.push_back(*run);
                         return decoded = run.has_value();
                       }));
  if (decoded) return rows;
  return fail(ErrorCode::kCorrupt,
              "an index row of generation " + std::to_string(generation) + " is corrupt");
}

bool Database::has_run(const RunRow& row) const {
  bool has = false;
  (void)visit_rows(Family::kIndex, run_key(row.run.generation, row.log, row.run.first),
                   [&](std::string_view, std::string_view now) {
                     has = now == encode_run(row.run);
                     return false;
                   });
  return has;
}

Result<std::optional<std::string>> Database::get(Table table, std::string_view key) const {
  std::string value;
  const auto status = files::get_row(*db_, family(table), *files_, key, value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return rocksdb_error(status, "read a state key");
  return value;
}

Status Database::visit_rows(Family which, std::string_view prefix, const RowVisit& visit) const {
  return visit_rows_from(which, prefix, visit, prefix);
}

Status Database::visit_rows_from(Family which, std::string_view first, const RowVisit& visit,
                                 std::string_view prefix, Caching caching) const {
  // Without an upper bound, RocksDB steps over all deleted keys that follow the prefix.
  std::string end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (!end.empty()) ++end.back();
  const rocksdb::Slice end_slice(end);
  rocksdb::ReadOptions options = read_options(caching);
  if (!end.empty()) options.iterate_upper_bound = &end_slice;
  first = std::max(prefix, first);
  const bool reuses_iterator =
      caching == Caching::kOn && !end.empty() && (which == Family::kLog || which == Family::kIndex);
  const auto open = [&] { return iterator(which, first, end); };
  const auto status = reuses_iterator
                          ? files::visit_rows(*files_, open, first, visit)
                          : files::visit_rows(*db_, family(which), *files_, options, first, visit);
  if (!status.ok()) return rocksdb_error(status, "read rows");
  return {};
}

std::vector<Database::LogFile> Database::log_files() {
  std::vector<rocksdb::LiveFileMetaData> files;
  db_->GetLiveFilesMetaData(&files);
  std::vector<LogFile> out;
  for (const auto& file : files) {
    if (file.column_family_name != rocksdb::kDefaultColumnFamilyName) continue;
    const auto lowest = decode_batch_key(file.smallestkey);
    const auto highest = decode_batch_key(file.largestkey);
    if (!lowest || !highest) continue;
    out.push_back({.lowest = lowest->generation,
                   .highest = highest->generation,
                   .bytes = file.size,
                   .name = table_name(file.file_number).substr(1),
                   .is_settled = file.level > 0 && !file.being_compacted});
  }
  std::ranges::sort(out, {}, &LogFile::lowest);
  return out;
}

Status Database::delete_log_files(std::span<const LogFile> files) {
  if (files.empty()) return {};
  std::vector<std::string> keys;
  for (const LogFile& file : files) {
    keys.push_back(encode_key({file.lowest, 0, 0}));
    keys.push_back(encode_key({file.highest, ~LogId{0}, ~Offset{0}}));
  }
  const std::vector<rocksdb::Slice> slices(keys.begin(), keys.end());
  std::vector<rocksdb::RangePtr> ranges;
  for (std::size_t i = 0; i < slices.size(); i += 2)
    ranges.emplace_back(&slices[i], &slices[i + 1]);
  iterators_.clear();  // so that the files are deleted immediately, unless they are being read
  const auto status =
      rocksdb::DeleteFilesInRanges(db_.get(), family(Family::kLog), ranges.data(), ranges.size());
  iterators_.clear();
  if (!status.ok()) return rocksdb_error(status, "delete log files");
  return {};
}

Status Database::merge_log_files(std::span<const LogFile> files,
                                 const std::set<Generation>& living) {
  std::vector<std::string> names;
  names.reserve(files.size());
  for (const LogFile& file : files) names.push_back("/" + file.name);
  table_pace_->unpaced_thread = std::this_thread::get_id();
  filter_->keep_only(files.front().lowest, files.back().highest, living);
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kNoCompression;
  // If the MANIFEST cannot be written, RocksDB 7 deletes the new table, although one copy of the
  // MANIFEST may already name it. The shard must then stop without deleting anything.
  db_->DisableFileDeletions().PermitUncheckedError();
  const auto status = db_->CompactFiles(options, family(Family::kLog), names, 1);
  iterators_.clear();
  if (status.IsIOError() && !names_table(status)) return rocksdb_error(status, "merge tables");
  enable_file_deletions(*db_);
  if (status.ok()) return {};
  return fail(ErrorCode::kOverloaded, "cannot merge tables: " + status.ToString());
}

void Database::cancel_compactions() { rocksdb::CancelAllBackgroundWork(db_.get(), false); }

// RocksDB adds up all tables to answer, so it is asked only after a change.
std::uint64_t Database::disk_bytes() {
  std::uint64_t bytes = 0;
  if (tables_changed_.exchange(false) &&
      db_->GetAggregatedIntProperty(rocksdb::DB::Properties::kTotalSstFilesSize, &bytes))
    table_bytes_ = bytes;
  return segments_->bytes() + table_bytes_;
}

}  // namespace andyx::storage
