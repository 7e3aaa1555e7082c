#include "server/core/metadata/key_versions.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "protocol/text/numbers.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/replay_rules.h"

namespace andyx::server {
namespace {

constexpr const char* kLostPeriodKey = "store.lost-period";
constexpr const char* kRedrivenKeysKey = "store.redriven-keys-until";

void set_lost_period(Topic& topic, LostPeriod period) {
  topic.own.values.insert_or_assign(kLostPeriodKey,
                                    fmt::format("{} {}", period.since_us, period.until_us));
}

}  // namespace

LostPeriod lost_period_of(const Topic& topic) {
  const auto found = topic.own.values.find(kLostPeriodKey);
  if (found == topic.own.values.end()) return {.since_us = topic.created_us};
  const std::string_view value = found->second;
  return {leading_number<TimeUs>(value), leading_number<TimeUs>(value.substr(value.find(' ') + 1))};
}

TimeUs us_per_skipped_offset(const Topic& topic) {
  constexpr std::int64_t kFullRateBytes = 100'000'000, kSlowestUs = 10'000;
  const std::int64_t limit = topic.effective.retention.size_bytes;
  return limit <= 0 ? 1 : std::clamp<std::int64_t>(kFullRateBytes / limit, 1, kSlowestUs);
}

void note_older_state(Topic& topic, TimeUs until_us) {
  const LostPeriod known = lost_period_of(topic);
  if (topic.effective.key_index && until_us > std::max(known.since_us, known.until_us))
    set_lost_period(topic, {known.since_us, until_us});
}

void note_older_state(Image& image, TopicId topic, TimeUs until_us) {
  const auto before = image.find_topic(topic);
  if (!follows_rule(image, ReplayRule::kLostKeyVersionsAreSkipped) || !before->effective.key_index)
    return;
  Topic changed = *before;
  note_older_state(changed, until_us);
  if (changed.own != before->own) put_topic(image, std::move(changed));
}

void note_restored_state(const Image& image, Topic& topic) {
  constexpr TimeUs kStartOf2026Us = 1'767'225'600'000'000;  // No older topic had a key index.
  if (follows_rule(image, ReplayRule::kLostKeyVersionsAreSkipped) && topic.effective.key_index)
    set_lost_period(topic, {kStartOf2026Us, topic.created_us});
}

TimeUs redriven_keys_until_us(const Image& image) {
  const auto& values = cluster_settings(image).values;
  const auto found = values.find(kRedrivenKeysKey);
  return found == values.end() ? 0 : leading_number<TimeUs>(found->second);
}

// A cluster that has been at level 4 has already dropped these keys.
void end_redriven_keys(Image& image, FeatureLevel level, TimeUs now_us) {
  if (!follows_rule(image, ReplayRule::kTopicsHaveKeyIndexes) ||
      follows_rule(image, ReplayRule::kRedrivesAreNotIndexed) || level < FeatureLevel::kVersion070)
    return;
  OwnSettings own = cluster_settings(image);
  own.values.insert_or_assign(kRedrivenKeysKey, fmt::to_string(now_us));
  put_cluster_settings(image, std::move(own));
}

}  // namespace andyx::server
