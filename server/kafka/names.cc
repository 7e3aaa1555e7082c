#include "server/kafka/names.h"

#include <algorithm>

#include "protocol/text/encodings.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/access.h"
#include "server/broker/session/session.h"

namespace andyx::server::kafka {
namespace {

// A topic's UUID is the first 12 bytes of the cluster id, followed by the topic id.
constexpr std::size_t kTopicIdAt = 12;

TopicUuid bytes_of(const Uuid& id) {
  TopicUuid bytes{};
  for (std::size_t i = 0; i < 8; ++i) {
    bytes[i] = static_cast<std::uint8_t>(id.hi >> (56 - 8 * i));
    bytes[8 + i] = static_cast<std::uint8_t>(id.lo >> (56 - 8 * i));
  }
  return bytes;
}

}  // namespace

std::string namespace_of(const Session& session, std::string_view of_listener) {
  if (const std::string_view own = user_namespace(session); !own.empty()) return std::string(own);
  return std::string(of_listener.empty() ? kDefaultNamespace : of_listener);
}

std::string shown_log_dir(const Session& session) {
  return session.access().shows_all_quotas(session) ? session.loop().node().config.data_dir
                                                    : "/data";
}

std::string topic_path(std::string_view name_space, std::string_view kafka_name) {
  if (kafka_name.contains('/')) return std::string(kafka_name);
  std::string path;
  path.reserve(name_space.size() + 1 + kafka_name.size());
  path.append(name_space).append("/").append(kafka_name);
  return path;
}

Result<std::shared_ptr<const Topic>> find_topic(const Image& image, std::string_view name_space,
                                                std::string_view kafka_name) {
  // Every Produce comes here, so a topic that exists is found without validating its name.
  if (!kafka_name.contains('/')) {
    TopicName name = LevelPath{Level::kComponent, std::string(name_space)}.topic_name();
    name.topic = kafka_name;
    if (auto topic = image.find_topic(name); topic && !topic->internal()) return topic;
  }
  return image.topic_named(topic_path(name_space, kafka_name));
}

std::shared_ptr<const Topic> find_topic(const Image& image, const TopicUuid& id) {
  TopicId number = 0;
  for (std::size_t i = kTopicIdAt; i < id.size(); ++i) number = number << 8 | id[i];
  if (number == image.group_topic_id || id != topic_uuid(image, number)) return nullptr;
  return image.find_topic(number);
}

bool is_offsets_topic(const Image& image, std::string_view name_space, std::string_view kafka_name,
                      const TopicUuid& id) {
  if (kafka_name.empty())
    return image.group_topic_id != 0 && id == topic_uuid(image, image.group_topic_id);
  return kafka_name == kOffsetsTopicName && !find_topic(image, name_space, kafka_name);
}

Result<std::shared_ptr<const Topic>> find_listed_topic(const Image& image,
                                                       std::string_view name_space,
                                                       std::string_view kafka_name) {
  if (image.group_topic_id != 0 && is_offsets_topic(image, name_space, kafka_name))
    return image.group_topic();
  return find_topic(image, name_space, kafka_name);
}

std::vector<std::int32_t> listed_replicas(const PartitionRecord& partition) {
  std::vector<std::int32_t> listed(partition.assigned.begin(), partition.assigned.end());
  for (const NodeId id : partition.replicas) {
    if (!holds(partition.assigned, id)) listed.push_back(static_cast<std::int32_t>(id));
  }
  return listed;
}

bool is_in_namespace(const TopicName& name, std::string_view name_space) {
  for (const std::string* part : {&name.tenant, &name.product}) {
    if (!name_space.starts_with(*part) || !name_space.substr(part->size()).starts_with('/'))
      return false;
    name_space.remove_prefix(part->size() + 1);
  }
  return name_space == name.component;
}

std::string kafka_name(const TopicName& name, std::string_view name_space) {
  return is_in_namespace(name, name_space) ? name.topic : name.path();
}

TopicUuid topic_uuid(const Image& image, TopicId topic) {
  TopicUuid id = bytes_of(image.cluster_id);
  // Its Base64 form must not start with '-', which command-line tools would take for an option.
  id[0] &= 0x7fU;
  for (std::size_t i = kTopicIdAt; i < id.size(); ++i)
    id[i] = static_cast<std::uint8_t>(topic >> (8 * (id.size() - 1 - i)));
  return id;
}

std::string cluster_id_text(const Image& image) {
  const auto id = bytes_of(image.cluster_id);
  return to_base64url(std::string(id.begin(), id.end()));
}

const KafkaListener* find_listener(const Image& image, NodeId node, std::string_view listener) {
  const auto record = image.find_node(node);
  if (!record || !record->alive || record->left_behind) return nullptr;
  const auto found = std::ranges::find(record->kafka_listeners, listener, &KafkaListener::name);
  return found == record->kafka_listeners.end() ? nullptr : &*found;
}

}  // namespace andyx::server::kafka
