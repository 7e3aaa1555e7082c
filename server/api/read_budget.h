// Limits the reads from disk that one survey of a loop's partitions causes. Each partition has a
// few of its own, so that the readers of one topic cannot use up those of another. One thread.
#pragma once

#include <cstddef>

namespace andyx::server {

class ReadBudget {
 public:
  void next_partition() { own_ = kReadsPerPartition; }
  // Returns whether another read is allowed, and counts it.
  bool take() {
    std::size_t& left = own_ > 0 ? own_ : shared_;
    if (left == 0) return false;
    --left;
    return true;
  }

 private:
  static constexpr std::size_t kReadsPerPartition = 4;

  std::size_t own_ = 0, shared_ = 1'000;
};

}  // namespace andyx::server
