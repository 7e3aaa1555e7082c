// Setting and removing the configurations of Kafka groups.
#include <memory>
#include <string>
#include <utility>

#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/content_hash.h"

namespace andyx::server {
namespace {

std::size_t count_group_configs(const GroupConfigs& configs, const std::string& name_space) {
  std::size_t count = 0;
  for (auto it = configs.lower_bound(GroupConfigName{.name_space = name_space});
       it != configs.end() && it->name.name_space == name_space; ++it)
    ++count;
  return count;
}

Outcome too_many_group_configs(const std::string& where, std::size_t limit) {
  return refused(
      ErrorCode::kLimitReached,
      where + " cannot have more than " + std::to_string(limit) + " group configurations",
      "Delete the configurations of groups that are no longer used.");
}

}  // namespace

std::uint64_t hash_content(const GroupConfig& config) {
  const GroupConfigName& name = config.name;
  return ContentHash()
      .text(name.name_space)
      .text(name.group)
      .text(name.key)
      .text(config.value)
      .finish();
}

Outcome ConfigureGroupCommand::apply(Image& image, TimeUs) const {
  GroupConfigs changed = image.group_configs;
  for (const auto& [key, value] : values) {
    if (group.size() > limits::kMaxKafkaConfigBytes ||
        key.size() + value.size() > limits::kMaxKafkaConfigBytes)
      return refused(ErrorCode::kBadArgument, "a group configuration is too long");
    GroupConfig config{{name_space, group, key}, value};
    if (!value.empty())
      changed.put(std::make_shared<const GroupConfig>(std::move(config)));
    else if (changed.find(config.name))
      changed.erase(config.name);
  }
  if (changed.size() > limits::kMaxGroupConfigs)
    return too_many_group_configs("the cluster", limits::kMaxGroupConfigs);
  if (count_group_configs(changed, name_space) > limits::kMaxGroupConfigsPerNamespace)
    return too_many_group_configs(name_space, limits::kMaxGroupConfigsPerNamespace);
  image.group_configs = std::move(changed);
  return {};
}

void forget_group_configs(Image& image, const LevelPath& gone) {
  const GroupConfigs before = image.group_configs;
  for (auto it = before.lower_bound(GroupConfigName{.name_space = gone.path});
       it != before.end() && it->name.name_space.starts_with(gone.path); ++it) {
    const std::string& name_space = it->name.name_space;
    if (name_space == gone.path || name_space[gone.path.size()] == '/')
      image.group_configs.erase(it->name);
  }
}

}  // namespace andyx::server
