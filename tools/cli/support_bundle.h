// andyx-cli support bundle: collects the state of a cluster in one file, for a bug report.
#pragma once

#include <string>

#include "tools/cli/session.h"

namespace andyx::cli {

// Writes the bundle to `file`, or to a new file in the working directory if `file` is empty.
Outcome write_support_bundle(Session& session, std::string file);

}  // namespace andyx::cli
