// Which topics have producers that use acks `main`. A batch does not store its acks, so only this
// record tells a new main that it may lack acknowledged messages. It is a setting that no client
// can set or list. Pure; any thread.
#pragma once

#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns whether the record is missing or a day old, so that the next such batch must renew it.
bool is_acks_main_note_due(const Topic& topic, TimeUs now_us);
// Returns whether the record is less than two days old.
bool has_recent_acks_main(const Topic& topic, TimeUs now_us);

}  // namespace andyx::server
