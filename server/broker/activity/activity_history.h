// The recent activity of one node's topics, within a fixed amount of memory. A sample has entries
// only for topics and readers that had traffic or lag. If the samples exceed the memory, neighbors
// are merged, older ones first, so that totals and peaks of latency are kept and detail is lost.
//
// Pure. A copy is cheap, because it shares the immutable samples.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "server/broker/activity/activity_report.h"

namespace andyx::server {

// A history covers this many sampling intervals.
inline constexpr std::uint32_t kHistoryPoints = 360;

struct ActivityEntry {
  TopicId topic = 0;
  ReaderId reader = kWholeTopic;
  Activity activity{};
};

class ActivityHistory {
 public:
  ActivityHistory(std::uint32_t interval_ms, std::size_t max_bytes)
      : interval_ms_(interval_ms), max_bytes_(max_bytes) {}

  // Records the period up to `end_ms`. Entries may be in any order, and those of the same topic and
  // reader are added. If the clock has been set back, the samples of the future are dropped. A
  // sample that alone exceeds the memory limit is not kept.
  void record(std::int64_t end_ms, std::vector<ActivityEntry> entries);

  // Returns the sum over the query's topics. The points of a reader include the incoming traffic
  // of its topic.
  ActivityReport read(const ActivityQuery& query) const;
  // Returns the rates and the lag in the latest sample.
  Activity per_second(TopicId topic, ReaderId reader) const;

  std::size_t bytes() const;

 private:
  struct Sample {
    std::int64_t start_ms = 0, end_ms = 0;
    bool merged = false;
    std::vector<ActivityEntry> entries;  // ordered by topic and reader
  };
  void merge_two_samples();

  std::uint32_t interval_ms_;
  std::size_t max_bytes_;
  std::int64_t recorded_until_ms_ = 0;
  std::vector<std::shared_ptr<const Sample>> samples_;  // oldest first
};

}  // namespace andyx::server
