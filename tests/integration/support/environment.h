// Settings that tests read from environment variables. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <iostream>

namespace andyx::test {

inline std::uint64_t environment_number(const char* variable, std::uint64_t otherwise) {
  const char* given = std::getenv(variable);
  return given != nullptr ? std::strtoull(given, nullptr, 10) : otherwise;
}

// Returns whether ANDYX_SERVER_BIN was built with sanitizers. The test program need not have been.
inline bool server_is_sanitized() { return environment_number("ANDYX_SANITIZED", 0) != 0; }

// Returns whether the server's resident memory and CPU time are meaningful, and reports a skip if
// sanitizers distort them. The rest of the test case still runs and counts.
inline bool can_check_resource_use() {
  if (!server_is_sanitized()) return true;
  static std::atomic_flag reported;
  if (!reported.test_and_set())
    std::cout << "skipped case: the checks of memory and CPU use (the server is sanitized)\n";
  return false;
}

}  // namespace andyx::test
