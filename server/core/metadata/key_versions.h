// Keeps the versions of keys unique. A version is the offset of a message, so a partition of an
// indexed topic that continues from an older state skips the offsets that the lost messages can
// have had, assuming at most one for each microsecond. The metadata records only the time of that
// event, as a setting that no client can set or list. Pure; any thread.
#pragma once

#include <algorithm>

#include "server/core/metadata/image.h"

namespace andyx::server {

// Messages that were appended between these times may be lost.
struct LostPeriod {
  TimeUs since_us = 0, until_us = 0;
  TimeUs us_per_offset = 1;

  // Returns where a log continues. The result is at least the length of the whole period, so it
  // also exceeds the offsets that followed an earlier recovery from any other state.
  Offset next_offset(Offset end, TimeUs last_append_time_us) const {
    const TimeUs lost_us = until_us - std::max(since_us, last_append_time_us);
    if (lost_us <= 0) return end;
    const auto offsets_in = [this](TimeUs us) {
      return static_cast<Offset>((us - 1) / us_per_offset + 1);
    };
    return std::max(end + offsets_in(lost_us), offsets_in(until_us - since_us));
  }
};

// Gaps count towards a size limit, so a topic with a small one skips more slowly. The gaps of a
// year then take about a hundredth of the limit.
TimeUs us_per_skipped_offset(const Topic& topic);

// Returns a period that ends at 0 if the topic has never continued from an older state.
LostPeriod lost_period_of(const Topic& topic);

// These have no effect on a topic without a key index.
void note_older_state(Topic& topic, TimeUs until_us);
void note_older_state(Image& image, TopicId topic, TimeUs until_us);
// Does the same for a new topic that begins with the messages of another one.
void note_restored_state(const Image& image, Topic& topic);

// Version 0.5.0 indexes redriven messages, and its compaction can leave no other message of their
// keys. Returns the append time up to which they remain indexed.
TimeUs redriven_keys_until_us(const Image& image);
// Records that time. Call it before the feature level rises to `level`.
void end_redriven_keys(Image& image, FeatureLevel level, TimeUs now_us);

}  // namespace andyx::server
