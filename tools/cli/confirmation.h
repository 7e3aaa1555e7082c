// Asks the user before a command deletes or skips data. Scripts are never asked. One thread.
#pragma once

#include <functional>
#include <string>

#include "tools/cli/session.h"

namespace andyx::cli {

// Returns true if a person typed this command and did not pass --yes. A shell with job control
// makes each typed command the leader of the terminal's foreground process group, whereas the
// commands of a script stay in the script's group.
bool should_confirm(const Session& session);

// Returns the consequences of a command as lines that end in LF, or an empty string if there is
// nothing to confirm.
using Consequences = std::function<Result<std::string>()>;

// Runs `action`. If should_confirm(), first shows the cluster and the consequences on the terminal,
// and returns kWrongUsage unless the user agrees. An error from `consequences` ends the command.
Outcome run_confirmed(Session& session, const Consequences& consequences,
                      const std::function<Outcome()>& action);

// The same for consequences that need no request to the server.
Outcome run_confirmed(Session& session, const std::string& consequences,
                      const std::function<Outcome()>& action);

}  // namespace andyx::cli
