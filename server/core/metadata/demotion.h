// The switch for automatic demotion, which is a setting that no client can set or list. Pure; any
// thread.
#pragma once

#include "server/core/metadata/image.h"

namespace andyx::server {

bool demotes_automatically(const Image& image);

}  // namespace andyx::server
