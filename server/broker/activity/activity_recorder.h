// Samples the counters and the lag of all loops of a node into its ActivityHistory. Samples end at
// multiples of the interval on the wall clock, so that those of different nodes can be added.
//
// Thread: see each function. Owned by Node. It is created before the loops run, and outlives them.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "server/broker/activity/activity_history.h"
#include "server/broker/group/group_positions.h"

namespace andyx::server {

class CoreLoop;
struct Config;

class ActivityRecorder {
 public:
  explicit ActivityRecorder(const Config& config);

  // Starts a sample if one is due. Called at each short tick of the first loop.
  void tick(CoreLoop& first);
  // Returns the samples so far. Any thread.
  std::shared_ptr<const ActivityHistory> history() const;

 private:
  class LoopSampler;
  class OpenSample;

  // What the previous sample found out about a reader of a partition.
  struct ReaderPosition {
    Offset oldest = kNoOffset;    // the first message that was not acknowledged
    std::uint64_t progress = 0;   // changes with each acknowledgement
    bool has_committed = false;   // for a Kafka group: `oldest` is an offset that it has committed
    TimeUs waiting_since_us = 0;  // of the oldest message; 0: not known
  };
  using ReaderPositions = std::map<std::pair<PartitionId, ReaderId>, ReaderPosition>;

  void sample(CoreLoop& first, std::int64_t end_ms);

  const std::uint32_t interval_ms_;
  std::int64_t sampled_ms_ = 0;
  std::atomic<bool> sampling_{false};
  KnownGroups groups_;                      // kept while one of their coordinators is unavailable
  std::vector<ReaderPositions> positions_;  // by loop; each is used on its loop
  mutable std::mutex mutex_;                // guards the pointer below
  std::shared_ptr<const ActivityHistory> history_;
};

}  // namespace andyx::server
