// Topics that were created without a replication factor grow to the default as brokers join. Pure;
// for the apply() of commands only.
#pragma once

#include "server/core/metadata/image.h"

namespace andyx::server {

// Raises the replication factor of every topic with Topic::default_factor to what a new topic would
// get. It lowers only that of the group topic. Call it after each change of count_brokers().
void grow_default_topics(Image& image);

}  // namespace andyx::server
