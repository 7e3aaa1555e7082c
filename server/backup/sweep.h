// Deletes the objects that no retained backup needs, one page of the listing at a time. Its memory
// depends on the number of partitions, but not on the number of chunks.
//
// A backup needs only objects that it has written or that its predecessor needs, unless it is a
// root. So an object that is older than the oldest retained backup is obsolete if neither that one
// nor a root needs it.
//
// Thread: one that may block.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "server/backup/backup_expiry.h"
#include "server/broker/source/chunk_cache.h"

namespace andyx::server {

class Sweep {
 public:
  Sweep(ObjectStore& store, ChunkCache& cache, SweepPlan plan)
      : store_(store), cache_(cache), plan_(std::move(plan)) {}

  // Returns whether the sweep is complete. It skips an object that it cannot delete. After an
  // error, the sweep must not continue.
  Result<bool> step(net::Instant deadline);
  // Fails if it has skipped any.
  Status check_leftovers() const;

 private:
  Status mark(const BackupName& root);
  Result<bool> is_needed(const ChunkSpan& object) const;
  // Returns whether `status` is a success.
  bool count_leftover(const std::string& key, const Status& status);

  ObjectStore& store_;
  ChunkCache& cache_;
  SweepPlan plan_;
  std::size_t next_expired_ = 0;
  std::set<ObjectId> objects_;                            // bundles and images
  std::map<PartitionId, std::vector<RemoteRange>> logs_;  // by folder
  std::size_t folder_ = 0;
  std::string after_;
  std::uint64_t leftovers_ = 0;
  Error first_leftover_;
};

}  // namespace andyx::server
