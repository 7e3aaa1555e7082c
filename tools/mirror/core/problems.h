// Decides from what both clusters report whether a partition can be copied. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/mirror/core/note.h"

namespace andyx::mirror {

enum class State : std::uint8_t { kMirroring, kStopped, kPromoted };
std::string_view code_of(State state);

// The committed state of a partition in this cluster.
struct CopyState {
  Offset start = 0, end = 0;
  std::optional<Note> note;
  std::uint64_t note_version = 0;
  bool exists = true;
  bool is_note_amended = false;  // by the survey, so the stored one lacks something
  // See MirrorAppendReply.
  std::uint64_t undelayed_records = 0, accepted_gaps = 0, report_age_ms = 0;
  std::optional<MirrorReport> report{};
  std::string stall{};

  // Returns the offset at which the copied records end, and those that were produced here begin.
  Offset copied_end() const {
    return note ? note->promoted_end.value_or(note->writable_end.value_or(end)) : 0;
  }
  // Describes the offsets that the copy lacks, unless an operator has accepted all of them.
  std::string open_gaps() const {
    return note && note->gaps.count() != accepted_gaps ? note->gaps.text() : "";
  }
};

// The source's partition, which must be read after the copy.
struct SourceOffsets {
  Offset start = 0, stable = 0, end = 0;
  // The response to OffsetForLeaderEpoch for the last epoch of the copy, or -1. If it has no
  // end, `epoch` is the leader's.
  std::int32_t epoch = -1;
  std::int64_t epoch_end = -1;
};

struct TopicFacts {
  std::string cluster_id, topic_id;  // of the source now
  bool name_is_usable = true;
  bool read_only = false;
  bool has_messages = false;
  std::optional<Note> any_note;  // of one of its partitions
  bool is_source = false;        // the source is this cluster, and reads the same topic
  bool key_index = false;

  bool has_conflict() const { return !name_is_usable || is_source || (has_messages && !any_note); }
};

struct Verdict {
  State state = State::kMirroring;
  Problem problem = Problem::kNone;
  std::string detail;     // the cause of the problem; status() also reports a stalled copy here
  bool may_pass = false;  // an outdated broker can cause the same problem, so it is not stored
};

// `source` is empty if the source lacks the partition.
Verdict assess(const TopicFacts& topic, const CopyState& copy,
               const std::optional<SourceOffsets>& source);

// Uses only what this cluster knows, including the last report of a running mirror.
Verdict assess_alone(TopicFacts topic, const CopyState& copy);

// Adds the offsets that either side has deleted too early to the note of a copy that is continued.
void find_gaps(std::string_view topic_name, CopyState& copy, const SourceOffsets& source);

// Returns what the user can do about a problem, in full sentences.
std::string_view remedy_of(Problem problem);

// Returns whether the source can have removed a tombstone for a record of the copy, given that
// compaction has removed a record that is not copied yet. The source's setting is known only since
// `watched_ms`, and can have had any value before.
inline bool may_have_missed_tombstone(std::int64_t complete_ms, std::int64_t watched_ms,
                                      std::int64_t now_ms, std::int64_t tombstone_retention_ms) {
  return complete_ms < watched_ms ||
         (tombstone_retention_ms >= 0 && now_ms - complete_ms > tombstone_retention_ms);
}

}  // namespace andyx::mirror
