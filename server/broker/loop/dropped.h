// Raises the problems for what the server has ignored or dropped. Call a function only when that
// has happened, because it takes a lock.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/base/ids.h"

namespace andyx::server {

struct Node;

void report_ignored_ids(const Node& node, TopicId topic, std::uint64_t messages);
void report_moved_ids(const Node& node, TopicId topic, std::uint64_t window_ms);
void report_ignored_delay(const Node& node, TopicId topic);
void report_skipped_without_schema(const Node& node, TopicId topic, const std::string& subscription,
                                   std::uint64_t messages);
void report_dropped_outputs(const Node& node, TopicId source, std::uint64_t messages);
void report_letter_without_origin(const Node& node, TopicId source, const std::string& subscription,
                                  std::uint32_t partition, Offset offset);
void report_lost_audit_events(const Node& node, std::uint64_t events);

}  // namespace andyx::server
