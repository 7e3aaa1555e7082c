// Formats counts for messages that people read. Pure; usable from any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace andyx {

// Returns "1 topic" or "2 topics". Specify `plural` if it is not `singular` followed by "s".
inline std::string count_text(std::uint64_t count, std::string_view singular,
                              std::string_view plural = {}) {
  const std::string number = std::to_string(count) + ' ';
  if (count == 1) return number + std::string(singular);
  return number + (plural.empty() ? std::string(singular) + 's' : std::string(plural));
}

}  // namespace andyx
