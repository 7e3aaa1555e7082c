#include "server/core/metadata/proposal.h"

#include <fmt/format.h>

#include <algorithm>

#include "protocol/base/count_text.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/metadata/apply.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/output_sources.h"
#include "server/core/metadata/placement.h"
#include "server/core/metadata/subscription_rules.h"
#include "server/core/metadata/unknown_node.h"

namespace andyx::server {
namespace {

// Of a topic that is to have `asked` copies of each partition (0: the default).
Result<std::uint32_t> replication_factor(const Image& image, std::uint32_t asked) {
  if (asked == 0) return default_replication_factor(image);
  const std::uint32_t brokers = count_brokers(image);
  if (asked > limits::kMaxReplicationFactor) {
    return fail(ErrorCode::kBadArgument,
                "the replication factor must be from 1 to " +
                    std::to_string(limits::kMaxReplicationFactor) + ", but is " +
                    std::to_string(asked),
                "Specify a replication factor in that range.");
  }
  if (asked > brokers) {
    return fail(ErrorCode::kBadArgument,
                "a replication factor of " + std::to_string(asked) +
                    " requires that many brokers, but the cluster has " + std::to_string(brokers),
                "Specify a lower replication factor, or add brokers.");
  }
  return asked;
}

// Returns `chosen` if the client has chosen the nodes. The command checks those when it is applied.
// `topic` has the existing partitions, and the settings and the factor for the new ones.
Result<Placement> place_or_say(const Image& image, const Topic& topic, std::uint32_t partitions,
                               const std::vector<NodeId>& chosen, const NodeRooms& rooms) {
  const std::uint32_t factor = topic.replication_factor;
  if (!chosen.empty()) {
    if (chosen.size() == std::size_t{partitions} * factor) return Placement{factor, chosen};
    return fail(ErrorCode::kBadArgument, "the replica assignment must list " +
                                             count_text(factor, "node") + " for each of " +
                                             count_text(partitions, "new partition"));
  }
  Placement placement = place(image, partitions, factor, rooms, topic.partitions());
  if (placement.copies >= topic.wanted_min_in_sync()) return placement;
  return fail(ErrorCode::kNotInSync,
              fmt::format("{} online, but new partitions of {} need {} in sync",
                          count_text(placement.copies, "broker is", "brokers are"),
                          topic.name.path(), count_text(topic.wanted_min_in_sync(), "replica")),
              "Start more brokers, and try again. If some will not return, drain them.");
}

// Returns the topic as far as its placement depends on it. Invalid settings are rejected when the
// command is applied.
Topic planned_topic(const Image& image, const TopicProposal& wish, std::uint32_t factor) {
  Topic topic;
  topic.name = wish.name;
  topic.own = configured(image, wish.name, {}, wish.config).value_or(OwnSettings{});
  topic.replication_factor = factor;
  topic.async = wish.async;
  topic.effective = effective_settings(image, topic);
  return topic;
}

std::unexpected<Error> unknown_topic(const TopicName& name) {
  return fail(ErrorCode::kUnknownTopic, "there is no topic " + name.path());
}

class Resolver {
 public:
  Resolver(const Image& image, const NodeRooms& rooms) : image_(image), rooms_(rooms) {}

  // Of what is written as it is asked for.
  template <typename Command>
  Result<Resolved> operator()(const Command& command) const {
    return write(command);
  }

  Result<Resolved> operator()(const CatchUpProposal& /*wish*/) const { return answer(0); }

  Result<Resolved> operator()(const BootstrapCommand& command) const {
    if (!image_.cluster_id.is_zero()) return answer(0);
    return write(command);
  }

