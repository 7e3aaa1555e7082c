#include "clients/text/time_text.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <optional>

#include "protocol/base/size_text.h"

namespace andyx::tools {
namespace {

constexpr std::int64_t kSecondUs = 1'000'000;
constexpr TimeUs kEarliestUs = -62'167'219'200'000'000;  // 0000-01-01T00:00:00Z
constexpr TimeUs kLatestUs = 253'402'300'799'999'999;    // 9999-12-31T23:59:59.999999Z

std::unexpected<Error> bad_time(std::string_view text, std::string_view why) {
  return fail(ErrorCode::kBadArgument,
              "'" + std::string(text) + "' is not a time: " + std::string(why) +
                  "; use RFC 3339 (2024-03-01T12:30:00Z, 2024-03-01T12:30:00.5+01:00), a day in "
                  "UTC (2024-03-01) or a relative time (-30s, -1h30m, +2d)");
}

// Returns true for a text such as 90s or 1h30m, as opposed to a date or a number without a unit.
bool looks_like_duration(std::string_view text) {
  return !text.empty() && text.front() >= '0' && text.front() <= '9' && text.back() > '9' &&
         !text.contains('-');
}

// Returns the time that is `duration` before or after now. `text` is what the user wrote.
Result<TimeUs> parse_relative(std::string_view text, std::string_view duration, bool future,
                              TimeUs now_us) {
  const Result<std::int64_t> by_ms = parse_duration_ms(duration);
  if (!by_ms || !looks_like_duration(duration))
    return bad_time(text,
                    "a relative time consists of integers with the units ms, s, m, h, d or w");
  if (future) {
    if (*by_ms > (kLatestUs - now_us) / 1'000) return bad_time(text, "it is after the year 9999");
    return now_us + (*by_ms * 1'000);
  }
  if (*by_ms > now_us / 1'000) return bad_time(text, "it is before 1970");
  return now_us - (*by_ms * 1'000);
}

// Takes exactly `digits` digits off the front of `text`.
std::optional<int> take_number(std::string_view& text, std::size_t digits) {
  if (text.size() < digits) return std::nullopt;
  int value = 0;
  for (std::size_t i = 0; i < digits; ++i) {
    if (text[i] < '0' || text[i] > '9') return std::nullopt;
    value = value * 10 + (text[i] - '0');
  }
  text.remove_prefix(digits);
  return value;
}

bool take_char(std::string_view& text, std::string_view any_of) {
  if (text.empty() || any_of.find(text.front()) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

// `.25` → 250000; digits after the sixth are cut. Nothing when there is a dot without digits.
std::optional<std::int64_t> take_fraction_us(std::string_view& text) {
  if (!take_char(text, ".")) return 0;
  std::int64_t us = 0;
  int digits = 0;
  while (!text.empty() && text.front() >= '0' && text.front() <= '9') {
    if (digits < 6) us = us * 10 + (text.front() - '0');
    ++digits;
    text.remove_prefix(1);
  }
  if (digits == 0) return std::nullopt;
  for (; digits < 6; ++digits) us *= 10;
  return us;
}

// `Z` → 0, `+01:30` → 5400.
std::optional<std::int64_t> take_zone_s(std::string_view& text) {
  if (take_char(text, "Zz")) return 0;
  if (text.empty()) return std::nullopt;
  const int sign = text.front() == '-' ? -1 : 1;
  if (!take_char(text, "+-")) return std::nullopt;
  const auto hours = take_number(text, 2);
  if (!hours || *hours > 23 || !take_char(text, ":")) return std::nullopt;
  const auto minutes = take_number(text, 2);
  if (!minutes || *minutes > 59) return std::nullopt;
  return sign * (*hours * 3600 + *minutes * 60);
}

Result<TimeUs> parse_rfc3339(std::string_view text) {
  std::string_view rest = text;
  const auto year = take_number(rest, 4);
  if (!year || !take_char(rest, "-")) return bad_time(text, "it must start with YYYY-MM-DD");
  const auto month = take_number(rest, 2);
  if (!month || !take_char(rest, "-")) return bad_time(text, "it must start with YYYY-MM-DD");
  const auto day = take_number(rest, 2);
  if (!day) return bad_time(text, "it must start with YYYY-MM-DD");
  if (rest.empty()) rest = "T00:00:00Z";
  if (!take_char(rest, "Tt ")) return bad_time(text, "'T' and hh:mm:ss must follow the date");
  const auto hour = take_number(rest, 2);
  if (!hour || !take_char(rest, ":")) return bad_time(text, "the time of day must be hh:mm:ss");
  const auto minute = take_number(rest, 2);
  if (!minute || !take_char(rest, ":")) return bad_time(text, "the time of day must be hh:mm:ss");
  const auto second = take_number(rest, 2);
  if (!second) return bad_time(text, "the time of day must be hh:mm:ss");
  const auto fraction_us = take_fraction_us(rest);
  if (!fraction_us) return bad_time(text, "digits must follow the '.'");
  const auto zone_s = take_zone_s(rest);
  if (!zone_s) return bad_time(text, "it must end with Z or a time zone such as +01:00");
  if (!rest.empty()) return bad_time(text, "unexpected text follows the time zone");

  const std::chrono::year_month_day date{std::chrono::year{*year},
                                         std::chrono::month{static_cast<unsigned>(*month)},
                                         std::chrono::day{static_cast<unsigned>(*day)}};
  // A leap second (60) counts as the first of the next minute.
  if (!date.ok() || *hour > 23 || *minute > 59 || *second > 60) {
    return bad_time(text, "the date or the time of day does not exist");
  }
  const std::int64_t days = std::chrono::sys_days{date}.time_since_epoch().count();
  const std::int64_t seconds = days * 86'400 + *hour * 3600 + *minute * 60 + *second - *zone_s;
  if (seconds < 0) return bad_time(text, "it is before 1970");
  return seconds * kSecondUs + *fraction_us;
}

}  // namespace

Result<TimeUs> parse_time(std::string_view text, TimeUs now_us) {
  const bool relative = text.starts_with('-') || text.starts_with('+');
  if (!relative) return parse_rfc3339(text);
  return parse_relative(text, text.substr(1), text.front() == '+', now_us);
}

Result<TimeUs> parse_past_time(std::string_view text, TimeUs now_us) {
  if (!looks_like_duration(text)) return parse_time(text, now_us);
  return parse_relative(text, text, false, now_us);
}

Result<TimeUs> parse_future_time(std::string_view text, TimeUs now_us) {
  if (!looks_like_duration(text)) return parse_time(text, now_us);
  return parse_relative(text, text, true, now_us);
}

Result<TimeUs> parse_message_time(std::string_view text, TimeUs now_us) {
  constexpr TimeUs kNoTimestampUs = -1'000;
  if (text == "1969-12-31T23:59:59.999000Z") return kNoTimestampUs;
  return parse_time(text, now_us);
}

void append_time(std::string& out, TimeUs time_us) {
  // A producer can set any timestamp, but RFC 3339 has four digits for the year.
  time_us = std::clamp(time_us, kEarliestUs, kLatestUs);
  const std::chrono::sys_time<std::chrono::microseconds> time{std::chrono::microseconds{time_us}};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date{day};
  const std::chrono::hh_mm_ss clock{time - day};
  char text[64];
  const int size = std::snprintf(
      text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d.%06dZ", static_cast<int>(date.year()),
      static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
      static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
      static_cast<int>(clock.seconds().count()), static_cast<int>(clock.subseconds().count()));
  out.append(text, static_cast<std::size_t>(size));
}

std::string format_time(TimeUs time_us) {
  std::string text;
  append_time(text, time_us);
  return text;
}

std::string format_time_s(TimeUs time_us) {
  std::string text = format_time(time_us);
  return text.substr(0, text.find('.')) + 'Z';
}

std::string format_duration_ms(std::uint64_t duration_ms) {
  const std::uint64_t seconds = duration_ms / 1000;
  char text[64];
  if (seconds < 60) {
    std::snprintf(text, sizeof text, "%.1f s", static_cast<double>(duration_ms) / 1000);
  } else if (seconds < 3600) {
    std::snprintf(text, sizeof text, "%llu min %llu s",
                  static_cast<unsigned long long>(seconds / 60),
                  static_cast<unsigned long long>(seconds % 60));
  } else if (seconds < 86'400) {
    std::snprintf(text, sizeof text, "%llu h %llu min",
                  static_cast<unsigned long long>(seconds / 3600),
                  static_cast<unsigned long long>(seconds / 60 % 60));
  } else {
    std::snprintf(text, sizeof text, "%llu d %llu h",
                  static_cast<unsigned long long>(seconds / 86'400),
                  static_cast<unsigned long long>(seconds / 3600 % 24));
  }
  return text;
}

}  // namespace andyx::tools
