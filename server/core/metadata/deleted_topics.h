// Keeps new topics from repeating the identities of earlier ones: their leader epochs, which Kafka
// clients compare by topic name, and their ids.
// Pure; any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "server/core/metadata/image.h"

namespace andyx::server {

// Older deletions are summarized in Image::forgotten_epoch.
inline constexpr std::size_t kMaxDeletedTopics = 256;

void remember_deleted_topic(Image& image, const Topic& topic);

// Returns an epoch above those of all deleted topics with this name.
MainEpoch first_main_epoch(const Image& image, const TopicName& name);

// Returns the path of a recently deleted topic.
std::optional<std::string> deleted_topic_path(const Image& image, TopicId topic);

// Makes all new topics start above `epochs` more epochs, which a lost history may have used.
void skip_lost_epochs(Image& image, MainEpoch epochs);

// Continues the topic ids at the number of seconds since 2026. Call it when a node restarts. If
// copies of the data directories were put back, nothing else reveals that later ids have been used.
void skip_topic_ids(Image& image, TimeUs now_us);

}  // namespace andyx::server
