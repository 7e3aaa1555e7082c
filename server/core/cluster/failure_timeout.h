// How long a node may be silent before it counts as failed, and the timeouts that depend on that.
// Intervals between heartbeats never depend on it, so nodes with different values work together.
// A value type.
#pragma once

#include <cstdint>

namespace andyx::server {

struct FailureTimeout {
  // This is also the minimum.
  static constexpr std::uint32_t kDefaultMs = 1'500;
  static constexpr std::uint32_t kMaxMs = 30'000;

  std::uint32_t ms = kDefaultMs;

  // Lengthens a timeout that suits the default in proportion.
  template <typename T>
  constexpr T scale(T at_default) const {
    return static_cast<T>(static_cast<std::uint64_t>(at_default) * ms / kDefaultMs);
  }
};

}  // namespace andyx::server
