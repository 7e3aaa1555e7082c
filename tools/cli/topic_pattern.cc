#include "tools/cli/topic_pattern.h"

#include <fnmatch.h>

#include <algorithm>
#include <set>

#include "clients/text/show_text.h"

namespace andyx::cli {
namespace {

constexpr std::string_view kWild = "*?[";

// Of all four parts, as a topic's name is completed.
Result<std::string> whole(std::string_view pattern) {
  constexpr std::string_view kScheme = "andyx://";
  std::string_view path = pattern;
  if (path.starts_with(kScheme)) path.remove_prefix(kScheme.size());
  const auto slashes = std::ranges::count(path, '/');
  if (slashes == 0) return "default/default/default/" + std::string(path);
  if (slashes == 3) return std::string(path);
  return fail(
      ErrorCode::kBadName, "'" + std::string(pattern) + "' is not a valid pattern",
      "Use NAME or TENANT/PRODUCT/COMPONENT/NAME, where * matches any characters within one part.");
}

bool matches_whole(const std::string& pattern, const std::string& path) {
  return ::fnmatch(pattern.c_str(), path.c_str(), FNM_PATHNAME) == 0;
}

}  // namespace

bool is_topic_pattern(std::string_view text) {
  return text.find_first_of(kWild) != std::string_view::npos;
}

Result<bool> matches(const std::string& pattern, const std::string& path) {
  const Result<std::string> all = whole(pattern);
  if (!all) return std::unexpected(all.error());
  return matches_whole(*all, path);
}

Result<std::vector<client::TopicInfo>> find_topics(client::Admin admin,
                                                   const std::string& pattern) {
  if (pattern.empty()) return admin.list_topics();
  const Result<std::string> all = whole(pattern);
  if (!all) return std::unexpected(all.error());
  auto topics = admin.list_topics(all->substr(0, all->find_first_of(kWild)));
  if (topics) {
    std::erase_if(
        *topics, [&](const client::TopicInfo& topic) { return !matches_whole(*all, topic.topic); });
  }
  return topics;
}

bool are_several(const std::vector<std::string>& names_and_patterns) {
  return names_and_patterns.size() > 1 ||
         std::ranges::any_of(names_and_patterns, &is_topic_pattern);
}

Result<std::vector<std::string>> expand_topics(const client::Admin& admin,
                                               const std::vector<std::string>& names_and_patterns) {
  std::vector<std::string> names;
  std::set<std::string> known;  // as URLs: a topic has several names
  const auto add = [&](const std::string& name) {
    if (known.insert(topic_url(name)).second) names.push_back(name);
  };
  for (const std::string& word : names_and_patterns) {
    if (!is_topic_pattern(word)) {
      add(word);
      continue;
    }
    const auto topics = find_topics(admin, word);
    if (!topics) return std::unexpected(topics.error());
    if (topics->empty()) return fail(ErrorCode::kUnknownTopic, "no topic matches '" + word + "'");
    for (const client::TopicInfo& topic : *topics) add(topic_name(topic.topic));
  }
  return names;
}

}  // namespace andyx::cli