  Result<Resolved> operator()(const TopicProposal& wish) const {
    if (wish.if_exists == IfExists::kAnswer) {
      if (const auto topic = image_.find_topic(wish.name)) return answer(topic->id);
    }
    std::uint32_t partitions = wish.partitions;
    if (wish.automatic) {
      const auto said = find_setting_value(image_, LevelPath::of(wish.name).parent(),
                                           setting::kDefaultPartitions);
      if (said) partitions = static_cast<std::uint32_t>(number_of(said->value));
    }
    if (partitions < 1 || partitions > limits::kMaxPartitionsPerTopic) {
      return fail(ErrorCode::kBadArgument,
                  "the number of partitions must be from 1 to " +
                      std::to_string(limits::kMaxPartitionsPerTopic) + ", but is " +
                      std::to_string(partitions),
                  "Specify a number of partitions in that range.");
    }
    const auto factor = replication_factor(image_, wish.replication_factor);
    if (!factor) return std::unexpected(factor.error());
    auto placed = place_or_say(image_, planned_topic(image_, wish, *factor), partitions,
                               wish.placement, rooms_);
    if (!placed && image_.find_topic(wish.name))
      return fail(ErrorCode::kTopicExists, "topic " + wish.name.path() + " already exists");
    if (!placed) return std::unexpected(placed.error());
    return write(CreateTopicCommand{wish.name, partitions, placed->copies, std::move(placed->nodes),
                                    wish.automatic, *factor, wish.async,
                                    wish.replication_factor == 0, wish.config});
  }

  Result<Resolved> operator()(const TopicAlteration& wish) const {
    const auto topic = image_.find_topic(wish.name);
    if (!topic) return unknown_topic(wish.name);
    const std::size_t present = topic->partitions().size();
    const bool as_many = wish.partitions == 0 && wish.replication_factor != 0;
    const std::size_t partitions = as_many ? present : wish.partitions;
    if (partitions < present || partitions > limits::kMaxPartitionsPerTopic) {
      return fail(ErrorCode::kBadArgument,
                  wish.name.path() + " has " + count_text(present, "partition") +
                      "; the number can be increased up to " +
                      std::to_string(limits::kMaxPartitionsPerTopic) + ", but cannot be set to " +
                      std::to_string(partitions),
                  "Specify a larger number within the limit. To have fewer partitions, "
                  "create a new topic.");
    }
    std::uint32_t factor = topic->replication_factor;
    const bool other_factor = wish.replication_factor != 0 && wish.replication_factor != factor;
    if (other_factor) {
      const auto wanted = replication_factor(image_, wish.replication_factor);
      if (!wanted) return std::unexpected(wanted.error());
      factor = *wanted;
    }
    // Specifying the present factor is a change too if it ends the topic's growth or its manual
    // assignments.
    const bool is_manual = std::ranges::any_of(
        topic->partitions(), [](const PartitionRecord& each) { return !each.assigned.empty(); });
    const bool sets_factor =
        other_factor || (wish.replication_factor != 0 && (topic->default_factor || is_manual));
    AlterTopicCommand command{topic->id, 1, {}, sets_factor ? factor : 0};
    if (partitions == present) return sets_factor ? write(std::move(command)) : answer(topic->id);
    Topic altered = *topic;
    altered.replication_factor = factor;
    auto placed = place_or_say(image_, altered, static_cast<std::uint32_t>(partitions - present),
                               wish.placement, rooms_);
    if (!placed) return std::unexpected(placed.error());
    command.replication_factor = placed->copies;
    command.placement = std::move(placed->nodes);
    return write(std::move(command));
  }

  Result<Resolved> operator()(const TopicDeletion& wish) const {
    const auto topic = image_.find_topic(wish.name);
    if (!topic || (wish.id != 0 && wish.id != topic->id)) return unknown_topic(wish.name);
    return write(DeleteTopicCommand{topic->id});
  }

  Result<Resolved> operator()(const SubscriptionProposal& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    if (wish.if_exists == IfExists::kAnswer) {
      const auto there = topic->subscriptions.find(std::string_view(wish.spec.name));
      if (there && accepts(*there, wish)) return answer(there->id);
      if (!there && wish.must_exist)
        return fail(ErrorCode::kUnknownSubscription, "the subscription was deleted");
    }
    return write(CreateSubscriptionCommand{topic->id, wish.spec, wish.delivery});
  }

