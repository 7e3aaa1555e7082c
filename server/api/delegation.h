// Keeps an administrator from escaping a deny through another user or token. Pure; any thread.
#pragma once

#include <span>
#include <string>

#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns a deny that applies to an administrator, but would not keep `user` from the same
// operation, or null. ACLs know the administrator by `names`, and `grants` are its permissions.
// Denies that the administrator may delete are ignored. The result points into `image`.
const Acl* find_escaped_deny(const Image& image, std::span<const std::string> names,
                             const Grants& grants, const IdentitySpec& user);

}  // namespace andyx::server
