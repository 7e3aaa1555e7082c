#include "tests/sim/cluster/nodes/cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/base/node_problems.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/replica/partition.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

constexpr std::uint32_t kSpareMachines = 2;

server::Config draw_common_config(Rng& rng) {
  server::Config config;
  config.http.on = false;
  config.direct_io = false;
  config.memory_limit_bytes = 256 * limits::kMiB;
  // The small sizes let a light load cause reads from the disk, and snapshots.
  const std::uint64_t usual = config.memory_limit_bytes / 8;
  config.tail_cache_bytes = rng.one_in(4) ? rng.between(2'000, 64'000) : usual;
  config.generation_bytes = rng.one_in(4) ? rng.between(16'000, 256'000) : usual;
  milestone("tail cache of {} bytes, generations of {} bytes", config.tail_cache_bytes,
            config.generation_bytes);
  return config;
}

std::string describe_machine(const Machine& machine) {
  const server::Node* const node = machine.node();
  if (node == nullptr) return machine.process() == nullptr ? "down" : "starting or stopping";
  return fmt::format("{} cores, metadata {}, controller {}, storage {}{}{}", node->config.cores,
                     node->controller->image()->position, node->controller->leader(),
                     node->shard->status().state, node->hold.suspended() ? ", suspended" : "",
                     machine.process()->is_paused() ? ", paused" : "");
}

std::string describe_replica(const Machine& machine, PartitionId id) {
  server::Node* const node = machine.node();
  server::Partition* const replica =
      node == nullptr ? nullptr : broker_of(node->loop_of(id)).find_copy(id);
  if (replica == nullptr) return {};
  std::string text = fmt::format(" | {}{}:", machine.id(), replica->serving() ? " serves" : "");
  for (const bool internal : {false, true}) {
    const server::LocalCopy& log = replica->replicated_log(internal).copy();
    text += fmt::format(" {}/{}/{}", log.start, log.committed, log.end);
  }
  return text;
}

}  // namespace

std::string describe_partition(const server::Topic& topic, const server::PartitionRecord& record) {
  return fmt::format("{}/{} (version {}, epoch {}, main {}, replicas {}, in sync {}, eligible {})",
                     topic.name.topic, record.index, record.version, record.main_epoch, record.main,
                     record.replicas, record.in_sync, record.eligible);
}

bool is_complete(const server::Topic& topic, const server::PartitionRecord& record) {
  return record.main != 0 && record.replicas.size() == topic.replication_factor &&
         record.in_sync.size() + record.observers.size() == record.replicas.size();
}

Cluster::Cluster(const Plan& plan)
    : used_machines_(plan.nodes),
      full_machines_(plan.nodes + (plan.is_large ? plan.nodes : kSpareMachines)) {
  Rng rng = random_stream("cluster");
  server::Config config = draw_common_config(rng);
  config.queue_limits = plan.queue_limits;
  if (plan.has_object_store) {
    config.object_store.url = "s3://simulated";
    config.backup = {.chunk_bytes = rng.between(1'000, 20'000),
                     .interval_ms = rng.between(700, 4'000),
                     .retention_ms = rng.one_in(2) ? rng.between(4'000, 30'000) : 86'400'000,
                     .verify_interval_ms = random_stream("verification").between(5'000, 15'000)};
  }
  for (NodeId id = 1; id <= full_machines_ + (plan.has_spare_broker ? 1 : 0); ++id) {
    config.node_id = id;
    config.data_dir = fmt::format("node-{}", id);
    config.listen = {fmt::format("10.0.0.{}", id), kNodeNativePort};
    config.kafka.listeners = {{.listen = {config.listen.host, kNodeKafkaPort}}};
    config.zone = config.listen.host;  // so that a client can name any node as its rack
    config.cores = rng.between(1, 3);
    if (id <= plan.zones.size()) {
      config.zone = plan.zones[id - 1];
      config.cores = 1;
    }
    if (plan.is_large) {
      config.zone = fmt::format("zone-{}", id % 3);
      config.cores = 1;
      config.roles = id <= 3 ? server::kAllRoles : server::kBrokerRole;
    }
    if (id > full_machines_) config.roles = server::kBrokerRole;
    Machine& created = machines_.emplace_back(config, plan.profile == Profile::kFaulty);
    for (int disks = plan.has_several_disks ? 2 : 0; disks > 0; --disks)
      created.config().disks.push_back(created.disk().add_disk().directory());
    if (id > plan.nodes) continue;
    members_.push_back(&created);
    after(rng.below(500 * kMs), [&created] { created.release(); });
  }
  for (Machine* from : members_) {
    for (Machine* to : members_) {
      if ((from->config().zone == kZones.front()) != (to->config().zone == kZones.front()))
        network::set_delay(from->host(), to->host(), plan.distance);
    }
  }
  update_join_lists();
  on_violation([this] { return describe(); });
}

std::vector<net::Address> Cluster::addresses(std::uint16_t port) const {
  std::vector<net::Address> all;
  all.reserve(machines_.size());
  for (const Machine& each : machines_) all.push_back({each.host(), port});
  return all;
}

Machine* Cluster::add_member() {
  if (!has_spare()) return nullptr;
  start_member(machines_[used_machines_++]);
  return members_.back();
}

Machine& Cluster::add_broker() {
  start_member(machines_.at(full_machines_));
  return *members_.back();
}

void Cluster::start_member(Machine& added) {
  members_.push_back(&added);
  update_join_lists();
  added.release();
}

void Cluster::remove_member(Machine& member) {
  await("removed-node-registered", [&] {
    return image()->find_node(member.id()) ? fmt::format("node {} is still a member", member.id())
                                           : "";
  });
  removed_.push_back(member.id());
  std::erase(members_, &member);
  update_join_lists();
}

void Cluster::update_join_lists() {
  if (members_.size() < 2) return;
  std::vector<net::Address> join;
  for (Machine* member : members_) {
    if (member->config().roles != server::kBrokerRole) join.push_back(member->config().listen);
  }
  for (Machine* member : members_) member->config().join = join;
}

std::shared_ptr<const server::Image> Cluster::image() {
  for (const Machine* member : members_) {
    // A node keeps committing while it stops, possibly with metadata that no other one has applied.
    if (const auto* node = member->stopping_node();
        node != nullptr && node->controller != nullptr) {
      for (const auto& loop : node->loops) {
        if (loop->image().position > image_->position) image_ = loop->image_pointer();
      }
    }
    if (member->node() == nullptr) continue;
    auto seen = member->node()->controller->image();
    if (seen == image_) continue;
    // Each restore of a backup creates another cluster of one node, at the same position.
    const bool is_restored = seen->cluster_id != image_->cluster_id &&
                             std::ranges::count_if(members_, [](const Machine* each) {
                               return each->node() != nullptr;
                             }) == 1;
    if (!is_restored && seen->position == image_->position && seen->hash() != image_->hash())
      violation("metadata-diverged", "node {} at position {}", member->id(), seen->position);
    if (seen->position > image_->position) image_ = std::move(seen);
  }
  for (const NodeId id : removed_) {
    if (image_->find_node(id))
      violation("removed-node-registered", "node {} was removed, but is a member again", id);
  }
  return image_;
}

Machine* Cluster::controller() const {
  const auto epoch_of = [](const Machine* member) {
    return member->node() == nullptr ? 0 : member->node()->controller->epoch();
  };
  Machine* const highest = std::ranges::max(members_, {}, epoch_of);
  return epoch_of(highest) == 0 ? nullptr : highest;
}

std::string Cluster::why_unhealthy() {
  const auto newest = image();
  for (const Machine* member : members_) {
    const server::Node* const node = member->node();
    const auto record = newest->find_node(member->id());
    if (node == nullptr || !record || !record->alive || record->incarnation != node->incarnation)
      return fmt::format("node {} is offline", member->id());
    if (record->verdict != server::NodeVerdict::kHealthy)
      return fmt::format("node {} is {}", member->id(), server::verdict_name(record->verdict));
    if (node->controller->image()->position < newest->position || record->kafka_listeners.empty())
      return fmt::format("the metadata of node {} is not current", member->id());
    if (node->shard->status().error != ErrorCode::kOk || member->disk().has_corrupt_batch())
      return fmt::format("the storage of node {} has not recovered", member->id());
  }
  if (newest->feature_level != server::kSupportedFeatureLevel) return "the feature level is low";
  for (const server::Topic& topic : newest->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (!is_complete(topic, record)) return describe_partition(topic, record) + " is incomplete";
    }
  }
  return {};
}

