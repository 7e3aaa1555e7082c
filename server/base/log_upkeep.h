// Logging never waits for the reader of standard error (see log_output.h). Any thread.
#pragma once

#include <cstdint>

namespace andyx::server::log {

// Writes the lines that had to be buffered, and then logs how many were dropped. Call it regularly.
void catch_up();
// Returns the number of lines that were dropped since the start.
std::uint64_t dropped_lines();

}  // namespace andyx::server::log
