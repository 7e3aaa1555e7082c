// Describes this build for --version and the log. Constants; usable from any thread. meson.build
// defines ANDYX_VERSION.
#pragma once

#include <string>
#include <string_view>

namespace andyx {

// These have internal linkage, because the development build optimizes only some libraries.
#ifdef __OPTIMIZE__
constexpr bool kIsOptimized = true;
#else
constexpr bool kIsOptimized = false;
#endif

// Returns what `program --version` prints. tools/packages and tools/compare reject a program that
// prints the word "unoptimized".
[[maybe_unused]] static std::string version_line(std::string_view program) {
  return std::string(program) + " " ANDYX_VERSION + (kIsOptimized ? "" : " (unoptimized)");
}

}  // namespace andyx
