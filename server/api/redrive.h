// One step of resolve_dead_letters() on the main of a dead-letter partition. It reads the first
// unhandled dead letters of the range, appends them to the source topic if they are to be redriven,
// and then records them as handled. A crash in between can therefore repeat a message, but cannot
// lose one.
//
// Thread: the loop of the dead-letter partition.
#pragma once

#include <memory>
#include <string_view>

#include "server/api/dead_letters.h"

namespace andyx::server {

class Partition;

inline constexpr std::string_view kRedriveSubscription = "andyx.redrive";

void resolve_on_main(Partition& dead, TopicId source, DeadLetterRequest request,
                     Done<DeadLettersResolved> done);

}  // namespace andyx::server
