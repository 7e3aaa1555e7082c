// A cluster with all kinds of partitions, and a seeded stream of commands that change them. The
// stream is the same on every platform, and released_hashes_test.cc depends on it.
#pragma once

#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test {

class PartitionCommands {
 public:
  explicit PartitionCommands(std::uint32_t seed) : random_(seed) {}

  // There are more topics than fit in one chunk of an index, and their names are in another order
  // than their ids.
  History first_history() {
    History history;
    REQUIRE(history.apply(BootstrapCommand{{7, 7}}).status);
    RaiseFeatureLevelCommand raise{.level = FeatureLevel{3}, .nodes = {}};
    for (NodeId node = 1; node <= kNodes; ++node) {
      REQUIRE(history.apply(registration(node, 1, true)).status);
      raise.nodes.push_back({node, 1});
    }
    REQUIRE(history.apply(raise).status);
    for (int topic = 0; topic < 140; ++topic) REQUIRE(history.apply(creation()).status);
    return history;
  }

  // Returns a command that fits `image`, although some are rejected.
  Command next(const Image& image) {
    const NodeId node = 1 + pick(kNodes);
    const std::uint64_t incarnation = image.find_node(node)->incarnation;
    const Topic& topic = some_topic(image);
    const PartitionRecord& p = some_partition(topic);
    switch (pick(24)) {
      case 0:
        return NodeLostCommand{node, incarnation, pick(4) != 0};
      case 1:
      case 2:
        return NodeFoundCommand{node, incarnation};
      case 3:
        return registration(node, incarnation + 1, pick(8) != 0);
      case 4:
        return ElectMainsCommand{node, {}};
      case 5:
        return creation();
      case 6:
        return DeleteTopicCommand{topic.id};
      case 7:
        return AlterTopicCommand{topic.id, 1, std::vector<NodeId>(1 + pick(20), node)};
      case 8:
        return ReportDiscardedCommand{topic.id, p.index, {1 + pick(3), 0, 1 + pick(100)}};
      case 9:
        return AssignReplicasCommand{topic.id, p.index, nodes_from(node, 1 + pick(5))};
      case 10:
        return ElectMainCommand{topic.id, p.index, p.replicas.back()};
      case 11:
        return CreateSubscriptionCommand{topic.id, "s" + std::to_string(pick(3)), {}, {}, {}, 0};
      case 12:
        return LoseReplicaCommand{topic.id, p.index, p.replicas.front(), p.main_epoch};
      case 13:
      case 14:
      case 15:
        return replica_change(topic.id, p);
      case 16:
      case 17:
        return catch_up(image, topic.id, p);
      default:
        return combined_changes(image);
    }
  }

 private:
  static constexpr NodeId kNodes = 8;

  std::uint32_t pick(std::size_t below) { return static_cast<std::uint32_t>(random_() % below); }
  const Topic& some_topic(const Image& image) {
    const auto found = image.topics_by_id.lower_bound(pick(image.next_topic_id));
    return found == image.topics_by_id.end() ? *image.topics_by_id.begin() : *found;
  }
  const PartitionRecord& some_partition(const Topic& topic) {
    return topic.partitions()[pick(topic.partitions().size())];
  }

  static std::vector<NodeId> nodes_from(NodeId first, std::uint32_t count) {
    std::vector<NodeId> nodes(count);
    for (std::uint32_t i = 0; i < count; ++i) nodes[i] = 1 + (first + i) % kNodes;
    return nodes;
  }

  static RegisterNodeCommand registration(NodeId node, std::uint64_t incarnation, bool intact) {
    return {.node_id = node,
            .disk_id = {1, node},
            .incarnation = incarnation,
            .host = "localhost",
            .port = 6'540,
            .intact = intact,
            .feature_level = FeatureLevel{3}};
  }

  CreateTopicCommand creation() {
    CreateTopicCommand command;
    // The long names do not fit in the buffer of a ContentHash.
    const std::size_t length = pick(10) == 0 ? 200 + pick(30) : 1;
    command.name = topic_name(std::string(length, 't') + std::to_string(pick(1'000'000'000)));
    command.partitions = 1 + pick(pick(10) == 0 ? 50 : 3);
    command.replication_factor = 1 + pick(5);
    command.async = pick(6) == 0;
    for (std::uint32_t i = 0; i < command.partitions; ++i) {
      for (const NodeId node : nodes_from(pick(kNodes), command.replication_factor))
        command.placement.push_back(node);
    }
    return command;
  }

  ChangeReplicasCommand replica_change(TopicId topic, const PartitionRecord& p) {
    ChangeReplicasCommand command{.topic_id = topic, .partition = p.index, .version = p.version};
    const NodeId member = p.replicas[pick(p.replicas.size())];
    const std::uint32_t kind = pick(4);
    if (kind <= 1) command.add = 1 + pick(kNodes);
    if (kind == 1) command.moving_from = member;
    if (kind == 2) command.remove = member;
    if (kind == 3) command.demote = member;
    return command;
  }

  static ChangeInSyncCommand catch_up(const Image& image, TopicId topic, const PartitionRecord& p) {
    SetProposal proposal{p.main, p.main_epoch, p.version, {}};
    for (const NodeId id : p.replicas) {
      const auto node = image.find_node(id);
      if (node->alive && !holds(p.observers, id))
        proposal.in_sync.push_back({id, node->incarnation});
    }
    return {topic, p.index, proposal};
  }

  // If the last change is rejected, the earlier ones must have no effect either.
  ChangePartitionsCommand combined_changes(const Image& image) {
    ChangePartitionsCommand command;
    const Topic& topic = some_topic(image);
    for (const PartitionRecord& p : topic.partitions()) {
      if (p.main == 0) continue;
      command.in_sync.push_back(catch_up(image, topic.id, p));
      if (pick(3) == 0) command.elections.push_back({topic.id, p.index, 0});
    }
    const Topic& other = some_topic(image);
    if (pick(2) == 0) command.replicas.push_back(replica_change(other.id, some_partition(other)));
    return command;
  }

  std::mt19937 random_;
};

}  // namespace andyx::server::test
