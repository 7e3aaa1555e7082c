// The note, which is all the state that the mirror keeps for a partition. The server stores it
// before the batches of the same request, so it can be ahead of the copy. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/base/ids.h"
#include "protocol/base/mirror_state.h"

namespace andyx::mirror {

enum class Problem : std::uint8_t {
  kNone,
  kNameConflict,
  kOpenTransaction,
  kUnsupportedBatch,
  kSourceTopicChanged,
  kSourceDiverged,
  kSourceStillWritten,
  kPartitionsFixed,
  kGap,  // see CopyState::open_gaps()
};
std::string_view code_of(Problem problem);  // such as "name_conflict"
Problem problem_of(std::string_view code);

struct Note {
  std::string cluster_id, topic_id;  // of the source; empty if it has none
  // The source's leader epoch of the offsets from epoch_start on, and of those just before.
  std::int32_t epoch = -1, previous_epoch = -1;
  Offset epoch_start = 0;
  std::int64_t complete_ms = 0;  // when the copy was last complete, or began
  Problem problem = Problem::kNone;
  Offset problem_offset = 0;
  std::string detail;
  std::optional<Offset> promoted_end;
  std::string source_name{};  // of the source's topic; empty unless the copy has another name
  MirrorGaps gaps{};
  // If it is not 0, the copy may have values that the source has deleted below this offset, until
  // compare_keys() has shown otherwise.
  Offset doubt_end = 0;
  std::uint64_t undelayed_records = 0;  // whose andyx-deliver-at this cluster could not honor
  bool has_reports = false;             // the cluster can expect them from the mirror
  std::string settings{};               // see fingerprints_of()
  Offset late_end = 0;  // the source's offset up to which append-late has stored the records
  std::optional<Offset> late_scan{};     // from this offset here, it may have stored further ones
  std::optional<Offset> writable_end{};  // where the copy ended when it was made writable by hand
  std::string excluded{};  // --exclude of the latest run; it is not stored if it does not fit

  // Returns the epoch of the last offset of a copy that ends at `end`, or -1 if it is not known.
  std::int32_t last_epoch(Offset end) const { return end > epoch_start ? epoch : previous_epoch; }
  // Records that the offsets from `end` on have `next_epoch`.
  void start_epoch(std::int32_t next_epoch, Offset end);
  bool operator==(const Note&) const = default;
};

// Returns lines of KEY=VALUE, with at most 1 KiB.
std::string encode_note(const Note& note);
// Ignores unknown keys. Returns nothing unless the text is a note of the mirror.
std::optional<Note> decode_note(std::string_view text);

}  // namespace andyx::mirror
