// Runs the shell for `consume --exec`. Any thread.
#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"

namespace andyx::cli {

struct ShellExit {
  int status = 0;  // the exit status, if `signal` is 0
  int signal = 0;  // that ended the process
  std::string output{};
};

// Runs /bin/sh with `arguments` and `environment` (NAME=VALUE), and waits for it. Its standard
// input is a file that contains `input`, so it can read any part of it. Calls `while_running` every
// 20 ms, and sends SIGTERM once if `cancelled` is requested. Returns kIo if the shell cannot be
// started.
//
// If `max_output_bytes` is 0, the shell inherits the standard output. Otherwise, that is a pipe,
// whose content is returned. The pipe is closed early with a result that is longer than the limit.
Result<ShellExit> run_shell(std::vector<std::string> arguments,
                            std::vector<std::string> environment, std::string_view input,
                            const std::function<void()>& while_running,
                            std::size_t max_output_bytes = 0,
                            const std::stop_token& cancelled = {});

}  // namespace andyx::cli
