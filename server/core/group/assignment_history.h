// What a group's assignments reveal about the partitions in which it has not committed: since when
// it has consumed each topic, and whether its consumer keeps restarting.
//
// Pure; one thread. Owned by GroupTable, one for each group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "server/core/group/partition_set.h"

namespace andyx::server {

class AssignmentHistory {
 public:
  // Notes the topics that are assigned now, in any order and with repetitions. Only the first 1,000
  // are kept, and an empty list changes nothing.
  void note_topics(std::vector<SubscribedTopic> topics, TimeUs now_us);
  // Notes that this member has become, or still is, the only one. This is not stored, because a
  // consumer that keeps restarting soon shows it to the next coordinator too.
  void note_only_member(std::string_view member_id, TimeUs now_us);
  void forget(TopicId topic);
  // Applies GroupChange::first_assignments.
  void restore(std::vector<FirstAssignment> stored);

  const std::vector<FirstAssignment>& first_assignments() const { return first_; }
  bool has_change() const { return has_change_; }
  // Returns the first assignments if they have changed since the last call, or else none.
  std::vector<FirstAssignment> take_change();
  // Returns the time of the latest restart if several have followed each other quickly, or else 0.
  TimeUs restarted_us() const;
  std::size_t bytes() const { return first_.size() * sizeof(FirstAssignment); }

 private:
  std::vector<FirstAssignment> first_;  // in the order of topics
  std::uint64_t member_hash_ = 0;
  TimeUs member_since_us_ = 0;
  std::uint32_t quick_restarts_ = 0;
  bool has_change_ = false;
};

}  // namespace andyx::server
