// Runs a program and returns what it prints. Thread: any but a loop.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "protocol/base/error.h"

namespace andyx::server::objects {

// Splits `command` into words, with the quotes and backslashes of a shell but no expansions. The
// program and its children are killed after `timeout`, or if `gives_up` returns true. The errors
// contain neither the arguments nor any output, because both can contain secrets.
Result<std::string> command_output(const std::string& command, std::chrono::milliseconds timeout,
                                   const std::function<bool()>& gives_up);

}  // namespace andyx::server::objects
