#include <algorithm>

#include "common_generated.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/count_text.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/deleted_topics.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/key_versions.h"
#include "server/core/metadata/placement.h"
#include "server/core/metadata/problem_mutes.h"
#include "server/core/metadata/protection.h"
#include "server/core/metadata/replay_rules.h"
#include "server/core/metadata/topic_growth.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

// A storage log id has 31 bits for the partition (log_ids.h).
constexpr PartitionId kMaxPartitionId = (PartitionId{1} << 31) - 1;

Status check_names(const TopicName& name) {
  for (const auto& [part, what] :
       {std::pair{&name.tenant, "the tenant"}, std::pair{&name.product, "the product"},
        std::pair{&name.component, "the component"}}) {
    if (auto status = check_name(*part, what); !status) return status;
  }
  if (auto status = check_topic_name(name.topic, "the topic name"); !status) return status;
  return {};
}

Status check_broker(const Image& image, NodeId id) {
  const auto node = image.nodes.find(id);
  const std::string which = "node " + std::to_string(id);
  if (!node)
    return fail(ErrorCode::kBadArgument, which + " is not registered",
                "Specify a node of this cluster.");
  if ((node->roles & kBrokerRole) == 0) {
    return fail(ErrorCode::kBadArgument,
                which + " does not have the broker role, so it cannot hold partitions",
                "Specify a node that has the broker role.");
  }
  if (!node->alive)
    return fail(ErrorCode::kBadArgument, which + " is offline", "Start the node, or try again.");
  return {};
}

Status check_placement(const Image& image, std::uint32_t partitions, std::uint32_t factor,
                       const std::vector<NodeId>& placement) {
  if (factor < 1 || factor > limits::kMaxReplicationFactor ||
      placement.size() != std::uint64_t{partitions} * factor) {
    return fail(ErrorCode::kBadArgument,
                "replication factor " + std::to_string(factor) + " does not match a placement of " +
                    std::to_string(placement.size()) + " replicas for " +
                    count_text(partitions, "partition") + "; the factor must be from 1 to " +
                    std::to_string(limits::kMaxReplicationFactor));
  }
  for (std::uint32_t i = 0; i < placement.size(); ++i) {
    if (auto status = check_broker(image, placement[i]); !status) return status;
    for (std::uint32_t j = i - i % factor; j < i; ++j) {
      if (placement[j] == placement[i]) {
        return fail(ErrorCode::kBadArgument, "node " + std::to_string(placement[i]) +
                                                 " would hold two replicas of the same partition");
      }
    }
  }
  return {};
}

// Of a topic with `all` partitions, of which `partitions` are new.
Status check_partitions(const Image& image, std::uint64_t all, std::uint32_t partitions,
                        std::uint32_t factor, const std::vector<NodeId>& placement) {
  if (partitions < 1 || all > limits::kMaxPartitionsPerTopic) {
    return fail(ErrorCode::kBadArgument,
                "the number of partitions must be from 1 to " +
                    std::to_string(limits::kMaxPartitionsPerTopic) + ", but is " +
                    std::to_string(all),
                "Specify a number of partitions in that range.");
  }
  if (auto status = check_placement(image, partitions, factor, placement); !status) return status;
  const std::uint64_t bound = std::uint64_t{limits::kMaxPartitionsPerNode} * image.nodes.size();
  if (image.partition_count + partitions > bound) {
    return fail(ErrorCode::kLimitReached,
                "the cluster has " + count_text(image.partition_count, "partition") +
                    ", and the limit is " + std::to_string(bound) + " (" +
                    std::to_string(limits::kMaxPartitionsPerNode) + " for each node)",
                "Use fewer partitions, delete topics, or add nodes.");
  }
  if (image.next_partition_id > kMaxPartitionId - partitions) {
    return fail(ErrorCode::kLimitReached, "this cluster has used all of its partition ids");
  }
  return {};
}

// `wanted` of all of a topic's copies, of which `factor` are placed now. 0: as many as are placed.
Status check_wanted(std::uint32_t wanted, std::uint32_t factor) {
  if (wanted == 0 || (wanted >= factor && wanted <= limits::kMaxReplicationFactor)) return {};
  return fail(ErrorCode::kBadArgument,
              "the replication factor is " + std::to_string(wanted) + ", but must be from " +
                  std::to_string(factor) + " to " + std::to_string(limits::kMaxReplicationFactor),
              "Specify a replication factor in that range.");
}

