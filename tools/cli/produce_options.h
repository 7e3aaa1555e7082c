// Declares the options of `andyx-cli produce`. Only the argument parser includes this header.
#pragma once

#include "tools/cli/command_options.h"

namespace andyx::cli {

// Adds the command. `produce` must outlive the parser.
void add_produce(CLI::App& parent, Produce& produce, Chosen& chosen);

}  // namespace andyx::cli
