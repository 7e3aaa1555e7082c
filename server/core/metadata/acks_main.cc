#include "server/core/metadata/acks_main.h"

#include <cstdlib>
#include <string>
#include <utility>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

constexpr const char* kAcksMainKey = "store.acks-main-us";
constexpr TimeUs kAcksMainRenewalUs = 86'400'000'000;

// A time in the future is from a clock that was wrong, and ages in the same way.
TimeUs acks_main_age_us(const Topic& topic, TimeUs now_us) {
  const auto found = topic.own.values.find(kAcksMainKey);
  if (found == topic.own.values.end()) return now_us;
  return std::abs(now_us - static_cast<TimeUs>(number_of(found->second)));
}

}  // namespace

bool is_acks_main_note_due(const Topic& topic, TimeUs now_us) {
  return acks_main_age_us(topic, now_us) >= kAcksMainRenewalUs;
}

bool has_recent_acks_main(const Topic& topic, TimeUs now_us) {
  return acks_main_age_us(topic, now_us) < 2 * kAcksMainRenewalUs;
}

Outcome NoteAcksMainCommand::apply(Image& image, TimeUs time_us) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  if (!is_acks_main_note_due(*topic, time_us)) return {};
  Topic changed = *topic;
  changed.own.values[kAcksMainKey] = std::to_string(time_us);
  put_topic(image, std::move(changed));
  return {};
}

}  // namespace andyx::server
