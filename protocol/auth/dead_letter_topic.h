// The name of a topic's dead-letter topic. The server and the tools derive it in the same way, and
// permissions follow it, so no two topics may share one. Pure; any thread.
//
// The name is NAME.dead. If that would exceed 128 bytes, NAME is shortened to its first 89
// characters, two dots, and the first 32 hexadecimal digits of its SHA-256 hash. A NAME that
// already has this form is shortened as well, so that it cannot be mistaken for a longer one.
//
// Every function accepts a bare topic name, a path or a URL, and considers only its last part.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace andyx {

inline constexpr std::string_view kDeadLetterSuffix = ".dead";

inline bool is_dead_letter_topic(std::string_view topic) {
  return topic.ends_with(kDeadLetterSuffix);
}

// Returns the name of the dead-letter topic, which is valid whenever `topic` is valid.
std::string dead_letter_topic(std::string_view topic);

// If `stem` (a dead-letter topic without its suffix) is a shortened name, returns the part of it
// that the full name starts with. The result points into `stem`.
std::optional<std::string_view> shortened_name_prefix(std::string_view stem);

}  // namespace andyx
