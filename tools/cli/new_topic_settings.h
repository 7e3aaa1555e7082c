// Applies the settings of a topic that has just been created.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "andyx/scopes.h"

namespace andyx::cli {

// An inherited key-index fixes the partitioner as soon as the topic exists. A new topic has no keys
// yet, so its index is turned off for that change.
inline Status set_new_topic_settings(client::Scopes scopes, const std::string& path,
                                     std::vector<std::pair<std::string, std::string>> settings) {
  auto set = scopes.set_settings(path, settings);
  if (!set && set.error().cause == ErrorCause::kPartitionerIsIndexed) {
    std::string wanted;  // An empty value inherits the setting again.
    for (const auto& [key, value] : settings) {
      if (key == "key-index") wanted = value;
    }
    std::erase_if(settings, [](const auto& each) { return each.first == "key-index"; });
    settings.emplace_back("key-index", "false");
    set = scopes.set_settings(path, settings);
    if (set) set = scopes.set_settings(path, {{"key-index", wanted}});
  }
  return set ? Status{} : std::unexpected(std::move(set.error()));
}

}  // namespace andyx::cli
