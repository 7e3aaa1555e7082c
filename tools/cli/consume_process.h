// Runs the shell for `consume --exec`. One thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"

namespace andyx::cli {

struct ShellExit {
  int status = 0;  // the exit status, if `signal` is 0
  int signal = 0;  // that ended the process
};

// Runs /bin/sh with `arguments` and `environment` (NAME=VALUE), and waits for it. Its standard
// input is a file that contains `input`, so it can read any part of it. Calls `while_running` every
// 20 ms. Returns kIo if the shell cannot be started.
Result<ShellExit> run_shell(std::vector<std::string> arguments,
                            std::vector<std::string> environment, std::string_view input,
                            const std::function<void()>& while_running);

}  // namespace andyx::cli
