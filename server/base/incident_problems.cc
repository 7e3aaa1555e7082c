// Incidents are stored, so a code must keep the meaning of its details in later versions.
#include "server/base/incident_problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/image.h"

namespace andyx::server {
namespace {

Problem with_message_count(Problem found, const Incident& incident) {
  found.messages = incident.count;
  return found;
}

std::optional<Problem> ignored_ids_problem(const Topic& topic, const Incident& incident) {
  if (topic.effective.dedup_window_ms != 0) return std::nullopt;
  return with_message_count(
      {problems::kMessageIdsIgnored,
       fmt::format("topic {} has no deduplication window, so it has ignored the ids of up to {}",
                   topic.name.path(), count_text(incident.count, "message"))},
      incident);
}

std::optional<Problem> moved_ids_problem(const Topic& topic, const Incident& /*incident*/) {
  return Problem{
      problems::kMessageIdsMoved,
      fmt::format(
          "topic {} has got more partitions, so it does not recognize all earlier message ids",
          topic.name.path())};
}

// `number` is the age of the last id in milliseconds.
std::optional<Problem> forgotten_ids_problem(const Topic& topic, const Incident& incident) {
  if (topic.effective.dedup_window_ms <= incident.number) return std::nullopt;
  Problem found{
      problems::kMessageIdsForgotten,
      fmt::format(
          "node {} has forgotten {} message ids of topic {} early, the last after {} ms, although dedup-window-ms is {}",
          incident.cause, incident.count, topic.name.path(), incident.number,
          topic.effective.dedup_window_ms)};
  found.nodes = {incident.cause};
  return with_message_count(std::move(found), incident);
}

std::optional<Problem> ignored_delay_problem(const Topic& topic, const Incident& /*incident*/) {
  return Problem{
      problems::kDelayIgnored,
      fmt::format(
          "topic {} has received native messages with the header andyx-deliver-at, which does not delay them",
          topic.name.path())};
}

// `text` has the name of the header and what is wrong with it.
std::optional<Problem> invalid_times_problem(const Topic& topic, const Incident& incident) {
  return with_message_count(
      {problems::kInvalidMessageTime,
       fmt::format("topic {} has received {} header{} with an invalid time; the last {}",
                   topic.name.path(), incident.count, incident.count == 1 ? "" : "s",
                   incident.text)},
      incident);
}

// `text` is the name of the subscription.
std::optional<Problem> missing_schema_problem(const Topic& topic, const Incident& incident) {
  return with_message_count(
      {problems::kFilterLacksSchema,
       fmt::format(
           "filters on topic {} have skipped {} whose schema is unknown, most recently in subscription {}",
           topic.name.path(), count_text(incident.count, "message"), incident.text)},
      incident);
}

// The name of the target is gone with it, and may have belonged to another tenant.
std::optional<Problem> dropped_outputs_problem(const Topic& topic, const Incident& incident) {
  return with_message_count(
      {problems::kOutputsDropped,
       fmt::format("consumers of topic {} have lost up to {}, because the target was deleted",
                   topic.name.path(), count_text(incident.count, "output"))},
      incident);
}

// `number` is the offset, and `text` the name of the subscription.
std::optional<Problem> missing_origin_problem(const Topic& topic, const Incident& incident) {
  return Problem{
      problems::kDeadLetterOriginMissing,
      fmt::format(
          "dead letters of topic {} had no room for their origin; the last is offset {} of partition {}, which failed in subscription {}",
          topic.name.path(), incident.number, incident.partition, incident.text)};
}

// `number` is the partitioner that the producers use.
std::optional<Problem> other_partitioner_problem(const Topic& topic, const Incident& incident) {
  if (!topic.effective.compaction.enabled() || topic.effective.partitioner == incident.number ||
      incident.number >= batch::kPartitionerNames.size())
    return std::nullopt;
  return describe_partitioner_mismatch(topic, static_cast<batch::Partitioner>(incident.number));
}

std::optional<Problem> failed_main_problem(const Topic& topic, const Incident& incident) {
  Problem found{
      problems::kMessagesAtRisk,
      fmt::format(
          "topic {} may have lost its last messages with acks main when node {} failed as its main",
          topic.name.path(), incident.cause)};
  found.nodes = {incident.cause};
  return found;
}

// `number` is the position of the metadata at the failover, and `text` the id of that node's disk.
bool has_failed_main_returned(const Incident& incident, const Image& image) {
  const auto node = image.find_node(incident.cause);
  const PartitionRecord* const record = image.find_partition(incident.topic, incident.partition);
  return image.position >= incident.number && node && node->alive &&
         node->disk_id.text() == incident.text && record != nullptr &&
         std::ranges::count(record->in_sync, incident.cause) > 0;
}

struct TopicIncidentKind {
  std::string_view code;
  std::optional<Problem> (*describe)(const Topic& topic, const Incident& incident);
};
constexpr std::array kTopicIncidentKinds{
    TopicIncidentKind{problems::kMessageIdsIgnored.code, ignored_ids_problem},
    TopicIncidentKind{problems::kMessageIdsMoved.code, moved_ids_problem},
    TopicIncidentKind{problems::kMessageIdsForgotten.code, forgotten_ids_problem},
    TopicIncidentKind{problems::kDelayIgnored.code, ignored_delay_problem},
    TopicIncidentKind{problems::kInvalidMessageTime.code, invalid_times_problem},
    TopicIncidentKind{problems::kFilterLacksSchema.code, missing_schema_problem},
    TopicIncidentKind{problems::kOutputsDropped.code, dropped_outputs_problem},
    TopicIncidentKind{problems::kDeadLetterOriginMissing.code, missing_origin_problem},
    TopicIncidentKind{problems::kPartitionerMismatch.code, other_partitioner_problem},
    TopicIncidentKind{problems::kMessagesAtRisk.code, failed_main_problem}};

}  // namespace

bool is_resolved(const Incident& incident, const Image& image) {
  // The image can be older than the topic, for example while the node starts.
  if (incident.topic == 0 || incident.topic >= image.next_topic_id) return false;
  return !image.find_topic(incident.topic) || (incident.code == problems::kMessagesAtRisk.code &&
                                               has_failed_main_returned(incident, image));
}

std::optional<Problem> describe_incident(const Incident& incident, const Image& image) {
  if (incident.code == problems::kAuditEventsLost.code) {
    return node_problem(
        problems::kAuditEventsLost, incident.cause,
        "could not write " + count_text(incident.count, "event") + " to its audit log");
  }
  const auto* const kind =
      std::ranges::find(kTopicIncidentKinds, incident.code, &TopicIncidentKind::code);
  const auto topic = image.find_topic(incident.topic);
  if (kind == kTopicIncidentKinds.end() || !topic) return std::nullopt;
  std::optional<Problem> found = kind->describe(*topic, incident);
  if (found) found->set_topic(*topic);
  return found;
}

Problem describe_partitioner_mismatch(const Topic& topic, batch::Partitioner used) {
  const std::string_view name = batch::kPartitionerNames.at(std::to_underlying(used));
  Problem found{
      problems::kPartitionerMismatch,
      fmt::format(
          "producers place the keys of topic {} with the partitioner {}, but its setting is {}",
          topic.name.path(), name, batch::kPartitionerNames.at(topic.effective.partitioner)),
      fmt::format(
          "Run andyx-cli topic settings {} --set partitioner={}, or configure those producers to match the setting. Otherwise, messages and tombstones from other clients go to other partitions.",
          topic.name.path(), name)};
  found.subject = topic.name.path();
  return found;
}

}  // namespace andyx::server
