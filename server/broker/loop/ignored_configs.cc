#include "server/broker/loop/ignored_configs.h"

#include <fmt/ranges.h>

#include <array>
#include <utility>

#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

std::vector<std::string> ignored_values(const Topic& topic) {
  constexpr std::string_view kUnlimited = "9223372036854775807";
  constexpr auto kHarmless = std::to_array<std::pair<std::string_view, std::string_view>>({
      {"kafka.compression.type", "producer"},
      {"kafka.max.decompressed.message.bytes", "2147483639"},
      {"kafka.message.timestamp.after.max.ms", kUnlimited},
      {"kafka.message.timestamp.before.max.ms", kUnlimited},
      {"kafka.message.timestamp.difference.max.ms", kUnlimited},
      {"kafka.remote.storage.enable", "false"},
      {"kafka.unclean.leader.election.enable", "false"},
  });
  std::vector<std::string> values;
  for (const auto& [key, harmless] : kHarmless) {
    if (const auto found = topic.own.values.find(key);
        found != topic.own.values.end() && found->second != harmless)
      values.push_back(
          fmt::format("{}={}", key.substr(setting::kKafkaPrefix.size()), found->second));
  }
  return values;
}

}  // namespace

Problems IgnoredConfigs::update(std::shared_ptr<const Image> image) {
  const auto before = std::exchange(image_, std::move(image));
  decltype(Image::topics_by_id)::each_difference(
      before->topics_by_id, image_->topics_by_id, [&](const auto& was, const auto& is) {
        if (was) findings_.erase(was->id);
        const auto values = is ? ignored_values(*is) : std::vector<std::string>();
        if (values.empty()) return;
        const std::string summary = fmt::format(
            "topic {} has a configuration from an earlier version that has no effect: {}",
            is->name.path(), fmt::join(values, ", "));
        Problem& found = findings_[is->id] = Problem(problems::kIgnoredConfiguration, summary);
        found.set_topic(*is);
        found.subject = found.topic;
      });
  Problems all;
  for (const auto& [id, found] : findings_) all.push_back(found);
  return all;
}

}  // namespace andyx::server
