// The seed of every randomized test. Any thread.
#pragma once

#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <random>
#include <string_view>

namespace andyx::test {

// Prints and returns ANDYX_SEED, which is 1 by default. ANDYX_SEED=random draws one seed for the
// whole program. Aborts if the value is invalid, because the run would not be the requested one.
inline std::uint32_t printed_seed() {
  static const std::uint32_t program_seed = []() -> std::uint32_t {
    const char* const given = std::getenv("ANDYX_SEED");
    if (given == nullptr || *given == '\0') return 1;
    const std::string_view text = given;
    if (text == "random") return std::random_device{}();
    std::uint32_t number = 0;
    const auto [end, error] = std::from_chars(given, given + text.size(), number);
    if (error == std::errc{} && *end == '\0') return number;
    std::cerr << "ANDYX_SEED must be a 32-bit number or 'random', not '" << text << "'\n";
    std::abort();
  }();
  std::cout << "seed " << program_seed << " (repeat with ANDYX_SEED=" << program_seed << ")\n"
            << std::flush;
  return program_seed;
}

}  // namespace andyx::test
