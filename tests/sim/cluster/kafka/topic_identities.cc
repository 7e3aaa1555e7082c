#include "tests/sim/cluster/kafka/topic_identities.h"

#include <algorithm>

#include "tests/sim/cluster/kafka/recorded_topic.h"

namespace andyx::simulation::kafka {
namespace {

using DescribedTopic = api::MetadataResponse::MetadataResponseTopic;

std::map<wire::Uuid, std::string> names_by_topic_id;
std::map<TopicPartition, std::int32_t> highest_leader_epochs;

std::map<std::string, DescribedTopic> describe_all_topics(World& world) {
  Client client(world);
  const auto reply = Channel(client).retry(
      api::MetadataRequest{.topics = std::nullopt, .allow_auto_topic_creation = false}, 12);
  std::map<std::string, DescribedTopic> topics;
  for (const DescribedTopic& topic : reply.topics) {
    if (!topic.is_internal) topics.emplace(topic.name.value(), topic);
  }
  return topics;
}

void check_topic_id(const DescribedTopic& topic, bool must_be_new) {
  const auto [known, is_new] = names_by_topic_id.try_emplace(topic.topic_id, *topic.name);
  if (!is_new && (must_be_new || known->second != topic.name))
    violation("topic-id-reused", "{} has the id of an earlier topic {}", *topic.name,
              known->second);
}

void check_higher_epochs(const DescribedTopic& topic) {
  for (const auto& partition : topic.partitions) {
    const auto highest = highest_leader_epochs.find({*topic.name, partition.partition_index});
    if (highest == highest_leader_epochs.end()) continue;
    if (partition.leader_epoch <= highest->second) {
      violation("leader-epoch-reused", "{}/{} has the leader epoch {}, but has already had {}",
                *topic.name, partition.partition_index, partition.leader_epoch, highest->second);
    }
    count("checked.higher-leader-epochs");
  }
}

}  // namespace

void remember_identities(World& world) {
  for (const auto& [name, topic] : describe_all_topics(world)) {
    check_topic_id(topic, false);
    for (const auto& partition : topic.partitions) {
      std::int32_t& highest = highest_leader_epochs[{name, partition.partition_index}];
      highest = std::max(highest, partition.leader_epoch);
    }
  }
}

void check_new_identity(World& world, const std::string& topic) {
  const auto topics = describe_all_topics(world);
  if (!topics.contains(topic)) violation("topic-not-listed", "the new topic {} is missing", topic);
  check_topic_id(topics.at(topic), true);
  check_higher_epochs(topics.at(topic));
}

// Each restore starts an unrelated cluster, so its epochs are not remembered for the next one.
void check_restored_identities(World& world) {
  const auto topics = describe_all_topics(world);
  for (const auto& [name, topic] : topics) {
    check_topic_id(topic, false);
    check_higher_epochs(topic);
  }
  if (topics.contains(kRecreatedTopic)) return;
  RecordedTopic(world, kRecreatedTopic, 1).create();
  sleep(100 * kMs);  // until all event loops have the topic
  check_new_identity(world, kRecreatedTopic);
}

}  // namespace andyx::simulation::kafka
