// Formats durations for messages and tables. Pure; usable from any thread.
#pragma once

#include <cstdint>
#include <string>

namespace andyx {

// Returns a text such as `1.5s`, `3m20s`, `4h10m` or `2d4h`.
inline std::string short_duration_ms(std::uint64_t duration_ms) {
  const std::uint64_t seconds = duration_ms / 1'000;
  const auto both = [](std::uint64_t large, char unit, std::uint64_t small, char smaller) {
    return std::to_string(large) + unit + std::to_string(small) + smaller;
  };
  if (seconds < 60)
    return std::to_string(seconds) + '.' + std::to_string(duration_ms % 1'000 / 100) + 's';
  if (seconds < 3'600) return both(seconds / 60, 'm', seconds % 60, 's');
  if (seconds < 86'400) return both(seconds / 3'600, 'h', seconds / 60 % 60, 'm');
  return both(seconds / 86'400, 'd', seconds / 3'600 % 24, 'h');
}

}  // namespace andyx
