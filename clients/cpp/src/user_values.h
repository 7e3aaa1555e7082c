// The parts of user administration that the server's HTTP API shares with the client.
#pragma once

#include <string>

#include "andyx/users.h"
#include "frame_generated.h"

namespace andyx::client {

UserInfo user_info(const protocol::IdentityInfo& in);

// The two parts of a token, which is written KEY:SECRET.
struct TokenParts {
  std::string key, secret;
};
TokenParts random_token();

}  // namespace andyx::client
