// Names that an identity provider or a certificate authority chooses, such as `auth0|6553`, `/team`
// or `spiffe://example.org/web`. Values; usable from any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "protocol/base/escaped_text.h"

namespace andyx::server {

// OpenID Connect allows a subject of this length.
inline constexpr std::size_t kMaxExternalNameBytes = 255;

// Returns whether `text` is UTF-8 without characters that control a terminal, break a line or
// reverse the writing direction. The set is part of the metadata log's rules and must not change.
inline bool is_printable_text(std::string_view text) {
  while (!text.empty()) {
    const auto code = take_code_point(text);
    if (!code || *code < 0x20 || (*code >= 0x7F && *code <= 0x9F) ||
        (*code >= 0x2028 && *code <= 0x202E) || (*code >= 0x2066 && *code <= 0x2069))
      return false;
  }
  return true;
}

// Returns kBadArgument unless `name` can be the name of a role or of a user without a password.
// Names that start with `$` are reserved for the server, which calls the admin socket `$local`.
inline Status check_external_name(std::string_view name) {
  if (!name.empty() && name.size() <= kMaxExternalNameBytes && is_printable_text(name) &&
      !name.starts_with('$') && !name.starts_with(' ') && !name.ends_with(' '))
    return {};
  return fail(ErrorCode::kBadArgument,
              "invalid user name: it must be 1 to " + std::to_string(kMaxExternalNameBytes) +
                  " bytes of printable UTF-8 text that does not start with $, and does not start "
                  "or end with a space",
              "Specify the name exactly as the certificate or the identity provider has it.");
}

}  // namespace andyx::server
