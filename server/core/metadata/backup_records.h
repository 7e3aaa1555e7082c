// What the metadata records about the object store. The records are settings that no client can set
// or list. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include "server/core/metadata/image.h"

namespace andyx::server {

// The latest backup that the cluster has begun to write.
struct RecordedBackup {
  std::uint64_t backup = 0, nonce = 0;
  bool is_drill() const { return backup != 0 && nonce == 0; }
};
// Returns nothing if the cluster has never used a store.
std::optional<RecordedBackup> recorded_backup(const Image& image);

// Where the replicas of a topic get their first messages, until a backup contains the topic.
struct RestoreSource {
  std::uint64_t backup = 0;
  TopicId topic = 0;
  std::set<std::string> unreadable{};  // see SalvageTopicCommand
};
std::optional<RestoreSource> restore_source(const Topic& topic);

// Returns whether the topic is or has been tiered, or has been restored.
bool may_have_remote_messages(const Topic& topic);
void note_remote_messages(Topic& topic);

// Such a topic cannot be compacted. The second function checks all topics that a change affects.
Status check_may_compact(const Topic& topic);
Status check_remote_topics(const Image& before, const Image& after);

}  // namespace andyx::server
