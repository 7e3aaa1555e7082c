// What both a mirror and the server know about a copied partition. Pure; any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/base/count_text.h"
#include "protocol/base/ids.h"
#include "protocol/text/numbers.h"

namespace andyx {

// A mirror's note consists of lines of KEY=VALUE, of which this is the first.
inline constexpr std::string_view kMirrorNoteStart = "mirror=1\n";

// The server adds this key with the end of the copy if the topic is made writable by hand.
inline constexpr std::string_view kWritableEndKey = "writable_end";

// Makes untrusted text printable, and short enough for a note or a report.
inline std::string note_text(std::string_view text) {
  constexpr std::size_t kMaxNoteTextBytes = 240;
  std::string result(text.substr(0, kMaxNoteTextBytes));
  std::ranges::replace_if(result, [](char each) { return each < ' ' || each > '~'; }, '?');
  return result;
}

// Returns an empty string if the note lacks the key.
inline std::string_view mirror_note_value(std::string_view note, std::string_view key) {
  const std::size_t at = note.find(std::string("\n").append(key).append("="));
  if (at == std::string_view::npos) return {};
  note.remove_prefix(at + key.size() + 2);
  return note.substr(0, note.find('\n'));
}

// The offsets that a copy lacks for one reason: `count` of those from `first` to before `end`.
struct MirrorGap {
  std::uint64_t count = 0;
  Offset first = 0, end = 0;

  // Ignores the offsets below `end`, so that none counts twice. Returns whether any is new.
  bool add(Offset from, Offset to) {
    from = std::max(from, end);
    if (from >= to) return false;
    if (count == 0) first = from;
    count += to - from;
    end = to;
    return true;
  }
  bool operator==(const MirrorGap&) const = default;
};

struct MirrorGaps {
  MirrorGap uncopied, skipped, purged, abandoned;

  static MirrorGaps of_note(std::string_view note) {
    const auto parse = [note](std::string_view key) {
      const std::string_view value = mirror_note_value(note, key);
      return MirrorGap{leading_number<std::uint64_t>(value),
                       leading_number<Offset>(value.substr(value.find(' ') + 1)),
                       leading_number<Offset>(value.substr(value.rfind(' ') + 1))};
    };
    return {parse("uncopied"), parse("skipped"), parse("purged"), parse("abandoned")};
  }

  std::string note_lines() const {
    const auto line = [](const std::string& key, const MirrorGap& gap) {
      return gap.end == 0 ? std::string()
                          : key + '=' + std::to_string(gap.count) + ' ' +
                                std::to_string(gap.first) + ' ' + std::to_string(gap.end) + '\n';
    };
    return line("uncopied", uncopied) + line("skipped", skipped) + line("purged", purged) +
           line("abandoned", abandoned);
  }

  // An acceptance names this count, so it does not cover a later gap.
  std::uint64_t count() const {
    return uncopied.count + skipped.count + purged.count + abandoned.count;
  }

  // Returns a clause for people, which is empty if there is no gap.
  std::string text() const {
    std::string all;
    const auto add = [&all](const MirrorGap& gap, const char* cause) {
      if (gap.count == 0) return;
      all += all.empty() ? "the copy lacks " : ", and ";
      all += count_text(gap.count, "offset") + " from " + std::to_string(gap.first) + " to " +
             std::to_string(gap.end - 1) + cause;
    };
    add(uncopied, " (deleted at the source before being copied)");
    add(skipped, " (left out with --skip)");
    add(purged, " (purged here, but not at the source)");
    add(abandoned, " (not copied before a promotion by hand)");
    return all;
  }
  bool operator==(const MirrorGaps&) const = default;
};

// See MirrorReport in protocol/schema/data.fbs.
struct MirrorReport {
  std::optional<Offset> source_end{};
  bool throttled = false;
  std::string problem{}, detail{};
  bool operator==(const MirrorReport&) const = default;
};

}  // namespace andyx
