#include "server/broker/assembly/routing.h"
#include "protocol/base/try.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/replica/open_retry.h"

#include <fmt/format.h>

namespace andyx::server {
OnLastRelease::~OnLastRelease() {
  if (home_.net_loop().on_loop_thread())
    done_();
  else
    home_.net_loop().post(std::move(done_));
}

Result<Partition*> find_main_here(CoreLoop& owner, PartitionId id, Position known_at) {
  if (auto* found = owner.find_partition(id)) return found;
  // Images reach the loops one after the other: the partition may be newer than this loop's.
  if (owner.image().position < known_at)
    return fail(ErrorCode::kNotMain, "the partition is still being opened");
  if (auto* copy = owner.find_copy(id)) return std::unexpected(copy->not_main());
  if (owner.deferred_opens().contains(id))
    return fail(ErrorCode::kNotMain, "the partition is still being opened");
  ANDYX_TRY(owner.restores().check_restored(id));
  if (owner.disks().is_offline(id))
    return fail(ErrorCode::kNotMain, "the partition's disk on this node is offline",
                "Run andyx-cli cluster status for the cause and the remedy.");
  if (const auto why = owner.unopened().find(id); why != owner.unopened().end())
    return fail(why->second.ends_with(kOpenIsRetried) ? ErrorCode::kNotMain : ErrorCode::kCorrupt,
                "the partition cannot be opened: " + why->second);
  return fail(ErrorCode::kUnknownPartition, "the partition is not open on this node",
              "Refresh the topic's metadata and try again.");
}

Result<const PartitionRecord*> find_main_record(CoreLoop& here, TopicId topic,
                                                std::uint32_t partition) {
  const PartitionRecord* record = here.image().find_partition(topic, partition);
  if (record == nullptr) {
    return here.image().find_topic(topic) == nullptr
               ? fail(ErrorCode::kUnknownTopic,
                      "there is no topic with id " + std::to_string(topic))
               : fail(ErrorCode::kUnknownPartition,
                      "the topic has no partition " + std::to_string(partition));
  }
  if (record->main == here.node().config.node_id) return record;
  return std::unexpected(Error{ErrorCode::kNotMain,
                               record->main == 0
                                   ? "the partition currently has no main"
                                   : "the partition's main is node " + std::to_string(record->main),
                               record->main});
}

Status check_serving(const Partition& partition, MainEpoch epoch) {
  if (!partition.serving()) return std::unexpected(partition.not_main());
  if (epoch == 0 || epoch == partition.core().epoch()) return {};
  return fail(ErrorCode::kNotMain,
              fmt::format("{}: the main epoch is {}, but the request is for epoch {}",
                          partition.describe(), partition.core().epoch(), epoch));
}

void with_partition(CoreLoop& here, TopicId topic, std::uint32_t partition, PartitionWork work) {
  const auto found = find_main_record(here, topic, partition);
  if (!found) return work(std::unexpected(found.error()));
  const PartitionRecord* record = *found;
  CoreLoop& owner = here.node().loop_of(record->partition_id);
  const PartitionId id = record->partition_id;
  const Position known_at = here.image().position;
  if (&owner == &here) return work(find_main_here(owner, id, known_at));
  // A full mailbox drops the task, and must not take the work with it.
  auto held = std::make_shared<PartitionWork>(std::move(work));
  if (!owner.net_loop().try_post(
          [&owner, id, known_at, held] { (*held)(find_main_here(owner, id, known_at)); })) {
    (*held)(
        fail(ErrorCode::kOverloaded, "the request queue of the partition's event loop is full"));
  }
}

void on_control_loop(CoreLoop& here, ControlWork work) {
  Node& node = here.node();
  auto held = std::make_shared<ControlWork>(std::move(work));
  if (!node.control_loop->try_post([&node, held] { (*held)(&node); }))
    (*held)(fail(ErrorCode::kOverloaded, "the request queue of the control loop is full"));
}

bool holds_lease(const CoreLoop& loop) {
  const Node& node = loop.node();
  return node.replication == nullptr || loop.image().nodes.size() == 1 ||
         net::boottime_ms() < node.replication->lease_start_ms(loop.image().position) +
                                  node.config.failure_timeout.scale(MainOptions{}.session_ms);
}

Status check_caught_up_since_start(const CoreLoop& loop) {
  const Node& node = loop.node();
  const auto self = loop.image().find_node(node.config.node_id);
  if (node.replication == nullptr || !self || self->incarnation >= node.incarnation) return {};
  // Clients would otherwise retry on nodes that are down, and report only that.
  return std::unexpected(Error{
      .code = ErrorCode::kNoController,
      .message = fmt::format("the metadata of node {} may be outdated, because the node has not "
                             "reached a controller since it started",
                             node.config.node_id),
      .in_vain = true,
      .specific_remedy = "Connect to another node, or start the metadata nodes and try again."});
}

Status check_active(const Topic& topic) {
  if (topic.effective.tenant_active) return {};
  return fail(ErrorCode::kTenantInactive, "tenant " + topic.name.tenant + " is deactivated");
}

void for_each_partition(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                        std::function<void(Partition&, std::uint32_t)> visit, net::Task done,
                        const NotOpen& not_open) {
  auto countdown = std::make_shared<OnLastRelease>(here, std::move(done));
  for (auto& loop : here.node().loops) {
    auto run = [owner = loop.get(), topic, visit, not_open, countdown] {
      for (const PartitionRecord& record : topic->partitions()) {
        if (&owner->node().loop_of(record.partition_id) != owner) continue;
        const PartitionRecord* now = owner->image().find_partition(topic->id, record.index);
        if (now == nullptr || now->main != owner->node().config.node_id) continue;
        if (auto* partition = owner->find_partition(record.partition_id))
          visit(*partition, record.index);
        else if (const auto why = owner->unopened().find(record.partition_id);
                 not_open && why != owner->unopened().end())
          not_open(record.index, why->second);
        else if (const Status restored = owner->restores().check_restored(record.partition_id);
                 not_open && !restored)
          not_open(record.index, restored.error().message);
      }
    };
    if (loop.get() == &here)
      run();
    else
      loop->net_loop().post(std::move(run));
  }
}

void after_all_loops(Node& node, CoreLoop& home, net::Task done) {
  auto countdown = std::make_shared<OnLastRelease>(home, std::move(done));
  for (auto& loop : node.loops) {
    loop->net_loop().post(
        [owner = loop.get(), countdown] { owner->deferred_opens().when_opened([countdown] {}); });
  }
}

StatusDone when_known(CoreLoop& home, StatusDone done) {
  return [&home, done = std::move(done)](Status changed) mutable {
    if (!changed) return done(std::move(changed));
    after_all_loops(home.node(), home, [done = std::move(done)]() mutable { done({}); });
  };
}

}  // namespace andyx::server
