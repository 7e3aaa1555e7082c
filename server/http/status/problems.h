// Adds problems to descriptions. Thread: the HTTP loop.
#pragma once

#include <string>

#include "clients/text/show_text.h"
#include "server/http/admin_call.h"

namespace andyx::server::http {

// Responds with the description of a topic or of one of its subscriptions, and the problems that
// the nodes have raised for it.
void respond_with_problems(AdminCall& call, cli::Json description, const std::string& topic,
                           const std::string& subscription = {});

}  // namespace andyx::server::http
