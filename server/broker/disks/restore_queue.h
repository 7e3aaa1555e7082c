// Decides which of one loop's replicas from offline disks are fetched again next. Their sizes are
// unknown, so only a few are fetched at a time. A replica that receives nothing loses its slot, and
// one whose attempt fails waits for a growing time. Pure; one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

class RestoreQueue {
 public:
  static constexpr std::size_t kSlots = 4;
  static constexpr std::uint64_t kPatienceMs = 2'000;

  struct Candidate {
    PartitionId id = 0;
    std::size_t in_sync = 0, min_in_sync = 0;
  };

  // `end_of` returns how far an admitted replica has come, or nothing if it is no longer fetching.
  void update(std::uint64_t now_ms,
              const std::function<std::optional<Offset>(PartitionId)>& end_of);
  // Returns the candidates that get a slot now, the most endangered one first.
  std::vector<PartitionId> admit(std::vector<Candidate> candidates, std::uint64_t now_ms);

  void failed(PartitionId id, std::uint64_t now_ms);
  bool is_due(PartitionId id, std::uint64_t now_ms) const;
  void retry_now() { failures_.clear(); }

 private:
  struct Fetch {
    Offset end = 0;
    std::uint64_t advanced_ms = 0;
  };
  struct Failure {
    std::uint64_t pause_ms = 0, retry_at_ms = 0;
  };

  // Both have at most one entry for each replica of the loop.
  std::map<PartitionId, Fetch> fetches_;
  std::map<PartitionId, Failure> failures_;
};

}  // namespace andyx::server
