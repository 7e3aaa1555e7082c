#include "server/kafka/groups/topic_pattern.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <chrono>

#include "protocol/net/environment.h"
#include "server/core/group/group_limits.h"
#include "server/core/metadata/setting_keys.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int64_t kPatternMemoryBytes = limits::kMiB;
constexpr std::chrono::seconds kMaxMatchingTime{5};

// Clients treat a slow pattern as a fatal error, so time spent waiting for a core must not count.
std::chrono::nanoseconds thread_cpu_time() {
  return std::chrono::nanoseconds(net::environment().thread_cpu_ns());
}

}  // namespace

Result<std::vector<std::shared_ptr<const Topic>>> match_topics(const Image& image,
                                                               const std::string& name_space,
                                                               const std::string& pattern) {
  if (pattern.size() > limits::kMaxGroupPatternBytes) {
    return fail(ErrorCode::kBadArgument, fmt::format("A topic pattern cannot exceed {} bytes.",
                                                     limits::kMaxGroupPatternBytes));
  }
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kPatternMemoryBytes);
  options.set_never_capture(true);
  const RE2 expression(pattern, options);
  if (!expression.ok()) {
    return fail(ErrorCode::kBadArgument, "The topic pattern is not a valid RE2 expression: " +
                                             server::quoted(expression.error()));
  }
  std::vector<std::shared_ptr<const Topic>> topics;
  const auto deadline = thread_cpu_time() + kMaxMatchingTime;
  bool is_late = false;
  each_topic_in(image, name_space, [&](const std::shared_ptr<const Topic>& topic) {
    is_late = is_late || thread_cpu_time() > deadline;
    if (!is_late && RE2::FullMatch(topic->name.topic, expression)) topics.push_back(topic);
  });
  if (is_late)
    return fail(ErrorCode::kBadArgument, "The topic pattern takes too long. Use a simpler one.");
  return topics;
}

}  // namespace andyx::server::kafka
