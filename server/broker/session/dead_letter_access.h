// A dead-letter topic has the permissions of its source topic, unless a grant names it explicitly:
// by its full path, with or without `*` at the end. Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/core/metadata/dead_letter_source.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns the path at which `grants` are evaluated for `path`, which is `path` itself for anything
// but a dead-letter topic. Returns nothing, which means no permissions, if the result depends on
// the full name of a source topic that no longer exists.
std::optional<std::string> permission_path(const Image& image, const Grants& grants,
                                           std::string_view path);

// Returns whether the holder of `own` may grant and revoke permissions on `place`. This requires
// the admin permission on everything that such a grant affects, including dead-letter topics.
bool may_grant(const Image& image, const Grants& own, std::string_view place);

}  // namespace andyx::server
