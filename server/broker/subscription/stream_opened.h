// The position of a subscription on a partition when a stream is opened. A value.
#pragma once

#include "protocol/base/ids.h"

namespace andyx::server {

struct StreamOpened {
  Offset floor = 0, committed = 0;
};

}  // namespace andyx::server
