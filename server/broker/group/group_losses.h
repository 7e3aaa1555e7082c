// Counts the messages that retention deletes from a partition before a Kafka group has committed
// them. It uses offsets that are queried after the deletion, so a group that has read them is not
// counted.
//
// Thread: the partition's loop. Owned by its Retention.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "protocol/base/ids.h"

namespace andyx::server {

class PartitionLog;
struct GroupOnTopic;
class GroupsByTopic;

// Returns how many messages of the partition the group has lost, as far as this node knows.
std::uint64_t expired_for_group(PartitionLog& partition, const GroupOnTopic& group);

class GroupLosses {
 public:
  struct Deletion {
    Offset from = 0, to = 0;
    bool has_markers = false;
  };

  using Report = std::function<void(std::uint64_t messages, const std::string& group)>;

  GroupLosses(PartitionLog& partition, Report report)
      : partition_(partition), report_(std::move(report)) {}

  void add(const Deletion& deletion);
  // Starts to count the deletions so far. With many groups, it lets them accumulate for a while.
  void count_if_due();

 private:
  void count(const Deletion& deletion, const GroupsByTopic& groups);

  PartitionLog& partition_;
  Report report_;
  std::optional<Deletion> uncounted_;
  std::optional<std::uint64_t> next_count_ms_ = 0;  // empty while the groups are being queried
};

}  // namespace andyx::server
