// andyx-server check: verifies the data directory of a stopped node without changing it.
#pragma once

namespace andyx::server {

// `argv[0]` is "check". Returns the exit status.
int run_check_command(int argc, const char* const* argv);

}  // namespace andyx::server
