#include "server/core/metadata/deleted_topics.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "server/core/metadata/replay_rules.h"

namespace andyx::server {

void remember_deleted_topic(Image& image, const Topic& topic) {
  if (!follows_rule(image, ReplayRule::kDeletedTopicsAreRemembered)) return;
  DeletedTopic deleted{.position = image.position, .id = topic.id, .path = topic.name.path()};
  for (const PartitionRecord& partition : topic.partitions())
    deleted.last_epoch = std::max(deleted.last_epoch, partition.main_epoch);
  image.deleted_topics.put(std::make_shared<const DeletedTopic>(std::move(deleted)));
  if (image.deleted_topics.size() <= kMaxDeletedTopics) return;
  const DeletedTopic oldest = *image.deleted_topics.begin();
  image.forgotten_epoch = std::max(image.forgotten_epoch, oldest.last_epoch);
  image.deleted_topics.erase(oldest.position);
}

MainEpoch first_main_epoch(const Image& image, const TopicName& name) {
  const std::string path = name.path();
  MainEpoch last = image.forgotten_epoch;
  for (const DeletedTopic& deleted : image.deleted_topics) {
    if (deleted.path == path) last = std::max(last, deleted.last_epoch);
  }
  return last + 1;
}

std::optional<std::string> deleted_topic_path(const Image& image, TopicId topic) {
  for (const DeletedTopic& deleted : image.deleted_topics) {
    if (deleted.id == topic) return deleted.path;
  }
  return std::nullopt;
}

void skip_lost_epochs(Image& image, MainEpoch epochs) {
  for (const DeletedTopic& deleted : image.deleted_topics)
    image.forgotten_epoch = std::max(image.forgotten_epoch, deleted.last_epoch);
  image.forgotten_epoch += epochs;
}

void skip_topic_ids(Image& image, TimeUs now_us) {
  constexpr std::int64_t kStartOf2026S = 1'767'225'600;
  // A clock that is far ahead must leave enough ids for all partitions and recoveries.
  constexpr std::int64_t kMaxSkippedId = std::int64_t{1} << 30;
  if (!follows_rule(image, ReplayRule::kTopicIdsFollowClock)) return;
  const std::int64_t seconds = (now_us / 1'000'000) - kStartOf2026S;
  const auto first = static_cast<TopicId>(std::clamp<std::int64_t>(seconds, 0, kMaxSkippedId));
  image.next_topic_id = std::max(image.next_topic_id, first);
}

}  // namespace andyx::server
