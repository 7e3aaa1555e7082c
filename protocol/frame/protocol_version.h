// The version of the binary protocol, which both sides agree on in their Hello. Usable from any
// thread.
#pragma once

#include <cstdint>

namespace andyx::frame {

inline constexpr std::uint16_t kProtocolVersion = 3;

}  // namespace andyx::frame