Status check_create(const Image& image, const CreateTopicCommand& command) {
  const TopicName& name = command.name;
  const bool internal = name == group_topic_name();
  if (!internal) {
    if (auto status = check_names(name); !status) return status;
  }
  if (image.find_topic(name)) {
    return fail(ErrorCode::kTopicExists, "topic " + name.path() + " already exists");
  }
  if (!internal) {
    if (auto status = check_levels(image, name, command.automatic); !status) return status;
  }
  if (auto status = check_wanted(command.wanted_factor, command.replication_factor); !status) {
    return status;
  }
  return check_partitions(image, command.partitions, command.partitions, command.replication_factor,
                          command.placement);
}

// Numbered after those that `topic` has.
void add_partitions(Image& image, Topic& topic, std::uint32_t count, std::uint32_t factor,
                    const std::vector<NodeId>& placement) {
  const MainEpoch epoch = first_main_epoch(image, topic.name);
  for (std::uint32_t i = 0; i < count; ++i) {
    PartitionRecord partition;
    partition.main_epoch = epoch;
    partition.partition_id = image.next_partition_id++;
    partition.index = static_cast<std::uint32_t>(topic.partitions().size());
    const auto* nodes = placement.data() + std::size_t{i} * factor;
    partition.replicas.assign({nodes, factor});
    partition.main = partition.replicas.front();
    if (topic.async) {
      partition.in_sync = {partition.main};
      partition.observers.assign({nodes + 1, factor - 1});
    } else {
      partition.in_sync = partition.replicas;
    }
    partition.min_in_sync = std::min(topic.wanted_min_in_sync(), factor);
    topic.put_partition(std::move(partition));
  }
  image.partition_count += count;
}

Status check_alter(const Image& image, const Topic& topic, const AlterTopicCommand& command) {
  const std::uint32_t factor = std::max(command.replication_factor, 1u);
  const std::uint32_t wanted = command.wanted_factor;
  const auto added = static_cast<std::uint32_t>(command.placement.size() / factor);
  if (auto status = check_wanted(wanted, added == 0 ? 1 : factor); !status) return status;
  if (wanted != 0 && command.placement.empty()) return {};
  if (auto status = check_may_add_partitions(image, topic); !status) return status;
  return check_partitions(image, std::uint64_t{topic.partitions().size()} + added, added,
                          command.replication_factor, command.placement);
}

// When a higher min-in-sync takes effect on a partition that has too few replicas in sync.
enum class Raise : std::uint8_t { kWhenInSync, kImmediately };

void change_min_in_sync(const Image& image, Topic& topic, Raise raise) {
  const PartitionList before = topic.partitions();
  for (const PartitionRecord& partition : before) {
    ReplicationRecord record = replication_record(image, partition);
    const std::uint32_t wanted = min_in_sync_for(image, topic, partition);
    want_min_in_sync(record, wanted);
    if (raise == Raise::kImmediately) record.min_in_sync = wanted;
    PartitionRecord changed = partition;
    store_record(record, changed);
    if (changed == partition) continue;
    ++changed.version;
    topic.put_partition(std::move(changed));
  }
}

// Before `topic` takes the place of its earlier state.
void recount(Image& image, const Topic& topic) {
  const auto before = image.topics_by_id.find(topic.id);
  static const PartitionList none;
  image.loads.changed(topic.id, before ? before->partitions() : none, topic.partitions());
}

void put_shared(Image& image, std::shared_ptr<const Topic> topic) {
  recount(image, *topic);
  image.topics.put(topic);
  image.topics_by_id.put(std::move(topic));
}

}  // namespace

void put_topics(Image& image, std::vector<std::shared_ptr<const Topic>> topics) {
  for (auto& topic : topics) put_shared(image, std::move(topic));
}

void put_topic(Image& image, Topic topic) {
  put_shared(image, std::make_shared<Topic>(std::move(topic)));
}

