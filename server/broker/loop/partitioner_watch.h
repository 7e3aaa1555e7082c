// Samples the keys of incoming batches, and notices producers that disagree with their topic's
// partitioner setting. A key can then be in two partitions, so its messages are not in order, and a
// tombstone misses its value.
//
// Thread: any core loop.
#pragma once

#include "protocol/batch/batch_reader.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

class CoreLoop;

// Examines the first 64 batches of a topic on each loop, and then one every 10 seconds. A mismatch
// is a problem of a compacted topic for a day, or until the setting agrees with the producers.
void sample_partitioner(CoreLoop& here, const Topic& topic, std::uint32_t partition,
                        const SharedBytes& batch);

}  // namespace andyx::server
