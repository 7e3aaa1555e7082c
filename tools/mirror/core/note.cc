#include "tools/mirror/core/note.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/text/numbers.h"

namespace andyx::mirror {
namespace {

constexpr std::size_t kMaxNoteBytes = 1'024, kTopicIdDigits = 32;
constexpr std::size_t kProblemBytes = 300;  // the room that optional lines leave for a problem
constexpr std::array<std::string_view, 9> kProblemCodes = {"",
                                                           "name_conflict",
                                                           "open_transaction",
                                                           "unsupported_batch",
                                                           "source_topic_changed",
                                                           "source_diverged",
                                                           "source_still_written",
                                                           "partitions_fixed",
                                                           "gap"};

}  // namespace

std::string_view code_of(Problem problem) { return kProblemCodes.at(std::to_underlying(problem)); }

void Note::start_epoch(std::int32_t next_epoch, Offset end) {
  if (next_epoch == epoch && end >= epoch_start) return;
  previous_epoch = last_epoch(end);
  epoch = next_epoch;
  epoch_start = end;
}

// The problem of a later version must stop this one too.
Problem problem_of(std::string_view code) {
  const auto* const known = std::ranges::find(kProblemCodes, code);
  return known == kProblemCodes.end() ? Problem::kSourceDiverged
                                      : static_cast<Problem>(known - kProblemCodes.begin());
}

std::string encode_note(const Note& note) {
  std::string text = fmt::format(
      "{}cluster={}\ntopic={}\nepoch={}\nprevious_epoch={}\nepoch_start={}\ncomplete_ms={}\n",
      kMirrorNoteStart, note_text(note.cluster_id),
      note_text(note.topic_id.substr(0, kTopicIdDigits)), note.epoch, note.previous_epoch,
      note.epoch_start, note.complete_ms);
  text += note.gaps.note_lines();
  if (note.doubt_end > 0) text += fmt::format("doubt_end={}\n", note.doubt_end);
  if (note.undelayed_records > 0) text += fmt::format("undelayed={}\n", note.undelayed_records);
  if (note.has_reports) text += "reports=1\n";
  if (!note.source_name.empty()) text += fmt::format("name={}\n", note.source_name);
  if (!note.settings.empty()) text += fmt::format("settings={}\n", note.settings);
  if (note.late_end > 0) text += fmt::format("late_end={}\n", note.late_end);
  if (note.late_scan) text += fmt::format("late_scan={}\n", *note.late_scan);
  if (note.promoted_end) text += fmt::format("promoted_end={}\n", *note.promoted_end);
  if (note.writable_end) text += fmt::format("{}={}\n", kWritableEndKey, *note.writable_end);
  if (!note.excluded.empty() && note_text(note.excluded) == note.excluded &&
      text.size() + note.excluded.size() < kMaxNoteBytes - kProblemBytes)
    text += fmt::format("excluded={}\n", note.excluded);
  if (note.problem == Problem::kNone) return text;
  text += fmt::format("problem={}\nproblem_offset={}\ndetail=", code_of(note.problem),
                      note.problem_offset);
  const std::size_t room = kMaxNoteBytes - std::min(kMaxNoteBytes, text.size() + 1);
  return text + note_text(note.detail.substr(0, room)) + '\n';
}

std::optional<Note> decode_note(std::string_view text) {
  if (!text.starts_with(kMirrorNoteStart)) return std::nullopt;
  Note note;
  note.gaps = MirrorGaps::of_note(text);
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    const std::string_view key = line.substr(0, line.find('='));
    const std::string_view value = line.substr(std::min(key.size() + 1, line.size()));
    if (key == "cluster") note.cluster_id = value;
    if (key == "topic") note.topic_id = value;
    if (key == "name") note.source_name = value;
    if (key == "epoch") note.epoch = leading_number<std::int32_t>(value);
    if (key == "previous_epoch") note.previous_epoch = leading_number<std::int32_t>(value);
    if (key == "epoch_start") note.epoch_start = leading_number<Offset>(value);
    if (key == "complete_ms") note.complete_ms = leading_number<std::int64_t>(value);
    if (key == "problem_offset") note.problem_offset = leading_number<Offset>(value);
    if (key == "excluded") note.excluded = value;
    if (key == "detail") note.detail = value;
    if (key == "settings") note.settings = value;
    if (key == "late_end") note.late_end = leading_number<Offset>(value);
    if (key == "late_scan") note.late_scan = leading_number<Offset>(value);
    if (key == "promoted_end") note.promoted_end = leading_number<Offset>(value);
    if (key == kWritableEndKey) note.writable_end = leading_number<Offset>(value);
    if (key == "doubt_end") note.doubt_end = leading_number<Offset>(value);
    if (key == "undelayed") note.undelayed_records = leading_number<std::uint64_t>(value);
    if (key == "reports") note.has_reports = true;
    if (key == "problem") note.problem = problem_of(value);
  }
  return note;
}

}  // namespace andyx::mirror
