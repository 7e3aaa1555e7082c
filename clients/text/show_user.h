// Users and tokens as tables and as the JSON that docs/reference/command-line.md describes. Any
// thread.
#pragma once

#include <string>
#include <vector>

#include "andyx/users.h"
#include "clients/text/show_text.h"

namespace andyx::cli {

// Each text ends with LF.
std::string users_table(const std::vector<client::UserInfo>& users, bool tokens);
Json user_json(const client::UserInfo& user);
Json users_json(const std::vector<client::UserInfo>& users, bool tokens);
Json token_json(const client::MadeToken& made);  // with its secret

}  // namespace andyx::cli
