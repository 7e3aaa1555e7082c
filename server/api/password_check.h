// Authenticates a session with a user's password or a token's secret, for protocols that send the
// secret itself: HTTP, and SASL PLAIN. Throttling, expiry and the audit log work as with SCRAM.
//
// Thread: the session's loop. `done` is called there, unless the session has ended by then.
#pragma once

#include <string_view>

#include "server/broker/session/authentication.h"
#include "server/runtime/done.h"

namespace andyx::server {

class PasswordHasher;

// Fails with kUnauthorized, kOverloaded or kNoController.
void check_password(Session& session, PasswordHasher& hasher, std::string_view name,
                    std::string_view password, Done<Authentication::Answer> done);

}  // namespace andyx::server
