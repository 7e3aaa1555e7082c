// Declares the options of `andyx-cli read`. Only the argument parser includes this header.
#pragma once

#include "tools/cli/command_options.h"

namespace andyx::cli {

// Adds the command. `read` must outlive the parser.
void add_read(CLI::App& parent, Read& read, Chosen& chosen);

}  // namespace andyx::cli
