// Finds the sealed runs of a log by offset, and counts the live bytes of each generation. Both are
// derived from the rows of the runs, which are ordered by generation. The index is on disk. If a
// full disk prevents building it there, it is in memory until it has been migrated.
// See docs/internals/storage.md.
//
// Any thread, except where noted. Owned by the LogTable.
#pragma once

#include <rocksdb/write_batch.h>

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <unordered_map>
#include <utility>

#include "storage/database.h"
#include "storage/index/index_rows.h"

namespace andyx::storage {

// Returns the last generation that is indexed on disk, or 0 if the rows on disk are not valid.
Result<Generation> read_indexed_through(const Database& database);

class LogIndex {
 public:
  explicit LogIndex(Database& database) : database_(database) {}

  // Calls `visit` in order with the nodes of one level that end after `from`, until it returns
  // false. Returns kCorrupt if the rows are corrupt in both copies.
  using Visit = std::function<bool(const Run&)>;
  Status visit(LogId log, std::uint8_t level, Offset from, const Visit& visit);
  Usage usage(Generation generation) const;
  std::uint64_t reads() const { return reads_; }

  // Adds the summaries that the removal of runs invalidates. Keep LogTable::hold_plans() from here
  // until the edit is applied.
  Status prepare(IndexEdit& edit);
  // The writer thread calls put() before a group commit, and apply() once that has succeeded.
  void put(const IndexEdit& edit, rocksdb::WriteBatch& rows) const;
  void apply(const IndexEdit& edit);

  // Return the generations whose usage has changed, and the logs that need new summaries.
  std::set<Generation> take_changed_generations();
  std::set<LogId> take_unsummarized_logs();
  void forget_log(LogId log);  // once it is dropped

  // ---- For the IndexBuilder, on the writer thread

  bool on_disk() const { return on_disk_; }
  // The rows on disk are complete and kept current for the generations up to this one.
  Generation stored_through() const { return stored_through_; }
  void set_stored_through(Generation generation) { stored_through_ = generation; }
  Status load_usage();
  // Adds the rows for runs that are already in memory.
  void put_migrated(const IndexEdit& edit, rocksdb::WriteBatch& rows) const;
  void switch_to_disk();
  // Records that some runs could not be loaded, so that visit() fails for level 0.
  void set_damaged();
  bool damaged() const { return damaged_; }

 private:
  using Nodes = std::deque<Run>;

  std::optional<std::vector<Run>> next_in_memory(LogId log, std::uint8_t level, Offset from) const;
  std::map<Generation, Usage> usage_after(const IndexEdit& edit) const;
  void put_row(rocksdb::WriteBatch& rows, const std::string& key, const std::string& row) const;
  void delete_row(rocksdb::WriteBatch& rows, const std::string& key) const;
  void apply_in_memory(const IndexEdit& edit);
  void count_change(LogId log, std::size_t nodes);

  Database& database_;
  std::atomic<bool> on_disk_{false}, damaged_{false};
  std::atomic<Generation> stored_through_{0};
  std::atomic<std::uint64_t> reads_{0};

  mutable std::mutex mutex_;
  std::map<std::pair<LogId, std::uint8_t>, Nodes> in_memory_;  // empty once it is on disk
  // These have at most one entry per sealed generation.
  std::map<Generation, Usage> usage_;
  std::set<Generation> changed_generations_;
  // These have at most one entry per log.
  std::unordered_map<LogId, std::size_t> new_nodes_;
  std::set<LogId> unsummarized_;
};

}  // namespace andyx::storage
