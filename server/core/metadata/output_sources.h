// Which topics can hold pending outputs. The record is a setting that no client can set or list.
// Pure; any thread.
#pragma once

#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns whether a partition of the topic has held outputs at feature level 5 or later.
bool has_had_outputs(const Topic& topic);

}  // namespace andyx::server
