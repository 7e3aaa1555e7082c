// Marks the reason why a replica could not be opened as temporary. Its loop then tries again every
// second, and its clients get an error that they retry. Values; any thread.
#pragma once

#include <string_view>

namespace andyx::server {

inline constexpr std::string_view kOpenIsRetried = "; it is tried again every second";

}  // namespace andyx::server
