// The problems of a node's listeners, which follow from its options. Pure; any thread.
#pragma once

#include "server/base/config.h"
#include "server/core/cluster/problem.h"

namespace andyx::server {

void add_listener_problems(const Config& config, const Image& image, Problems& all);

}  // namespace andyx::server
