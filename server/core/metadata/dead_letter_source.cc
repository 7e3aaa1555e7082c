#include "server/core/metadata/dead_letter_source.h"

namespace andyx::server {

std::optional<std::string> dead_letter_source(const Image& image, std::string_view path) {
  if (!is_dead_letter_path(path)) return std::nullopt;
  const auto prefix = shortened_name_prefix(dead_letter_stem(path));
  if (!prefix) return std::string(dead_letter_stem(path));
  const auto first = TopicName::parse(*prefix);
  if (!first) return std::nullopt;
  for (auto it = image.topics.lower_bound(*first); it != image.topics.end(); ++it) {
    std::string candidate = it->name.path();
    if (!candidate.starts_with(*prefix)) break;
    if (dead_letter_topic(candidate) == path) return candidate;
  }
  return std::nullopt;
}

}  // namespace andyx::server
