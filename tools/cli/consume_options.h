// Declares the options of `andyx-cli consume`. Only the argument parser includes this header.
#pragma once

#include "tools/cli/command_options.h"

namespace andyx::cli {

// Adds the command. `consume` must outlive the parser.
void add_consume(CLI::App& parent, Consume& consume, Chosen& chosen);

}  // namespace andyx::cli
