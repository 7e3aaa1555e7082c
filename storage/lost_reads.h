// Reads batches again that were reported as lost. Any thread; blocks on the disk.
#pragma once

#include <cstddef>
#include <set>
#include <vector>

#include "storage/database.h"
#include "storage/hang_watch.h"
#include "storage/log_reader.h"

namespace andyx::storage {

// Returns the batch of which `copy` is a copy, or kCorrupt if none of the generations has it
// intact.
Result<SharedBytes> read_source_of_copy(Database& database, const BatchKey& key, const Place& copy,
                                        const std::set<Generation>& generations);

class LostReader {
 public:
  // `sources` are the generations that have been copied, but not yet freed.
  LostReader(Database& database, LogTable& table, HangWatch& reads, std::set<Generation> sources)
      : database_(database), table_(table), watched_(reads), sources_(std::move(sources)) {}

  // Works as StorageShard::read_lost(). Outside a lost range, it reads the next originals
  // (lost_originals.h) instead, and returns kBadArgument if there are none. Must be called only
  // once.
  Result<std::vector<SharedBytes>> read(LogId log, Offset from, std::size_t max_bytes);

 private:
  Result<LogLayout> find(LogId log, Offset from);
  Result<SharedBytes> read_batch(const BatchKey& key, const std::optional<Place>& place);
  // These return whether the outcome continues with the next batch.
  bool add_batch(SharedBytes batch);
  bool add_failure(const Error& error, Offset end);

  Database& database_;
  LogTable& table_;
  HangWatch::Scope watched_;
  const std::set<Generation> sources_;
  FileNumber uncached_ = 0;

  // The outcome up to `next_` is either batches or a failure.
  Offset next_ = 0;
  std::vector<SharedBytes> batches_;
  std::optional<Error> failure_;
};

}  // namespace andyx::storage
