// Looks after the tables of the log column family, of which each flush writes one. It deletes and
// rewrites tables with dead generations, and merges small ones, because the cost of a start and of
// every flush in RocksDB grows with their number. Runs on the reclaimer's thread.
#pragma once

#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "storage/shard_parts.h"

namespace andyx::storage {

class TableKeeper {
 public:
  // Below this number, rows are never written twice.
  static constexpr std::size_t kUnmergedTables = 128;

  TableKeeper(const ShardParts& parts, Rest rest) : parts_(parts), rest_(std::move(rest)) {}

  void forgotten(Generation generation) { forgotten_.insert(generation); }
  // Rewrites at most one table. Returns whether work is left.
  Result<bool> tidy();
  bool has_dead_tables() const { return has_dead_tables_; }
  // No table has rows of an earlier generation. Returns 0 if that is not known yet.
  Generation oldest() const { return oldest_; }

 private:
  using Files = std::span<const Database::LogFile>;

  std::set<Generation> living_in(Files files, std::uint64_t* row_bytes = nullptr) const;
  Files choose_merge(Files files) const;
  bool can_rewrite(const Database::LogFile& file) const;
  bool holds_batches(const Database::LogFile& file) const;
  Status rewrite(Files files);

  const ShardParts parts_;
  const Rest rest_;
  std::set<Generation> forgotten_;    // whose tables have not been dealt with
  std::set<std::string> unreadable_;  // at most one entry per table
  Generation oldest_ = 0, next_look_ = 0;
  bool has_dead_tables_ = false;
};

}  // namespace andyx::storage
