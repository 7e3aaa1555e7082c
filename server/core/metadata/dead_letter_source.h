// Finds the topic that a dead-letter topic belongs to. Pure; any thread.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/auth/dead_letter_topic.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// The name of a tenant, product or component may also end in ".dead".
inline bool is_dead_letter_path(std::string_view path) {
  return is_dead_letter_topic(path) && std::ranges::count(path, '/') == 3;
}

inline std::string_view dead_letter_stem(std::string_view path) {
  return path.substr(0, path.size() - kDeadLetterSuffix.size());
}

// Returns the path of the topic whose dead letters go to the topic `path`. Returns nothing if
// `path` is not a dead-letter topic, or if its name is shortened and the source does not exist.
std::optional<std::string> dead_letter_source(const Image& image, std::string_view path);

}  // namespace andyx::server
