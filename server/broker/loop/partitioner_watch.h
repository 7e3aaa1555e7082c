// Samples the keys of incoming batches, and notices producers that disagree with their topic's
// partitioner setting. A key can then be in two partitions, so its messages are not in order, and a
// tombstone misses its value.
//
// Thread: any core loop. Owned by Node.
#pragma once

#include <map>
#include <mutex>
#include <vector>

#include "protocol/batch/batch_reader.h"
#include "server/core/cluster/problem.h"
#include "server/core/metadata/image.h"
#include "server/core/partition/partitioner_evidence.h"

namespace andyx::server {

class CoreLoop;

class PartitionerWatch {
 public:
  // Examines the first 64 batches of a topic on each loop, and then one every 10 seconds.
  void sample(CoreLoop& here, const Topic& topic, std::uint32_t partition,
              const SharedBytes& batch);
  // Returns the compacted topics whose producers have disagreed with the present setting within a
  // day.
  Problems list(const Image& image) const;

 private:
  struct Mismatch {
    batch::Partitioner used{};
    std::uint64_t noticed_ns = 0;
  };

  void report(const Image& image, const Topic& topic, batch::Partitioner used);

  mutable std::mutex mutex_;
  std::map<TopicId, Mismatch> mismatches_;
  std::size_t prune_at_ = 1'000;  // at this size, deleted topics are removed
};

}  // namespace andyx::server
