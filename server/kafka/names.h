// How Kafka clients name topics and nodes. A connection has a namespace, which is the path of a
// component, and a Kafka topic name is the last part of a path in it. A name that contains '/' is a
// full path, which reaches a topic in any component.
//
// Pure; any thread, unless a function takes a session.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/base/names.h"
#include "server/core/metadata/image.h"

namespace andyx::server {
class Session;
}

namespace andyx::server::kafka {

using TopicUuid = std::array<std::uint8_t, 16>;  // the same type as wire::Uuid

inline constexpr std::string_view kDefaultNamespace = "default/default/default";

// Returns the namespace of the session's user, else `of_listener` if that is not empty, else the
// default. Only on the session's loop.
std::string namespace_of(const Session& session, std::string_view of_listener);

// Returns the data directory, or a placeholder if the session may not monitor the whole cluster.
std::string shown_log_dir(const Session& session);

// Returns the path that a Kafka name stands for, without checking it. It suits Resource::path.
std::string topic_path(std::string_view name_space, std::string_view kafka_name);

// Returns the topic with this Kafka name, kBadName or kUnknownTopic.
Result<std::shared_ptr<const Topic>> find_topic(const Image& image, std::string_view name_space,
                                                std::string_view kafka_name);
// Returns the topic with this id, or null. It never returns an internal topic.
std::shared_ptr<const Topic> find_topic(const Image& image, const TopicUuid& id);

// Every namespace has this read-only topic, unless it has a real one of that name. Its partitions
// and its id are those of the group topic.
inline constexpr std::string_view kOffsetsTopicName = "__consumer_offsets";
// Returns whether a name, or else an id, refers to it. The group topic may not exist yet.
bool is_offsets_topic(const Image& image, std::string_view name_space, std::string_view kafka_name,
                      const TopicUuid& id = {});
// Works like find_topic(), but returns the group topic for that name.
Result<std::shared_ptr<const Topic>> find_listed_topic(const Image& image,
                                                       std::string_view name_space,
                                                       std::string_view kafka_name);

bool is_in_namespace(const TopicName& name, std::string_view name_space);
// Returns the last part of the name if the topic is in the namespace, and otherwise its full path.
std::string kafka_name(const TopicName& name, std::string_view name_space);

// Calls `visit` with a shared pointer to each topic of the namespace, in the order of their names.
template <typename Visit>
void each_topic_in(const Image& image, const std::string& name_space, Visit visit) {
  for (auto it = image.topics.lower_bound(LevelPath{Level::kComponent, name_space}.topic_name());
       it != image.topics.end() && is_in_namespace(it->name, name_space); ++it)
    visit(it.item());
}

// Returns the replicas with the preferred leader first. During a reassignment, the assigned ones
// precede those that are being removed.
std::vector<std::int32_t> listed_replicas(const PartitionRecord& partition);

// Returns the id that Kafka clients know a topic by. It is never zero, and a topic that is deleted
// and created again gets another one.
TopicUuid topic_uuid(const Image& image, TopicId topic);

// Returns the cluster id in Kafka's form: 22 characters of URL-safe Base64.
std::string cluster_id_text(const Image& image);

// Returns the address that the node advertises for the listener. Returns null if the node is
// offline or has no listener of that name. The result is valid as long as `image` is.
const KafkaListener* find_listener(const Image& image, NodeId node, std::string_view listener);

}  // namespace andyx::server::kafka