  Result<Resolved> operator()(const SubscriptionAlteration& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    const auto subscription = topic->subscriptions.find(std::string_view(wish.name));
    if (!subscription) {
      return fail(ErrorCode::kUnknownSubscription,
                  "topic " + wish.topic.path() + " has no subscription named " + wish.name);
    }
    auto command = alter_command(topic->id, *subscription, wish);
    if (!command) return std::unexpected(std::move(command.error()));
    return write(std::move(*command));
  }

  Result<Resolved> operator()(const SubscriptionDeletion& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    const auto subscription = topic->subscriptions.find(std::string_view(wish.name));
    if (!subscription) {
      return fail(ErrorCode::kUnknownSubscription,
                  "topic " + wish.topic.path() + " has no such subscription");
    }
    if (wish.idle_id != 0 &&
        (wish.idle_id != subscription->id ||
         wish.idle_ms != subscription->delivery.delete_after_idle_ms ||
         wish.coordinator_epoch != topic->partitions()[subscription->coordinator].main_epoch))
      return fail(ErrorCode::kSubscriptionConflict, "the subscription may no longer be idle");
    return write(DeleteSubscriptionCommand{topic->id, subscription->id});
  }

  Result<Resolved> operator()(const ProducerProposal& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    const auto there = topic->producers.find(std::string_view(wish.name));
    if (there && there->instance == wish.instance) return answer(0);
    return write(CreateProducerCommand{topic->id, wish.name, wish.instance});
  }

  Result<Resolved> operator()(const ProducerOpening& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    const ProducerSpec& spec = wish.spec;
    const auto there = topic->producers.find(std::string_view(spec.name));
    if (!there && !topic->effective.producer_auto_create) {
      return fail(ErrorCode::kCreationNotAllowed,
                  "topic " + wish.topic.path() + " has no producer named " + spec.name +
                      ", and it cannot be created automatically, because producer-auto-create "
                      "is false");
    }
    if (there && there->instance == spec.instance && there->epoch > 0 &&
        there->session == spec.session) {
      return answer(there->producer_id);
    }
    return write(OpenProducerCommand{topic->id, spec});
  }

  Result<Resolved> operator()(const ProducerDeletion& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    return write(DeleteProducerCommand{topic->id, wish.name, wish.open_ids});
  }

  Result<Resolved> operator()(NodeLostCommand command) const {
    command.spreads_mains = true;
    if (image_.feature_level < FeatureLevel::kVersion080) command.failing.clear();
    return unless(is(command.node_id,
                     [&](const NodeRecord& node) {
                       return node.incarnation == command.incarnation && !node.alive;
                     }),
                  command);
  }
  Result<Resolved> operator()(const NodeFoundCommand& command) const {
    return unless(is(command.node_id,
                     [&](const NodeRecord& node) {
                       return node.incarnation == command.incarnation && node.alive &&
                              !node.left_behind;
                     }),
                  command);
  }
  Result<Resolved> operator()(const DrainNodeCommand& command) const {
    return unless(
        is(command.node_id, [&](const NodeRecord& node) { return node.draining == command.on; }),
        command);
  }
  Result<Resolved> operator()(const NoteOutputsCommand& command) const {
    const auto topic = image_.find_topic(command.topic_id);
    return unless(topic && has_had_outputs(*topic), command);
  }
  Result<Resolved> operator()(const PauseBalancingCommand& command) const {
    return unless(image_.balancing_paused == command.on, command);
  }
  Result<Resolved> operator()(const ElectMainCommand& command) const {
    const PartitionRecord* record = image_.find_partition(command.topic_id, command.partition);
    const bool is_main = record != nullptr && record->main == command.node;
    return unless(command.node != 0 && command.main_epoch == 0 && is_main, command);
  }
  Result<Resolved> operator()(const ElectMainsCommand& command) const {
    const bool leads_none =
        image_.find_node(command.away_from) && image_.loads.of(command.away_from).mains == 0;
    return unless(leads_none, command);
  }

