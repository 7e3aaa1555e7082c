// andyx-server without a command name: runs one node until a signal stops it.
#pragma once

namespace andyx::server {

// Parses the options, runs the node, and returns the exit status. Call it on the main thread.
int run_server_command(int argc, char** argv);

}  // namespace andyx::server