void Cluster::await_replicas() {
  await("no-recovery", [this] { return why_unhealthy(); });
}

std::string Cluster::find_replica_on(const Machine& node, const Disk& disk,
                                     const std::string& skipped_topic) {
  const auto newest = image();
  for (const server::Topic& topic : newest->topics_by_id) {
    if (topic.name.topic == skipped_topic) continue;
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (server::holds(record.replicas, node.id()) &&
          &node.disk().holder_of(server::data_log(record.partition_id)) == &disk)
        return describe_partition(topic, record) + " still has a replica on " + disk.directory();
    }
  }
  return {};
}

void Cluster::await(std::string_view rule, const std::function<std::string()>& obstacle) const {
  const Time began = now();
  const auto is_listed = [this](std::string_view code) {
    return std::ranges::any_of(members_, [code](const Machine* member) {
      return member->node() != nullptr &&
             std::ranges::count(member->node()->problems->list(), code, &server::Problem::code) > 0;
    });
  };
  Time limit = 60 * kSecond;
  for (std::string why = obstacle(); !why.empty(); why = obstacle()) {
    if (is_listed("replica_awaited") && std::ranges::count(members_, nullptr, &Machine::node) > 0)
      limit = std::max(limit, 120 * kSecond);
    // This problem lasts for a minute after the last failed read.
    if (is_listed("reader_stuck")) limit = std::max(limit, 75 * kSecond);
    for (const server::NodeRecord& node : image_->nodes) {
      if (node.verdict > server::NodeVerdict::kStarting) limit = 360 * kSecond;
    }
    if (now() > std::max(began, disturbed_) + limit) violation(rule, "{}", why);
    sleep(200 * kMs);
  }
}

std::string Cluster::describe() {
  std::string text = "Nodes:\n";
  for (const Machine* member : members_) {
    const auto record = image_->find_node(member->id());
    text += fmt::format("  {}: {}{}{}\n", member->id(), describe_machine(*member),
                        record && record->alive ? "" : ", offline",
                        record && record->draining ? ", draining" : "");
  }
  text += "Partitions, with start/committed/end of each replica's messages and internal log:";
  for (const server::Topic& topic : image_->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      const auto serves = [&](const Machine* member) {
        return describe_replica(*member, record.partition_id).contains("serves");
      };
      // The group topic has too many partitions to list those that work.
      if (topic.internal() && std::ranges::count_if(members_, serves) == 1) continue;
      text += "\n  " + describe_partition(topic, record);
      for (const Machine* member : members_) text += describe_replica(*member, record.partition_id);
    }
  }
  return text;
}

}  // namespace andyx::simulation
