// What a node is asked about the activity of its topics, and what it reports. Nodes exchange these
// structs member by member (struct_table.h), so they get new members only at the end, and Activity
// and BatchLatency get none. Values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

// Identifies a subscription or a Kafka consumer group within its topic. A subscription has its id.
using ReaderId = std::uint32_t;
inline constexpr ReaderId kWholeTopic = 0;
// Returns a hash of the group's name that no subscription has as its id. All nodes must agree on
// it.
ReaderId reader_of_group(std::string_view name);

// Returns whether the server itself uses the subscription. Its lag consists of waiting dead
// letters, which are reported separately, so it does not count for its topic or for the cluster.
constexpr bool tracks_dead_letters(std::string_view subscription) {
  return subscription.starts_with("andyx.");
}

struct BatchLatency {
  float batches = 0, sum_us = 0, max_us = 0;

  bool operator==(const BatchLatency&) const = default;
};

// The traffic during a period, and the lag at its end. Seven digits are enough for a chart.
struct Activity {
  float messages_in = 0, bytes_in = 0, messages_out = 0, bytes_out = 0;
  float lag_messages = 0, lag_ms = 0;
  BatchLatency published{}, delivered{};

  bool operator==(const Activity&) const = default;
  // Adds the activity of other partitions during the same period.
  void add(const Activity& other);
  // Returns this activity with its traffic multiplied by `factor`.
  Activity scaled(float factor) const;
};

struct ActivityQuery {
  bool all_topics = false;        // including deleted ones; only for a history
  std::vector<TopicId> topics{};  // in ascending order
  // Requests a history of `points` steps, of which the last ends at `end_ms` on the wall clock.
  // Without points, it requests the current state.
  std::uint32_t points = 0, step_ms = 0;
  std::int64_t end_ms = 0;
  ReaderId reader = kWholeTopic;  // for a history
  bool with_readers = false;      // for the current state
};

struct HistoryPoint {
  bool recorded = false;
  Activity activity{};
};

// The current state of a topic or of one of its readers.
struct ActivityState {
  TopicId topic = 0;
  ReaderId reader = kWholeTopic;
  std::uint32_t partitions = 0;  // that these numbers cover
  std::uint32_t consumers = 0;   // of a native subscription
  std::uint64_t messages = 0, bytes = 0, waiting_dead_letters = 0, lag_messages = 0;
  Activity per_second{};  // in the latest sample
  std::string blocked{};  // of a reader, in a partition where it has lag; see blocked_reason.h
  std::uint64_t tiered_bytes = 0;  // not part of `bytes`

  void add(const ActivityState& other);
};

struct ActivityReport {
  std::vector<HistoryPoint> points{};
  std::int64_t recorded_until_ms = 0;  // 0: the node has no sample yet
  std::uint32_t merged_ms = 0;  // the length of the longest merged sample among the points, or 0
  std::vector<ActivityState> states{};
};

}  // namespace andyx::server
