// The headers with which a producer gives a message a time to live (TTL) or a delay. Pure; any
// thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/base/ids.h"

namespace andyx {

// The value is the time at which the message expires, in milliseconds since 1970, as decimal text.
inline constexpr std::string_view kExpiresHeader = "andyx-expires";
// The value is the time at which a Kafka record is due, in the same form.
inline constexpr std::string_view kDeliverAtHeader = "andyx-deliver-at";

enum class TimeFault : std::uint8_t { kMalformed, kTooEarly, kTooLate };

// Counts the values of these headers that are not a time between the years 2001 and 5138 in
// milliseconds. Times in seconds and in microseconds lie outside of that range.
struct InvalidTimes {
  std::uint32_t count = 0;
  std::string_view header;  // of the last one, like `fault`
  TimeFault fault = TimeFault::kMalformed;
  std::int64_t ignored_due_ms = 0;  // the latest andyx-deliver-at of a native batch

  // `name` must be one of the constants above.
  void check(std::string_view name, std::string_view value) {
    constexpr std::size_t kMinDigits = 13, kMaxDigits = 14;
    const bool is_number =
        !value.empty() && std::ranges::all_of(value, [](char c) { return c >= '0' && c <= '9'; });
    const std::size_t digits = value.size() - std::min(value.find_first_not_of('0'), value.size());
    const bool means_no_delay = digits == 0 && name == kDeliverAtHeader;
    if (is_number && (means_no_delay || (digits >= kMinDigits && digits <= kMaxDigits))) return;
    ++count;
    header = name;
    fault = digits < kMinDigits ? TimeFault::kTooEarly : TimeFault::kTooLate;
    if (!is_number) fault = TimeFault::kMalformed;
  }
};

// Returns the header's value for a TTL of at most limits::kMaxRetentionMs. The TTL of a delayed
// message counts from its due time.
inline std::string expiry_header_value(std::uint64_t ttl_ms, TimeUs deliver_at_us, TimeUs now_us) {
  return std::to_string(std::max(deliver_at_us, now_us) / 1'000 +
                        static_cast<std::int64_t>(ttl_ms));
}

}  // namespace andyx
