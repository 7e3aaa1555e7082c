// The limits of a queue that its workers and the server share. Constants.
#pragma once

#include <cstddef>
#include <cstdint>

namespace andyx::limits {

inline constexpr std::size_t kMaxClaims = 65'536;  // in one StreamOpen
inline constexpr std::uint32_t kMaxWorkConcurrency = 10'000;

}  // namespace andyx::limits
