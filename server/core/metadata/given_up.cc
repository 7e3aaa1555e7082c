#include "server/core/metadata/given_up.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/replay_rules.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

constexpr const char* kGivenUpTimeKey = "store.given-up-us";

}  // namespace

TimeUs given_up_us(const Topic& topic) {
  const auto found = topic.own.values.find(kGivenUpTimeKey);
  if (found == topic.own.values.end()) return 0;
  // A topic that is restored from a backup gets the settings of its source.
  const auto time_us = static_cast<TimeUs>(number_of(found->second));
  return time_us > topic.created_us ? time_us : 0;
}

void note_given_up(Image& image, TopicId topic, TimeUs now_us) {
  if (!follows_rule(image, ReplayRule::kGivenUpReplicasAreRecorded)) return;
  Topic changed = *image.find_topic(topic);
  const TimeUs earliest_us = std::max(given_up_us(changed), changed.created_us) + 1;
  changed.own.values[kGivenUpTimeKey] = std::to_string(std::max(now_us, earliest_us));
  put_topic(image, std::move(changed));
}

void forget_given_up(Image& image, TopicId topic, TimeUs loss_us) {
  const auto found = image.find_topic(topic);
  if (!found || loss_us == 0 || given_up_us(*found) != loss_us) return;
  Topic changed = *found;
  changed.own.values.erase(kGivenUpTimeKey);
  put_topic(image, std::move(changed));
}

Outcome NoteGivenUpCommand::apply(Image& image, TimeUs time_us) const {
  if (!image.find_topic(topic_id)) return unknown_topic(topic_id);
  note_given_up(image, topic_id, time_us);
  return {};
}

}  // namespace andyx::server
