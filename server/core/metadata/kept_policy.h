// The part of its policy that a topic has only because it was protected. Such values are stored as
// the topic's own, together with a record of the values that they replace. After each change, they
// are derived again, so they act as a minimum and never hide a longer policy.
// Pure; any thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "protocol/base/lifetime.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

namespace setting {
inline constexpr std::string_view kTombstoneRetentionMs = "tombstone-retention-ms";
inline constexpr std::string_view kRetentionStart = "retention-start";
}  // namespace setting

struct TopicLifetime {
  MessageLifetime messages;
  std::int64_t retention_start_ms = 0;

  // Returns whether it deletes any message that `other` keeps.
  bool is_shorter_than(const TopicLifetime& other) const {
    return compare_lifetimes(other.messages, messages).any() ||
           retention_start_ms < other.retention_start_ms;
  }
};

// Ignores read-only, or a policy could become stricter while it is suspended.
TopicLifetime lifetime_of(const Image& image, const Topic& topic);
// Returns the lifetime that the topic would have if it had never been protected.
TopicLifetime unprotected_lifetime_of(const Image& image, const Topic& topic);

bool has_kept_policy(const OwnSettings& own);
// Returns the settings that the topic would have if it had never been protected.
OwnSettings unprotected_settings(const OwnSettings& own);
void set_unprotected_settings(OwnSettings& own, const OwnSettings& unprotected);

// Returns the own settings with which the topic keeps every message that `minimum` keeps, and every
// message that it would keep if it had never been protected.
OwnSettings settings_that_keep(const Image& image, const Topic& topic,
                               const TopicLifetime& minimum);

}  // namespace andyx::server
