// Checks the protocol versions that a Hello offers, for a node that is serving or still starting.
// A pure function; usable from any thread.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>

#include "protocol/base/error.h"
#include "protocol/frame/oldest_release.h"
#include "protocol/frame/protocol_version.h"

namespace andyx::server {

// Fails with kUnsupportedVersion unless the range includes this server's version. The message
// repeats the remedy, because old clients show only their own remedy for the code.
inline Status check_protocol_versions(std::uint16_t min_version, std::uint16_t max_version) {
  if (min_version <= frame::kProtocolVersion && frame::kProtocolVersion <= max_version) return {};
  const std::string upgrade =
      max_version < frame::kProtocolVersion
          ? fmt::format("the client to version {} or later", frame::kOldestRelease)
          : "the server";
  return fail(ErrorCode::kUnsupportedVersion,
              fmt::format("this server requires protocol version {}, but the client supports {} "
                          "to {}: upgrade {}",
                          frame::kProtocolVersion, min_version, max_version, upgrade),
              fmt::format("Upgrade {}.", upgrade));
}

}  // namespace andyx::server
