// The oldest release that this version works with, as a server, a client or another node.
// Constants and pure functions; usable from any thread.
#pragma once

#include <array>
#include <charconv>
#include <string_view>

namespace andyx::frame {

inline constexpr std::string_view kOldestRelease = "0.7.0";

// Compares the major and minor numbers of two versions. A number that is missing counts as 0.
constexpr bool is_older_release(std::string_view version, std::string_view than) {
  const auto major_and_minor = [](std::string_view text) {
    std::array<unsigned, 2> numbers{};
    const char* const end = text.data() + text.size();
    const auto major = std::from_chars(text.data(), end, numbers[0]);  // NOLINT(*-data-usage)
    if (major.ec == std::errc{} && major.ptr != end && *major.ptr == '.')
      std::from_chars(major.ptr + 1, end, numbers[1]);
    return numbers;
  };
  return major_and_minor(version) < major_and_minor(than);
}

// Returns true if HelloReply::server_version is before kOldestRelease, or is not a version. The
// abilities cannot decide this, because a node that is starting sends the same ones as in 0.6.0.
constexpr bool is_before_oldest_release(std::string_view server_version) {
  return is_older_release(server_version, kOldestRelease);
}

}  // namespace andyx::frame
