#include "server/core/metadata/key_versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/text/numbers.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/deleted_topics.h"
#include "server/core/metadata/replay_rules.h"

namespace andyx::server {
namespace {

constexpr const char* kLostPeriodKey = "store.lost-period";
constexpr const char* kColdStartKey = "store.cold-start";
constexpr const char* kRedrivenKeysKey = "store.redriven-keys-until";
// If another topic may have had the same name, a period begins here. No older topic had an index.
constexpr TimeUs kStartOf2026Us = 1'767'225'600'000'000;

TimeUs cluster_time(const Image& image, const char* key) {
  const auto& values = cluster_settings(image).values;
  const auto found = values.find(key);
  return found == values.end() ? 0 : leading_number<TimeUs>(found->second);
}

void set_cluster_time(Image& image, const char* key, TimeUs time_us) {
  OwnSettings own = cluster_settings(image);
  own.values.insert_or_assign(key, fmt::to_string(time_us));
  put_cluster_settings(image, std::move(own));
}

void set_lost_period(Topic& topic, LostPeriod period) {
  topic.own.values.insert_or_assign(kLostPeriodKey,
                                    fmt::format("{} {}", period.since_us, period.until_us));
}

LostPeriod own_lost_period(const Topic& topic) {
  const auto found = topic.own.values.find(kLostPeriodKey);
  if (found == topic.own.values.end()) return {.since_us = topic.created_us};
  const std::string_view value = found->second;
  return {leading_number<TimeUs>(value), leading_number<TimeUs>(value.substr(value.find(' ') + 1))};
}

// Gaps count towards a size limit, so a topic with a small one skips more slowly. The gaps of a
// year then take about a hundredth of the limit.
TimeUs us_per_skipped_offset(const Topic& topic) {
  constexpr std::int64_t kFullRateBytes = 100'000'000, kSlowestUs = 10'000;
  const std::int64_t limit = topic.effective.retention.size_bytes;
  return limit <= 0 ? 1 : std::clamp<std::int64_t>(kFullRateBytes / limit, 1, kSlowestUs);
}

}  // namespace

Offset LostPeriod::next_offset(Offset end, TimeUs last_append_time_us, TimeUs now_us) const {
  const auto offsets_in = [this](TimeUs us) {
    return static_cast<Offset>(us <= 0 ? 0 : ((us - 1) / us_per_offset) + 1);
  };
  // A clock that was ahead must not take the offsets ahead of the time, where a later period that
  // the right time ends would not pass them.
  const TimeUs end_us = std::min(until_us, now_us);
  const TimeUs lost_us =
      last_append_time_us == 0 ? 0 : end_us - std::max(since_us, last_append_time_us);
  return std::max(end + offsets_in(lost_us), offsets_in(end_us - since_us));
}

// The history that a cold start has lost can have had any topic with this name.
LostPeriod lost_period_of(const Image& image, const Topic& topic) {
  LostPeriod lost = own_lost_period(topic);
  if (const TimeUs cold_start_us = cluster_time(image, kColdStartKey); cold_start_us != 0)
    lost = {kStartOf2026Us, std::max(lost.until_us, cold_start_us)};
  lost.us_per_offset = us_per_skipped_offset(topic);
  return lost;
}

void note_cold_start(Image& image, TimeUs until_us) {
  if (until_us > cluster_time(image, kColdStartKey))
    set_cluster_time(image, kColdStartKey, until_us);
}

void note_older_state(Topic& topic, TimeUs until_us) {
  const LostPeriod known = own_lost_period(topic);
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
  if (follows_rule(image, ReplayRule::kLostKeyVersionsAreSkipped) && topic.effective.key_index)
    set_lost_period(topic, {kStartOf2026Us, topic.created_us});
}

void note_new_index(const Image& image, Topic& topic) {
  if (follows_rule(image, ReplayRule::kUnprovedKeyVersionsAreSkipped) &&
      topic.effective.key_index && first_main_epoch(image, topic.name) > 1)
    set_lost_period(topic,
                    {kStartOf2026Us, std::max(own_lost_period(topic).until_us, topic.created_us)});
}

TimeUs redriven_keys_until_us(const Image& image) { return cluster_time(image, kRedrivenKeysKey); }

// A cluster that has been at level 4 has already dropped these keys.
void end_redriven_keys(Image& image, FeatureLevel level, TimeUs now_us) {
  if (!follows_rule(image, ReplayRule::kTopicsHaveKeyIndexes) ||
      follows_rule(image, ReplayRule::kRedrivesAreNotIndexed) || level < FeatureLevel::kVersion070)
    return;
  set_cluster_time(image, kRedrivenKeysKey, now_us);
}

}  // namespace andyx::server
