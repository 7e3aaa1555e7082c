// Builds the log index from the rows of the runs, generation by generation. It reads batches
// only after corruption of the WAL.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

#include "storage/shard_parts.h"

namespace andyx::storage {

class IndexBuilder {
 public:
  explicit IndexBuilder(const ShardParts& parts) : parts_(parts), index_(parts.table.index()) {}

  // Makes the index complete after recovery, before the shard's threads start. Normally it is on
  // disk and lacks only the recovered generation. A directory from before format 6 lacks all of it.
  // It is built in memory if much is missing and the disk is full.
  // `lacks_only_copies` means that corrupt WAL records were given up, but none with an append.
  Status open(std::vector<std::string>& warnings, bool lacks_only_copies);

  // Moves a bounded part of the index from memory to disk.
  // Returns whether it should be called again now. Not on the writer thread.
  Result<bool> migrate_some();

 private:
  Status load();
  Status add_generations_after(Generation through);
  Status remove_cut_tails(const IndexEdit& edit);
  Status remove_overlaps(IndexEdit& edit);
  Result<RunList> older_runs(const IndexNode& node);
  Result<RunList> without_lost_copies(const IndexNode& node, const RunList& older) const;
  Result<bool> list_invalid_rows(RoundBatch& batch);
  Status list_runs(Generation generation, IndexEdit& edit) const;

  const ShardParts parts_;
  LogIndex& index_;
  std::string cleared_to_;
  bool lacks_only_copies_ = false;
  std::unordered_map<LogId, Offset> ends_;  // of the runs that open() has added, per log
};

}  // namespace andyx::storage
