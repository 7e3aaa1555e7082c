// The checks of the settings `protected`, `read-only` and `key-index`. Their errors name the scope
// or topic that has the setting, and the command that changes it. Pure; any thread.
#pragma once

#include <string_view>

#include "server/core/metadata/image.h"

namespace andyx::server {

namespace setting {
inline constexpr std::string_view kProtected = "protected";
inline constexpr std::string_view kProtectDeadLetters = "protect-dead-letters";
inline constexpr std::string_view kReadOnly = "read-only";
}  // namespace setting

// Returns kProtected if the topic may be neither deleted nor purged.
Status check_unprotected(const Image& image, const Topic& topic);

// Returns kProtected if the scope contains such a topic.
Status check_unprotected(const Image& image, const LevelPath& scope);

// Returns kProtected if a protected topic can use the subject's schemas.
Status check_unprotected_subject(const Image& image, const std::string& name_space,
                                 const std::string& subject);

// Keeps a change of `path` from shortening the lifetime of messages in topics
// that are protected both before and after it. If `path` is such a topic, other than
// `unused_topic`, this returns kProtected. If it is a scope, those topics get their previous values
// as their own in `after`, which are only a minimum (kept_policy.h).
Status keep_protected_lifetimes(const Image& before, Image& after, const LevelPath& path,
                                TopicId unused_topic);

// Sets retention-start on the protected topics at or below `path` that stop
// being read-only, which would otherwise delete all messages that have expired in the meantime.
void restart_protected_retention(const Image& before, Image& after, const LevelPath& path,
                                 TimeUs now_us);

// Returns whether keep_protected_lifetimes() has held back a part of the change between the two
// images.
bool has_kept_lifetime(const Image& before, const Topic& was, const Image& after, const Topic& is);

// Returns kTopicReadOnly if the topic rejects producers.
Status check_writable(const Image& image, const Topic& topic);

// A key of an indexed topic has one partition. These return kBadArgument if the topic has an index,
// and if a topic that keeps its index has another partitioner in `after`.
Status check_may_add_partitions(const Image& image, const Topic& topic);
Status check_indexed_partitioners(const Image& before, const Image& after);

}  // namespace andyx::server
