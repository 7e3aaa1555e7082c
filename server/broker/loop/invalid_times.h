// Reports producers whose headers andyx-expires or andyx-deliver-at cannot be what they meant. The
// messages are stored anyway, because released servers accept them.
//
// Thread: any core loop.
#pragma once

#include "protocol/base/expiry_header.h"

namespace andyx::server {

class CoreLoop;

// Raises the problem invalid_message_time. Call it only if `times` has a count.
void report_invalid_times(CoreLoop& here, TopicId topic, const InvalidTimes& times);

}  // namespace andyx::server
