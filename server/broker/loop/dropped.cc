#include "server/broker/loop/dropped.h"

#include "server/broker/loop/core_loop.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {

void report_ignored_ids(const Node& node, TopicId topic, std::uint64_t messages) {
  node.incidents.add(
      {.code = problems::kMessageIdsIgnored.code, .topic = topic, .count = messages});
}

void report_moved_ids(const Node& node, TopicId topic, std::uint64_t window_ms) {
  node.incidents.add(
      {.code = problems::kMessageIdsMoved.code, .topic = topic, .shown_for_ms = window_ms});
}

void report_ignored_delay(const Node& node, TopicId topic) {
  node.incidents.add({.code = problems::kDelayIgnored.code, .topic = topic});
}

void report_skipped_without_schema(const Node& node, TopicId topic, const std::string& subscription,
                                   std::uint64_t messages) {
  node.incidents.add({.code = problems::kFilterLacksSchema.code,
                      .topic = topic,
                      .count = messages,
                      .text = subscription});
}

void report_dropped_outputs(const Node& node, TopicId source, std::uint64_t messages) {
  node.incidents.add({.code = problems::kOutputsDropped.code,
                      .topic = source,
                      .count = messages,
                      .shown_for_ms = Incident::kDayMs});
}

void report_letter_without_origin(const Node& node, TopicId source, const std::string& subscription,
                                  std::uint32_t partition, Offset offset) {
  node.incidents.add({.code = problems::kDeadLetterOriginMissing.code,
                      .topic = source,
                      .shown_for_ms = Incident::kDayMs,
                      .partition = partition,
                      .number = offset,
                      .text = subscription});
}

void report_lost_audit_events(const Node& node, std::uint64_t events) {
  node.incidents.add({.code = problems::kAuditEventsLost.code,
                      .cause = node.config.node_id,
                      .count = events,
                      .shown_for_ms = Incident::kDayMs});
}

}  // namespace andyx::server