  Result<Resolved> operator()(const PartitionMove& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    const PartitionRecord* record = image_.find_partition(topic->id, wish.partition);
    if (record == nullptr) return no_partition(*topic, wish.partition);
    const NodeId from = wish.from == 0 ? record->main : wish.from;
    const bool there = std::ranges::find(record->in_sync, wish.to) != record->in_sync.end();
    if (there && from == record->main) {
      ANDYX_TRY(check_key_index(*record, wish.to));
      return (*this)(
          ElectMainCommand{.topic_id = topic->id, .partition = wish.partition, .node = wish.to});
    }
    ChangeReplicasCommand command{
        .topic_id = topic->id, .partition = wish.partition, .version = record->version};
    if (record->moving_from != 0 && wish.to == record->moving_from && from == record->joining) {
      command.remove = from;
    } else {
      command.add = wish.to;
      command.moving_from = from;
    }
    return write(command);
  }

  Result<Resolved> operator()(const PartitionElect& wish) const {
    const auto topic = image_.find_topic(wish.topic);
    if (!topic) return unknown_topic(wish.topic);
    if (wish.partition >= topic->partitions().size()) return no_partition(*topic, wish.partition);
    if (!image_.find_node(wish.to)) return unknown_node(image_, wish.to);
    const PartitionRecord& partition = topic->partitions()[wish.partition];
    if (!wish.forced) ANDYX_TRY(check_key_index(partition, wish.to));
    // The main may be waiting for an eligible replica. Without an epoch, nothing would change.
    const bool ends_wait = wish.forced && wish.to == partition.main && !partition.eligible.empty();
    return (*this)(ElectMainCommand{.topic_id = topic->id,
                                    .partition = wish.partition,
                                    .node = wish.to,
                                    .main_epoch = ends_wait ? partition.main_epoch : 0,
                                    .forced = wish.forced});
  }

 private:
  Status check_key_index(const PartitionRecord& partition, NodeId to) const {
    if (!rooms_.unready_indexes.would_interrupt(image_, partition, to)) return {};
    return fail(ErrorCode::kNotInSync,
                "the key index on node " + std::to_string(to) +
                    " is not ready, so key requests would fail if it became the main",
                "Choose another node, or try again when andyx-cli cluster status no longer reports "
                "the index.");
  }
  template <typename Test>
  bool is(NodeId id, Test test) const {
    const auto node = image_.find_node(id);
    return node && test(*node);
  }
  static std::unexpected<Error> no_partition(const Topic& topic, std::uint32_t index) {
    return fail(ErrorCode::kBadArgument,
                "topic " + topic.name.path() + " has " +
                    count_text(topic.partitions().size(), "partition") +
                    ", so there is no partition " + std::to_string(index),
                "Specify a partition from 0 to the number of partitions minus 1.");
  }
  // Answered without an entry where it is so already.
  static Result<Resolved> unless(bool so_already, const Command& command) {
    return so_already ? answer(0) : write(command);
  }
  static Result<Resolved> write(const Command& command) {
    Resolved resolved;
    resolved.write = true;
    resolved.command = command;
    return resolved;
  }
  static Result<Resolved> answer(std::uint64_t result) {
    Resolved resolved;
    resolved.result = result;
    return resolved;
  }

  const Image& image_;
  const NodeRooms& rooms_;
};

}  // namespace

Result<Resolved> resolve(const Image& image, const Wish& wish, const NodeRooms& rooms) {
  return wish.visit(Resolver(image, rooms));
}

Result<Image> try_out(const Image& image, const Wish& wish) {
  const auto resolved = resolve(image, wish);
  if (!resolved) return std::unexpected(resolved.error());
  Image changed = image;
  if (!resolved->write) return changed;
  const Outcome outcome =
      resolved->command.visit([&](const auto& command) { return command.apply(changed, 0); });
  if (!outcome.status) return std::unexpected(outcome.status.error());
  return changed;
}

}  // namespace andyx::server
