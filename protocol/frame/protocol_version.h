// The version of the binary protocol that both sides agree on in their hello: the highest that both
// speak.
//   1  what was released first
//   2  Authenticate
//   3  batches with null payloads and null header values
#pragma once

#include <cstdint>

namespace andyx::frame {

inline constexpr std::uint16_t kOldestProtocolVersion = 1;
inline constexpr std::uint16_t kNullsProtocolVersion = 3;
inline constexpr std::uint16_t kProtocolVersion = 3;

}  // namespace andyx::frame
