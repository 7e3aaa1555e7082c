#include "server/broker/loop/dropped.h"

#include <fmt/format.h>

#include "protocol/base/count_text.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

Problem with_message_count(Problem found, std::uint64_t messages) {
  found.messages = messages;
  return found;
}

}  // namespace

void report_ignored_ids(const Node& node, TopicId topic, std::uint64_t messages) {
  const auto describe = [](const Topic& affected, std::uint64_t count) -> std::optional<Problem> {
    if (affected.effective.dedup_window_ms != 0) return std::nullopt;
    return with_message_count(
        {problems::kMessageIdsIgnored,
         fmt::format("topic {} has no deduplication window, so it has ignored the ids of up to {}",
                     affected.name.path(), count_text(count, "message"))},
        count);
  };
  node.incidents.add({.code = problems::kMessageIdsIgnored.code,
                      .topic = topic,
                      .count = messages,
                      .describe = describe});
}

void report_moved_ids(const Node& node, TopicId topic, std::uint64_t window_ms) {
  const auto describe = [](const Topic& affected, std::uint64_t) {
    return Problem{
        problems::kMessageIdsMoved,
        fmt::format(
            "topic {} has got more partitions, so it does not recognize all earlier message ids",
            affected.name.path())};
  };
  node.incidents.add({.code = problems::kMessageIdsMoved.code,
                      .topic = topic,
                      .shown_for_ms = window_ms,
                      .describe = describe});
}

void report_ignored_delay(const Node& node, TopicId topic) {
  const auto describe = [](const Topic& affected, std::uint64_t) {
    return Problem{
        problems::kDelayIgnored,
        fmt::format(
            "topic {} has received native messages with the header andyx-deliver-at, which does not delay them",
            affected.name.path())};
  };
  node.incidents.add({.code = problems::kDelayIgnored.code, .topic = topic, .describe = describe});
}

void report_skipped_without_schema(const Node& node, TopicId topic, const std::string& subscription,
                                   std::uint64_t messages) {
  const auto describe = [subscription](const Topic& affected, std::uint64_t count) {
    return with_message_count(
        {problems::kFilterLacksSchema,
         fmt::format(
             "filters on topic {} have skipped {} whose schema is unknown, most recently in subscription {}",
             affected.name.path(), count_text(count, "message"), subscription)},
        count);
  };
  node.incidents.add({.code = problems::kFilterLacksSchema.code,
                      .topic = topic,
                      .count = messages,
                      .describe = describe});
}

// The name of the target is gone with it, and may have belonged to another tenant.
void report_dropped_outputs(const Node& node, TopicId source, std::uint64_t messages) {
  const auto describe = [](const Topic& affected, std::uint64_t count) {
    return with_message_count(
        {problems::kOutputsDropped,
         fmt::format("consumers of topic {} have lost up to {}, because the target was deleted",
                     affected.name.path(), count_text(count, "output"))},
        count);
  };
  node.incidents.add({.code = problems::kOutputsDropped.code,
                      .topic = source,
                      .count = messages,
                      .shown_for_ms = Incident::kDayMs,
                      .describe = describe});
}

void report_letter_without_origin(const Node& node, TopicId source, const std::string& subscription,
                                  std::uint32_t partition, Offset offset) {
  const auto describe = [subscription, partition, offset](const Topic& affected, std::uint64_t) {
    return Problem{
        problems::kDeadLetterOriginMissing,
        fmt::format(
            "dead letters of topic {} had no room for their origin; the last is offset {} of partition {}, which failed in subscription {}",
            affected.name.path(), offset, partition, subscription)};
  };
  node.incidents.add({.code = problems::kDeadLetterOriginMissing.code,
                      .topic = source,
                      .shown_for_ms = Incident::kDayMs,
                      .describe = describe});
}

void report_lost_audit_events(const Node& node, std::uint64_t events) {
  const auto describe = [id = node.config.node_id](const Topic&, std::uint64_t count) {
    return node_problem(problems::kAuditEventsLost, id,
                        "could not write " + count_text(count, "event") + " to its audit log");
  };
  node.incidents.add({.code = problems::kAuditEventsLost.code,
                      .count = events,
                      .shown_for_ms = Incident::kDayMs,
                      .describe = describe});
}

}  // namespace andyx::server
