#include "tools/mirror/core/problems.h"

#include <fmt/core.h>

#include <utility>

#include "tools/mirror/core/topic_names.h"

namespace andyx::mirror {
namespace {

// Returns how the source's topic differs from the one that was copied, or an empty string.
std::string_view change_of(const TopicFacts& topic, const Note& note, bool source_exists) {
  if (note.cluster_id != topic.cluster_id) return "the topic was copied from another cluster";
  if (note.problem == Problem::kSourceTopicChanged) return "the source's topic was deleted";
  if (!source_exists) return "the source no longer has this partition";
  // An upgrade of the source gives its topics ids.
  if (!note.topic_id.empty() && !topic.topic_id.empty() && note.topic_id != topic.topic_id)
    return "the source's topic was deleted and created again";
  return {};
}

bool is_truncated(const CopyState& copy, const SourceOffsets& source) {
  if (source.start >= copy.end) return false;
  // An older epoch means that the leader has never seen the last records of the copy.
  if (copy.note && source.epoch >= 0 && source.epoch < copy.note->last_epoch(copy.end)) return true;
  return (source.epoch_end < 0 ? source.end : static_cast<Offset>(source.epoch_end)) < copy.end;
}

}  // namespace

std::string_view code_of(State state) {
  if (state == State::kMirroring) return "mirroring";
  return state == State::kStopped ? "stopped" : "promoted";
}

Verdict assess(const TopicFacts& topic, const CopyState& copy,
               const std::optional<SourceOffsets>& source) {
  const auto stopped = [](Problem problem, std::string_view detail) {
    return Verdict{State::kStopped, problem, std::string(detail)};
  };
  if (!topic.name_is_usable)
    return stopped(Problem::kNameConflict,
                   "the name is reserved in this cluster, or belongs to the copy of another topic");
  if (topic.is_source)
    return stopped(Problem::kNameConflict,
                   "--source is this cluster, so the topic is its own source");
  if (topic.has_conflict() || (topic.read_only && !copy.note && copy.end > 0))
    return stopped(Problem::kNameConflict, "the topic here has messages that are not a copy");
  const std::optional<Note>& note = copy.note ? copy.note : topic.any_note;
  const std::string_view change = note ? change_of(topic, *note, source.has_value()) : "";

  if (note && (!topic.read_only || (copy.note && copy.note->promoted_end))) {
    const Offset end = copy.copied_end();
    // Records that were appended later, or that are stored as a gap, are no longer new.
    const Offset known_end = copy.note
                                 ? std::max({end, copy.note->late_end,
                                             std::min(copy.end, copy.note->gaps.abandoned.end)})
                                 : 0;
    if (source && !change.empty())
      return {State::kPromoted, Problem::kSourceTopicChanged, std::string(change)};
    if (!source || source->end <= known_end) return {.state = State::kPromoted};
    return {State::kPromoted, Problem::kSourceStillWritten,
            fmt::format("the source ends at offset {}, but the copy ended at {}", source->end,
                        std::max(end, copy.note ? copy.note->late_end : 0))};
  }
  if (!change.empty()) return stopped(Problem::kSourceTopicChanged, change);
  if (!source) return {};
  if (!copy.exists && topic.key_index)
    return stopped(Problem::kPartitionsFixed,
                   "the topic here has key-index, so it cannot get this partition");
  if (copy.note && copy.note->problem == Problem::kSourceDiverged)
    return stopped(Problem::kSourceDiverged, copy.note->detail);
  // Only a leader that knows the copy's epoch reports its end. An isolated former leader does not,
  // and neither does Kafka before 2.3, whose high watermark can lag after an election.
  if (is_truncated(copy, *source) && source->epoch_end < 0) {
    return {State::kStopped, Problem::kSourceDiverged,
            fmt::format("the source has lost records below offset {}, or its leader is outdated, "
                        "in which case copying continues automatically",
                        copy.end),
            true};
  }
  if (is_truncated(copy, *source)) {
    return stopped(Problem::kSourceDiverged,
                   fmt::format("the source has lost records below offset {}", copy.end));
  }
  if (copy.note && copy.note->problem == Problem::kUnsupportedBatch &&
      copy.end <= copy.note->problem_offset)
    return stopped(Problem::kUnsupportedBatch, copy.note->detail);
  if (source->stable < source->end &&
      (copy.end >= source->stable || source->start >= source->stable)) {
    return {State::kMirroring, Problem::kOpenTransaction,
            fmt::format("a transaction is open from offset {}", source->stable)};
  }
  return {};
}

Verdict assess_alone(TopicFacts topic, const CopyState& copy) {
  if (topic.cluster_id.empty() && topic.any_note) topic.cluster_id = topic.any_note->cluster_id;
  Verdict verdict = assess(topic, copy, SourceOffsets{.start = copy.end});
  if (verdict.problem != Problem::kNone || !copy.report || copy.report->problem.empty())
    return verdict;
  return {verdict.state == State::kPromoted ? State::kPromoted : State::kStopped,
          problem_of(copy.report->problem), copy.report->detail};
}

void find_gaps(std::string_view topic_name, CopyState& copy, const SourceOffsets& source) {
  if (!copy.note) return;
  MirrorGaps& gaps = copy.note->gaps;
  // The topic is read-only again, so those records can still be copied.
  if (std::exchange(gaps.abandoned, {}).count > 0) copy.is_note_amended = true;
  if (gaps.purged.add(source.start, copy.start)) copy.is_note_amended = true;
  // Kafka Streams deletes these records as soon as it has processed them.
  if (!is_repartition_topic(topic_name) && gaps.uncopied.add(copy.end, source.start))
    copy.is_note_amended = true;
}

std::string_view remedy_of(Problem problem) {
  switch (problem) {
    case Problem::kNameConflict:
      return "Restart mirror run with --rename TOPIC=NEW_NAME, or pass --exclude TOPIC to each "
             "command.";
    case Problem::kOpenTransaction:
      return "Copying continues when its producer commits or aborts it, or when it times out.";
    case Problem::kUnsupportedBatch:
      return "To continue without that batch, restart mirror run with --skip TOPIC:PARTITION:OFFSET.";
    case Problem::kSourceTopicChanged:
      return "Check --source. To copy a topic that is not promoted again, delete it here.";
    case Problem::kSourceDiverged:
      return "To copy the topic again, delete it here. To keep it as it is, set read-only=false.";
    case Problem::kSourceStillWritten:
      return "Move the source's remaining producers, and run mirror append-late. If the topic is still "
             "read-only, first run mirror promote --accept source_still_written.";
    case Problem::kPartitionsFixed:
      return "Set key-index=false on the topic here. Copying then continues automatically.";
    case Problem::kGap:
      return "Check which consumers need those records. Then run andyx-cli problems, and accept the "
             "partition's mirror_gap.";
    case Problem::kNone:
      break;
  }
  return {};
}

}  // namespace andyx::mirror
