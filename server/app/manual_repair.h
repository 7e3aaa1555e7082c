// Tells an operator how to repair a metadata store that the nodes cannot repair. Any thread.
#pragma once

#include <string>

#include "protocol/base/ids.h"
#include "server/base/config.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns a remedy that ends with the complete command for this node, which has seen `version`. It
// contains no password.
std::string manual_repair_remedy(const Config& config, Position version);

}  // namespace andyx::server
