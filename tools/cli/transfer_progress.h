// Shows the progress of a long import or export in one line on standard error. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "clients/text/progress.h"

namespace andyx::cli {

class TransferProgress {
 public:
  // Shows nothing unless `wanted` is true and standard error is a terminal. `verb` says what
  // happens to the messages, for example "exported".
  TransferProgress(std::string verb, bool wanted);

  // Reports the totals so far, and the completed fraction (0 to 1) if the end is known. The line
  // appears after one second, and changes at most five times a second.
  void update(std::uint64_t messages, std::uint64_t bytes, std::optional<double> fraction = {});
  // Removes the line, as the destructor does. Call this before you print to the terminal.
  void clear() { line_.clear(); }

 private:
  std::string verb_;
  bool enabled_;
  std::uint64_t started_ns_;
  tools::Progress line_;
};

// Returns true if standard output is a regular file, so that progress cannot mix with the output.
bool output_is_file();

}  // namespace andyx::cli
