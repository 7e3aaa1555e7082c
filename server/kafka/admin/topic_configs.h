// Kafka's topic configurations in terms of this server's settings and retention policies. The keys
// that tune Kafka's files are only validated, stored and returned. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/core/metadata/command.h"
#include "server/kafka/admin/outcome.h"

namespace andyx::server::kafka {

// The numbers of these three enumerations are Kafka's.
enum class ConfigType : std::int8_t {
  kBoolean = 1,
  kString = 2,
  kInt = 3,
  kLong = 5,
  kDouble = 6,
  kList = 7,
};
enum class ConfigSource : std::int8_t {
  kTopic = 1,
  kBroker = 2,
  kInherited = 3,  // from a scope or the cluster; Kafka's dynamic cluster-wide default
  kNode = 4,       // Kafka's static broker configuration
  kDefault = 5,
  kGroup = 8,
};
enum class ConfigOperation : std::int8_t { kSet = 0, kDelete = 1, kAppend = 2, kSubtract = 3 };

struct ConfigValue {
  std::string_view name;  // a value that is not the topic's own has the name of a broker's key
  std::optional<std::string> value;
  ConfigSource source{};
};

struct ConfigEntry {
  std::string_view name;
  ConfigType type{};
  std::string_view documentation;
  std::vector<ConfigValue> values;  // never empty; the first one is in effect
};

// What applies to a topic that sets nothing itself.
struct ConfigContext {
  TopicName name{};
  OwnSettings inherited;
  std::uint64_t node_max_message_bytes = 0;
  std::uint32_t node_default_partitions = 0;
  bool has_object_store = false;
};

// `name` need not exist, and its last part may be empty. Only on the thread of `loop`.
ConfigContext config_context(const CoreLoop& loop, const TopicName& name);

std::uint32_t default_partitions(const ConfigContext& context);

// Returns every configuration of the topic, in the order of their names.
std::vector<ConfigEntry> topic_configs(const ConfigContext& context, const Topic& topic);

// Returns the settings that a topic gets because a Kafka client creates it.
TopicConfigChange new_topic_config(const Image& image, const TopicName& name);

struct ConfigEdit {
  std::string_view name;
  std::optional<std::string_view> value;
  ConfigOperation operation = ConfigOperation::kSet;
};

// Adds `edits` to `change`, or returns INVALID_CONFIG or INVALID_REQUEST.
AdminResult<TopicConfigChange> edit_topic_configs(const ConfigContext& context, const Topic& topic,
                                                  std::span<const ConfigEdit> edits,
                                                  TopicConfigChange change = {});

}  // namespace andyx::server::kafka
