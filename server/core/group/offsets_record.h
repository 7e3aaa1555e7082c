// Encodes the state of a group as records of Kafka's topic __consumer_offsets. Pure; any thread.
#pragma once

#include <string>
#include <vector>

#include "server/core/group/group_table.h"

namespace andyx::server {

struct OffsetsRecord {
  std::string group;
  TopicId topic = 0;  // 0 in the record that describes the members
  std::string key;
  std::string value{};  // empty in a tombstone
  TimeUs time_us = 0;
};

// Returns a record for the members, in the classic format for every protocol, and one for each
// offset.
std::vector<OffsetsRecord> offsets_records_of(const GroupView& group, const TopicPaths& paths,
                                              TimeUs now_us);

}  // namespace andyx::server
