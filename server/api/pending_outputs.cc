#include "server/api/pending_outputs.h"

#include <fmt/format.h>

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/base/kafka_group_name.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/shared_call.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/watched_work.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/output_sources.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kAwaitOutputsMs = 1'000, kPollOutputsMs = 100;

// Visits the loops from `index` on. Each examines only its pending work.
void find_outputs_from(Node& node, std::size_t index, TopicId topic, std::uint32_t examined,
                       Done<PendingOutputsFound> done) {
  if (index == node.loops.size()) return done(PendingOutputsFound{.examined = examined});
  CoreLoop& loop = *node.loops[index];
  loop.net_loop().post([&loop, index, topic, examined, respond = std::move(done)]() mutable {
    for (const WorkSubject& work : loop.pending_work().subjects_of(problems::kOutputsStalled)) {
      if ((work.topic == topic) != (work.target == topic) && loop.image().find_topic(work.target))
        return respond(PendingOutputsFound{work.topic, work.target, examined});
    }
    find_outputs_from(loop.node(), index + 1, topic, examined, std::move(respond));
  });
}

void find_pending_outputs(CoreLoop& here, const PendingOutputsQuery& query,
                          Done<PendingOutputsFound> done) {
  const auto topic = here.image().find_topic(query.topic);
  if (!topic) return done(PendingOutputsFound{});
  // A partition has restored its outputs when it is served, so the count comes first.
  const auto served = std::make_shared<std::atomic<std::uint32_t>>(0);
  for_each_partition(
      here, topic, [served](Partition&, std::uint32_t) { ++*served; },
      [&here, id = topic->id, served, respond = std::move(done)]() mutable {
        find_outputs_from(here.node(), 0, id, served->load(), std::move(respond));
      });
}

Status check_examined_partitions(const Image& image, TopicId id, std::size_t examined) {
  const auto topic = image.find_topic(id);
  if (!topic || examined >= topic->partitions().size() || !has_had_outputs(*topic)) return {};
  for (const SubscriptionRecord& subscription : topic->subscriptions) {
    if (is_kafka_group(subscription.name) || is_share_group(subscription.name)) continue;
    return fail(
        ErrorCode::kNotEmpty,
        fmt::format("a partition of topic {} is unavailable, and may hold pending outputs of "
                    "acknowledged messages, which the deletion would drop",
                    topic->name.path()),
        "Try again when the partition is available. To delete the topic now, use andyx-cli topic "
        "delete --drop-outputs, or drop_outputs=true over HTTP.");
  }
  return {};
}

Status check_found_outputs(const Image& image, TopicId id, const PendingOutputsFound& found) {
  const bool is_source = found.source == id;
  const auto topic = image.find_topic(id);
  const auto other = image.find_topic(is_source ? found.target : found.source);
  if (found.source == 0 || !topic || !other) return {};
  return fail(
      ErrorCode::kNotEmpty,
      fmt::format("deleting topic {} would drop the outputs of acknowledged messages that have not "
                  "been written {} {} yet",
                  topic->name.path(), is_source ? "to" : "to it from",
                  other->name.tenant == topic->name.tenant ? "topic " + other->name.path()
                                                           : "a topic of another tenant"),
      "Stop the workers, make the target of the outputs writable, and try again. To drop the "
      "outputs, use andyx-cli topic delete --drop-outputs, or drop_outputs=true over HTTP.");
}

void poll_pending_outputs(CoreLoop& here, TopicId topic, std::uint64_t until_ms,
                          const std::shared_ptr<StatusDone>& done) {
  std::vector<NodeId> nodes;
  for (const auto& node : here.image().nodes) nodes.push_back(node.id);
  ask_each(here, kPendingOutputsCall, nodes, PendingOutputsQuery{topic},
           [&here, topic, until_ms, done](const Responses<PendingOutputsFound>& all) {
             Status written;
             std::size_t examined = 0;
             for (const auto& [node, found] : all) {
               if (!written || !found) continue;
               written = check_found_outputs(here.image(), topic, *found);
               examined += found->examined;
             }
             if (written) written = check_examined_partitions(here.image(), topic, examined);
             if (written || here.net_loop().now_ms() >= until_ms) return (*done)(written);
             here.run_later(kPollOutputsMs, [&here, topic, until_ms, done] {
               poll_pending_outputs(here, topic, until_ms, done);
             });
           });
}

}  // namespace

constexpr CallType<PendingOutputsQuery, PendingOutputsFound> kPendingOutputsCall =
    shared_call<CallId::kPendingOutputs>({.skips_offline = true}, find_pending_outputs);

void await_written_outputs(CoreLoop& here, TopicId topic, StatusDone done) {
  poll_pending_outputs(here, topic, here.net_loop().now_ms() + kAwaitOutputsMs,
                       std::make_shared<StatusDone>(std::move(done)));
}

}  // namespace andyx::server
