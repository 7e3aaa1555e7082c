// TIME as people write it on a command line, and as JSON prints it. Values; any thread.
#pragma once

#include <string>
#include <string_view>

#include "protocol/base/duration_text.h"
#include "protocol/base/error.h"
#include "protocol/base/ids.h"

namespace andyx::tools {

// Parses RFC 3339 (`2024-03-01T12:30:00.25+01:00`, `…Z`), a day (`2024-03-01`, which means midnight
// UTC), or a time before or after now (`-30s`, `-1h30m`, `+2d`). Otherwise returns kBadArgument
// with the accepted forms.
Result<TimeUs> parse_time(std::string_view text, TimeUs now_us);
// Like parse_time(), but a duration without a sign lies in the past: `1h` is an hour ago.
Result<TimeUs> parse_past_time(std::string_view text, TimeUs now_us);
// Like parse_time(), but a duration without a sign lies in the future: `10s` is in ten seconds.
Result<TimeUs> parse_future_time(std::string_view text, TimeUs now_us);
// Parses the timestamp of a message. Unlike parse_time(), it also accepts the text that
// append_time() writes for the Kafka timestamp -1, which means "none".
Result<TimeUs> parse_message_time(std::string_view text, TimeUs now_us);

// `2024-03-01T11:30:00.250000Z`: always UTC, always six digits, so that texts sort as times do.
std::string format_time(TimeUs time_us);

// Appends the same to `out` without other allocations.
void append_time(std::string& out, TimeUs time_us);

// `2024-03-01T11:30:00Z`: for tables.
std::string format_time_s(TimeUs time_us);

using andyx::short_duration_ms;

// `1.5 s`, `3 min 20 s`, `2 d 4 h`: for sentences.
std::string format_duration_ms(std::uint64_t duration_ms);

}  // namespace andyx::tools
