#include "raft/store/store_database.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <iterator>

#include "protocol/base/open_database.h"
#include "raft/store/store_error.h"
#include "storage/files/twin_rows.h"

namespace andyx::raft {
namespace {

constexpr std::size_t kMemtableBytes = 16 << 20;

class Listener final : public rocksdb::EventListener {
 public:
  explicit Listener(StoreDatabase::Failed failed) : failed_(std::move(failed)) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    // A compaction without room: the tables stay as they are, and it is tried again.
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsNoSpace()) {
      *error = rocksdb::Status::OK();
      return;
    }
    failed_(*error);
  }
  // Never resume by itself: after a failed write nobody knows what the disk holds.
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status error,
                            bool* auto_recovery) override {
    *auto_recovery = false;
    if (!error.ok()) failed_(error);
  }

 private:
  const StoreDatabase::Failed failed_;
};

rocksdb::Options database_options(rocksdb::Env* env, bool create, StoreDatabase::Failed failed) {
  rocksdb::Options options;
  options.env = env;
  options.create_if_missing = create;
  options.error_if_exists = create;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  // What was recovered is in tables and synced before anybody relies on it; nor does a torn WAL
  // stay in front of the new one.
  options.avoid_flush_during_recovery = false;
  options.allow_fallocate = false;                  // else each WAL takes 1.1 times the memtable
  options.allow_concurrent_memtable_write = false;  // one writer
  options.enable_write_thread_adaptive_yield = false;
  options.write_buffer_size = kMemtableBytes;
  options.arena_block_size = 1 << 20;
  options.max_write_buffer_number = 4;
  options.compression = rocksdb::kNoCompression;
  options.ttl = 0;
  options.periodic_compaction_seconds = 0;
  options.max_open_files = 64;
  options.max_background_jobs = 2;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  options.max_log_file_size = 1 << 20;
  options.keep_log_file_num = 4;
  options.recycle_log_file_num = 0;  // this and the next: whatever a library's defaults are
  options.wal_compression = rocksdb::kNoCompression;
  options.listeners = {std::make_shared<Listener>(std::move(failed))};
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;  // newer libraries write 6 by default, which RocksDB 7 cannot read
  table.block_size = 16 << 10;
  table.checksum = rocksdb::kXXH3;
  table.block_cache = rocksdb::NewLRUCache(4 << 20);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

}  // namespace

Result<std::unique_ptr<StoreDatabase>> StoreDatabase::open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                           const files::TwinPlace& place,
                                                           bool create, files::Mended& mended,
                                                           Failed failed) {
  const std::string& path = place.directory;
  std::unique_ptr<StoreDatabase> database(new StoreDatabase);
  database->path_ = path;
  database->files_ = std::make_shared<files::TwinFiles>(std::move(fs), place);
  auto healed = database->files_->heal(true);  // they are small
  if (!healed) return store_error(healed.error());
  std::ranges::move(*healed, std::back_inserter(mended));
  database->env_ = rocksdb::NewCompositeEnv(database->files_);
  const rocksdb::Options options =
      database_options(database->env_.get(), create, std::move(failed));
  const auto status = open_database(database->db_, options, path);
  const std::string where = "open the Raft store's database " + path;
  if (status.IsInvalidArgument() || status.IsPathNotFound()) {  // it, or a file of it, is gone
    return fail(ErrorCode::kDataLoss,
                "cannot " + where + ": " + status.ToString() + ". " + kRejoin);
  }
  if (!status.ok()) return store_error(status, where);
  return database;
}

StoreDatabase::~StoreDatabase() {
  if (db_) db_->Close().PermitUncheckedError();
}

Status StoreDatabase::write(rocksdb::WriteBatch& batch, bool sync) {
  rocksdb::WriteOptions options;
  options.sync = sync;
  const auto status = db_->Write(options, &batch);
  if (!status.ok()) return store_error(status, "write to the Raft store's database " + path_);
  return {};
}

Result<std::optional<std::string>> StoreDatabase::get(const std::string& key) const {
  std::string value;
  const auto status = files::get_row(*db_, db_->DefaultColumnFamily(), *files_, key, value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return store_error(status, "read from the Raft store's database " + path_);
  return value;
}

Status StoreDatabase::visit(const std::string& first, const Visit& visit) const {
  rocksdb::ReadOptions options;
  options.background_purge_on_iterator_cleanup = true;  // else files are deleted on this thread
  const auto status = files::visit_rows(*db_, db_->DefaultColumnFamily(), *files_, options, first,
                                        [&](std::string_view key, std::string_view row) {
                                          return key.starts_with(first[0]) && visit(key, row);
                                        });
  if (!status.ok()) return store_error(status, "read from the Raft store's database " + path_);
  return {};
}

Status StoreDatabase::visit_entries(Index low, Index high, const VisitEntry& visit_entry) const {
  Index next = low;
  bool stopped = low >= high;
  bool damaged = false;
  if (stopped) return {};
  const Status read = visit(entry_key(low), [&](std::string_view key, std::string_view row) {
    if (decode_entry_key(key) != next) return false;
    auto decoded = decode_entry(next, row);
    damaged = !decoded;
    if (damaged) return false;
    stopped = !visit_entry(std::move(*decoded)) || ++next == high;
    return !stopped;
  });
  if (!read || stopped) return read;
  const std::string entry = "entry " + std::to_string(next) + " of the Raft store " + path_;
  return damaged ? fail(ErrorCode::kCorrupt, entry + " is corrupt. " + kRejoin)
                 : fail(ErrorCode::kDataLoss, entry + " is missing. " + kRejoin);
}

}  // namespace andyx::raft
