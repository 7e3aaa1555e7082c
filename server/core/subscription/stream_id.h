// The number by which a subscription knows one of its streams. A value.
#pragma once

#include <cstdint>

namespace andyx::server {

using StreamId = std::uint64_t;  // The shell chooses it. It is never 0.

}  // namespace andyx::server