void set_effective(const Image& image, Topic& topic, const EffectiveSettings& effective) {
  // Other settings must leave the partitions unchanged, as they do on older nodes.
  const bool min_in_sync_changes = effective.min_in_sync != topic.effective.min_in_sync;
  if (topic.effective.tiering.enabled && !effective.tiering.enabled) note_remote_messages(topic);
  const bool had_index = topic.effective.key_index;
  topic.effective = effective;
  if (!had_index) note_new_index(image, topic);
  if (min_in_sync_changes) change_min_in_sync(image, topic, Raise::kImmediately);
}

void grow_default_topics(Image& image) {
  const std::uint32_t factor = default_replication_factor(image);
  std::vector<std::shared_ptr<const Topic>> grown;
  for (const Topic& topic : image.topics_by_id) {
    // Nobody can alter the group topic, so it also shrinks, or it would prevent a drain.
    const bool shrinks = topic.internal() && topic.replication_factor > factor;
    if (!topic.default_factor || (topic.replication_factor >= factor && !shrinks)) continue;
    auto changed = std::make_shared<Topic>(topic);
    changed->replication_factor = factor;
    change_min_in_sync(image, *changed, Raise::kWhenInSync);
    grown.push_back(std::move(changed));
  }
  put_topics(image, std::move(grown));
}

Outcome CreateTopicCommand::apply(Image& image, TimeUs time_us) const {
  if (auto status = check_create(image, *this); !status) return {.status = status};
  auto own = configured(image, name, {}, config);
  if (!own) return {.status = std::unexpected(own.error())};

  Topic topic;
  topic.id = image.next_topic_id++;
  topic.name = name;
  topic.own = std::move(*own);
  if (topic.internal())
    image.group_topic_id = topic.id;
  else
    make_levels(image, name, time_us);
  topic.created_us = time_us;
  topic.replication_factor = std::max(wanted_factor, replication_factor);
  topic.async = async;
  topic.default_factor = default_factor && follows_rule(image, ReplayRule::kDefaultFactorGrows);
  topic.effective = effective_settings(image, topic);
  note_new_index(image, topic);
  add_partitions(image, topic, partitions, replication_factor, placement);
  const TopicId id = topic.id;
  put_topic(image, std::move(topic));
  refresh_topics(image, {Level::kTopic, dead_letter_topic(name.path())});  // for its protection
  return {.status = {}, .result = id};
}

Outcome AlterTopicCommand::apply(Image& image, TimeUs) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) {
    return refused(ErrorCode::kUnknownTopic,
                   "there is no topic with id " + std::to_string(topic_id));
  }
  if (auto status = check_alter(image, *topic, *this); !status) return {.status = status};
  Topic changed = *topic;
  if (wanted_factor != 0) {
    changed.replication_factor = wanted_factor;
    changed.default_factor = false;
    for (PartitionRecord partition : topic->partitions()) {
      if (partition.assigned.empty()) continue;
      partition.assigned = partition.assigned_before = {};
      ++partition.version;
      changed.put_partition(std::move(partition));
    }
    change_min_in_sync(image, changed, Raise::kWhenInSync);
  }
  const std::uint32_t factor = std::max(replication_factor, 1u);
  add_partitions(image, changed, static_cast<std::uint32_t>(placement.size() / factor), factor,
                 placement);
  put_topic(image, std::move(changed));
  return {.status = {}, .result = topic->id};
}

Outcome DeleteTopicCommand::apply(Image& image, TimeUs) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) {
    return refused(ErrorCode::kUnknownTopic,
                   "there is no topic with id " + std::to_string(topic_id));
  }
  if (topic->internal())
    return refused(ErrorCode::kBadArgument, "the topic that stores Kafka groups cannot be deleted");
  if (auto status = check_unprotected(image, *topic); !status) return {.status = status};
  image.partition_count -= topic->partitions().size();
  image.loads.changed(topic->id, topic->partitions(), {});
  image.subscription_count -= topic->subscriptions.size();
  remember_deleted_topic(image, *topic);
  forget_accepted_discards(image, *topic);
  image.topics.erase(topic->name);
  image.topics_by_id.erase(topic->id);
  return {};
}

}  // namespace andyx::server
