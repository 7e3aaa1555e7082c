#include "storage/database_options.h"

#include <rocksdb/env.h>
#include <rocksdb/listener.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <limits>

namespace andyx::storage {
namespace {

constexpr std::size_t kLogPrefixBytes = 8;   // the generation and the log; offsets then ascend
constexpr std::size_t kHeadPrefixBytes = 1;  // the kind of row; each group commit rewrites row R

// A generation is never cut by RocksDB itself: the buffer holds two, and we flush at one.
rocksdb::ColumnFamilyOptions common_options(const DatabaseOptions& options,
                                            const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions family;
  family.write_buffer_size = std::max<std::size_t>(2 * options.generation_bytes, 8 << 20);
  family.max_write_buffer_number = 16;  // never a stall of RocksDB's; ours comes first
  family.arena_block_size = 1 << 20;
  family.num_levels = 2;  // a salvage cannot tell the order of tables on more levels
  family.level0_slowdown_writes_trigger = 64;
  family.level0_stop_writes_trigger = 128;
  family.soft_pending_compaction_bytes_limit = 0;
  family.hard_pending_compaction_bytes_limit = 0;
  family.compression = rocksdb::kNoCompression;  // batches come compressed, rows are few
  family.ttl = 0;
  family.periodic_compaction_seconds = 0;
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;    // newer libraries write 6 by default, which RocksDB 7 cannot read
  table.block_size = 4 << 10;  // a log has few rows in each generation
  table.checksum = rocksdb::kXXH3;
  // The index of a table counts toward the cache, and a miss reads only a part of it.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.cache_index_and_filter_blocks = true;
  table.block_cache = cache;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return family;
}

// Makes the memtable remember where it last inserted a key with the same first `prefix_bytes`. If
// such keys are neighbors, an insert then needs no search. Some RocksDB versions corrupt a memtable
// with these hints if DeleteRange is used on it.
rocksdb::ColumnFamilyOptions with_insert_hints(rocksdb::ColumnFamilyOptions family,
                                               std::size_t prefix_bytes) {
  family.memtable_insert_with_hint_prefix_extractor.reset(
      rocksdb::NewFixedPrefixTransform(prefix_bytes));
  return family;
}

// The index is too large to be rewritten as a whole. A salvage discards it.
rocksdb::ColumnFamilyOptions index_options(rocksdb::ColumnFamilyOptions family) {
  // Every fourth flush rewrites the first level, so that must be small.
  constexpr std::uint64_t kFirstLevelBytes = 4 << 20;
  family.num_levels = 7;
  family.level_compaction_dynamic_level_bytes = false;  // it would start with the last level
  family.max_bytes_for_level_base = kFirstLevelBytes;
  family.target_file_size_base = kFirstLevelBytes / 2;
  family.target_file_size_multiplier = 3;
  return family;
}

// Files of whole generations with ranges of their own: moved down at once, and rewritten only
// by the TableKeeper.
rocksdb::ColumnFamilyOptions log_options(rocksdb::ColumnFamilyOptions family,
                                         const rocksdb::CompactionFilter* filter) {
  family.compaction_filter = filter;
  family.level0_file_num_compaction_trigger = 1;
  family.target_file_size_base = std::numeric_limits<std::int64_t>::max() / 4;
  family.max_bytes_for_level_base = std::numeric_limits<std::int64_t>::max() / 4;
  return family;
}

}  // namespace

rocksdb::DBOptions database_options(const DatabaseOptions& options, rocksdb::Env* env,
                                    std::shared_ptr<rocksdb::EventListener> listener) {
  rocksdb::DBOptions db;
  db.env = env;
  db.create_if_missing = options.create;
  db.create_missing_column_families = options.create;
  db.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  // Recovered memtables are flushed before we serve. With avoid_flush_during_recovery a torn WAL
  // stays in front of the new one, and a second power failure then reads as a damaged database
  // (tried: it opens in half of the time, and fails power_failure_test).
  db.avoid_flush_during_recovery = false;
  db.allow_fallocate = false;  // WalFile allocates ahead in smaller steps
  db.max_total_wal_size = 64 * options.generation_bytes + (256 << 20);  // WALs end with our flushes
  db.bytes_per_sync = 1 << 20;
  db.max_open_files = 256;
  db.table_cache_numshardbits = 0;  // or tables would be closed long before that limit
  db.skip_stats_update_on_db_open = true;
  // A start reads the whole MANIFEST. A new one lists all tables, and must be well below the limit.
  std::vector<std::string> files;
  env->GetChildren(options.path, &files).PermitUncheckedError();
  db.max_manifest_file_size = (2 << 20) + 600 * files.size();
  db.max_background_jobs = 2;  // one flush at a time, so that a file holds one generation
  db.allow_concurrent_memtable_write = false;  // one writer
  db.enable_write_thread_adaptive_yield = false;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  db.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  db.max_log_file_size = 1 << 20;
  db.keep_log_file_num = 4;
  // Whatever a library's defaults are: places of batches rest on plain WAL files, each a new one.
  db.recycle_log_file_num = 0;
  db.wal_compression = rocksdb::kNoCompression;
  db.listeners = {std::move(listener)};
  return db;
}

std::vector<rocksdb::ColumnFamilyDescriptor> family_descriptors(
    const DatabaseOptions& options, const std::shared_ptr<rocksdb::Cache>& cache,
    const rocksdb::CompactionFilter* log_filter) {
  const rocksdb::ColumnFamilyOptions common = common_options(options, cache);
  return {{rocksdb::kDefaultColumnFamilyName,
           with_insert_hints(log_options(common, log_filter), kLogPrefixBytes)},
          {kIndexFamilyName, index_options(common)},
          {"head", with_insert_hints(common, kHeadPrefixBytes)},
          {"meta", common},
          {"cursor", common}};
}

}  // namespace andyx::storage
