// The commands that carry messages, as they were given. Values.
#pragma once

#include <string>
#include <string_view>

#include "tools/cli/consume_arguments.h"
#include "tools/cli/produce_arguments.h"
#include "tools/cli/read_arguments.h"

namespace andyx::cli {

// `\t`, `\n`, `\r`, `\0`, `\\` and `\xHH` in a separator. kBadArgument for an empty or unfinished
// one.
Result<std::string> unescape_separator(std::string_view text);

}  // namespace andyx::cli
