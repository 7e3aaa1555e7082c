// andyx-server health: a health check for container images that have neither a shell nor curl.
#pragma once

namespace andyx::server {

// Runs the command, whose name is argv[0], and returns its exit status.
int run_health_command(int argc, const char* const* argv);

}  // namespace andyx::server
