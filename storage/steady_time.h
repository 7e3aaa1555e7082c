// The clock for how long something takes: it never jumps.
#pragma once

#include <chrono>
#include <cstdint>

namespace andyx::storage {

inline std::int64_t steady_us() {
  return std::chrono::duration_cast<std::chrono::microseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

// Returns the time of day, for times that are stored. It can jump.
inline std::int64_t wall_time_us() {
  return std::chrono::duration_cast<std::chrono::microseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

}  // namespace andyx::storage
