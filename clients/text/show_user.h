// Users and tokens as tables and as the JSON that docs/reference/command-line.md describes. Any
// thread.
#pragma once

#include <string>
#include <vector>

#include "andyx/users.h"

namespace andyx::cli {

// Each ends with LF.
std::string users_table(const std::vector<client::UserInfo>& users, bool tokens);
std::string user_json(const client::UserInfo& user);
std::string users_json(const std::vector<client::UserInfo>& users, bool tokens);
std::string token_json(const client::MadeToken& made);  // with its secret

}  // namespace andyx::cli
