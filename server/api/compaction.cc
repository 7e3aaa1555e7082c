#include "server/api/compaction.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/compaction/compaction.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/replica/partition.h"
#include "server/broker/session/session.h"

namespace andyx::server {
namespace {

// Every entry exists from the start, so each loop fills in the states of its replicas without a
// lock.
using ReplicaSurvey = std::shared_ptr<TopicCompactionState>;
using SurveyedReplica = TopicCompactionState::Replica;

// `only` is a node, or 0 for all nodes.
ReplicaSurvey make_survey(std::shared_ptr<const Topic> topic, std::int32_t partition, NodeId only) {
  auto survey = std::make_shared<TopicCompactionState>();
  for (const PartitionRecord& record : topic->partitions()) {
    if (partition >= 0 && std::cmp_not_equal(partition, record.index)) continue;
    for (const NodeId node : std::set<NodeId>(record.replicas.begin(), record.replicas.end())) {
      if (only == 0 || node == only)
        survey->replicas.push_back({record.index, node, {.note = "the replica is not open"}});
    }
  }
  survey->topic = std::move(topic);
  return survey;
}

// Only on `loop`.
void survey_loop(CoreLoop& loop, TopicCompactionState& survey, bool start) {
  for (SurveyedReplica& replica : survey.replicas) {
    const PartitionId id = survey.topic->partitions()[replica.partition].partition_id;
    if (replica.node != loop.node().config.node_id || &loop.node().loop_of(id) != &loop) continue;
    Partition* const copy = broker_of(loop).find_copy(id);
    if (copy == nullptr) continue;
    if (start) copy->compaction().request();
    replica.state = compaction_state(*copy);
  }
}

// Copies the state of a replica from the response of its node, which is ordered by partition.
void take_state(const Result<TopicCompactionState>& response, SurveyedReplica& replica) {
  if (!response) {
    replica.state.note = "the node is unavailable: " + response.error().message;
    return;
  }
  const auto found = std::ranges::lower_bound(response->replicas, replica.partition, {},
                                              &SurveyedReplica::partition);
  if (found != response->replicas.end() && found->partition == replica.partition)
    replica.state = found->state;
}

Status check_compaction_request(const CoreLoop& here, const Topic& topic, std::int32_t partition,
                                bool start) {
  if (partition < -1 || std::cmp_greater_equal(partition, topic.partitions().size()))
    return unknown_partition(here, partition);
  if (!start || topic.effective.compaction.enabled()) return {};
  return fail(
      ErrorCode::kBadArgument, fmt::format("topic {} is not compacted", topic.name.path()),
      is_dead_letter_topic(topic.name.topic)
          ? "Dead-letter topics cannot be compacted. Use retention, or purge the topic."
          : "To keep only the last message of each key, set its cleanup-policy to compact.");
}

void survey_cluster(const Admission& admitted, std::int32_t partition, bool start,
                    Done<TopicCompactionState> done) {
  CoreLoop& here = admitted.loop();
  const auto topic = here.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  if (auto valid = check_compaction_request(here, **topic, partition, start); !valid)
    return done(std::unexpected(valid.error()));
  if (!(*topic)->effective.compaction.enabled()) return done(TopicCompactionState{*topic, {}});

  const ReplicaSurvey survey = make_survey(*topic, partition, 0);
  std::set<NodeId> nodes;
  for (const SurveyedReplica& replica : survey->replicas) nodes.insert(replica.node);
  ask_each(here, kCompactionCall, {nodes.begin(), nodes.end()},
           {(*topic)->id, partition, start, here.image().position},
           [survey, done = std::move(done)](const Responses<TopicCompactionState>& all) mutable {
             for (SurveyedReplica& replica : survey->replicas)
               take_state(all.at(replica.node), replica);
             done(std::move(*survey));
           });
}

}  // namespace

Status check_compactable_message(const Topic& topic, bool has_key, TimeUs deliver_at_us) {
  if (!topic.effective.compaction.enabled() || (has_key && deliver_at_us == 0)) return {};
  if (!has_key) {
    return fail(ErrorCode::kBadArgument,
                fmt::format("a message has no key, but topic {} is compacted", topic.name.url()),
                "Give every message a key.");
  }
  return fail(
      ErrorCode::kBadArgument,
      fmt::format("a message has a delivery time, but topic {} is compacted", topic.name.url()),
      "Remove the delivery time, or send delayed messages to a topic that is not compacted.");
}

ReplicaCompactionState compaction_state(Partition& replica) {
  CompactionStatus status = replica.compaction().status();
  // At least 1, because 0 means that no pass is due.
  const TimeUs due_ms = std::max<TimeUs>((net::wall_time_us() - status.due_since_us) / 1'000, 1);
  return {.pending = status.pending,
          .running = status.running,
          .clean_offset = status.clean_offset,
          .target_offset = status.target_offset,
          .done_bytes = status.done_bytes,
          .total_bytes = status.total_bytes,
          .dirty_bytes = status.dirty_bytes,
          .stored_bytes = replica.stored_bytes(),
          .lag_ms = status.due_since_us == 0 ? 0 : static_cast<std::uint64_t>(due_ms),
          .error = std::move(status.error)};
}

void describe_compaction(Admitted<Action::kCompactionStatus> admitted, std::int32_t partition,
                         Done<TopicCompactionState> done) {
  survey_cluster(admitted, partition, false, std::move(done));
}

void compact_topic(Admitted<Action::kTopicCompact> admitted, std::int32_t partition,
                   Done<TopicCompactionState> done) {
  survey_cluster(admitted, partition, true, std::move(done));
}

void compaction_here(CoreLoop& here, const CompactionRequest& request,
                     Done<TopicCompactionState> done) {
  after_image(here, request.version,
              [&here, request, done = std::move(done)](const Status& known) mutable {
                if (!known) return done(std::unexpected(known.error()));
                auto topic = here.image().find_topic(request.topic);
                if (!topic) return done(fail(ErrorCode::kUnknownTopic, "the topic was deleted"));
                const ReplicaSurvey survey =
                    make_survey(std::move(topic), request.partition, here.node().config.node_id);
                const auto finish = std::make_shared<OnLastRelease>(
                    here, [survey, done = std::move(done)]() mutable { done(std::move(*survey)); });
                for (const auto& loop : here.node().loops) {
                  loop->net_loop().post([owner = loop.get(), survey, start = request.start,
                                         finish] { survey_loop(*owner, *survey, start); });
                }
              });
}

}  // namespace andyx::server
