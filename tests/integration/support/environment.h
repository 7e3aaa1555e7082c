// Settings that tests read from environment variables. Any thread.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace andyx::test {

inline std::uint64_t environment_number(const char* variable, std::uint64_t otherwise) {
  const char* given = std::getenv(variable);
  return given != nullptr ? std::strtoull(given, nullptr, 10) : otherwise;
}

// Returns whether ANDYX_SERVER_BIN was built with sanitizers. The test program need not have been.
inline bool server_is_sanitized() { return environment_number("ANDYX_SANITIZED", 0) != 0; }

}  // namespace andyx::test
