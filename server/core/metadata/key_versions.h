// Keeps the versions of keys unique. A version is the offset of a message, so a partition of an
// indexed topic that may continue from an older state skips the offsets that the lost messages can
// have had, assuming at most one for each microsecond. The metadata records only the time of that
// event, for a topic or for the cluster, as a setting that no client can set or list. Pure; any
// thread.
#pragma once

#include "server/core/metadata/image.h"

namespace andyx::server {

// Messages that were appended between these times may be lost.
struct LostPeriod {
  TimeUs since_us = 0, until_us = 0;
  TimeUs us_per_offset = 1;

  // Returns where a log continues. The result is at least the length of the whole period, so it
  // also exceeds the offsets that followed an earlier recovery from any other state.
  // `last_append_time_us` is 0 if the log does not know it.
  Offset next_offset(Offset end, TimeUs last_append_time_us, TimeUs now_us) const;
};

// Returns a period that ends at 0 if the topic has no offsets to skip.
LostPeriod lost_period_of(const Image& image, const Topic& topic);

// Records that the whole cluster may have continued from an older state, because a node has found
// no controller at its start. This also applies to all later indexes.
void note_cold_start(Image& image, TimeUs until_us);

// These have no effect on a topic without a key index.
void note_older_state(Topic& topic, TimeUs until_us);
void note_older_state(Image& image, TopicId topic, TimeUs until_us);
// Does the same for a new topic that begins with the messages of another one.
void note_restored_state(const Image& image, Topic& topic);
// Does the same if a deleted topic may have had this name. Call it when the topic gets its index.
void note_new_index(const Image& image, Topic& topic);

// Version 0.5.0 indexes redriven messages, and its compaction can leave no other message of their
// keys. Returns the append time up to which they remain indexed.
TimeUs redriven_keys_until_us(const Image& image);
// Records that time. Call it before the feature level rises to `level`.
void end_redriven_keys(Image& image, FeatureLevel level, TimeUs now_us);

}  // namespace andyx::server
