// Finds the committed messages of a partition by the time that their producers gave them, as
// Kafka's ListOffsets does. Lost messages and markers are skipped. Aborted messages are not, as in
// Kafka. With Isolation::kReadCommitted, the search ends at the stable offset.
//
// Thread: the partition's loop. The search runs on the read pool, and `done` is called on the
// partition's loop, possibly immediately. The error is kNotMain unless the partition is serving.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "protocol/base/error.h"
#include "server/broker/log/read_request.h"
#include "server/broker/source/remote_log.h"
#include "server/core/batch/views.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class PartitionLog;

// The value is empty if there is no such message.
using TimeLookupResult = Result<std::optional<batch::TimestampedOffset>>;
using TimeLookupDone = std::move_only_function<void(TimeLookupResult)>;

// Finds the first message whose timestamp is at least `timestamp_ms`.
void find_timestamp(PartitionLog& partition, std::int64_t timestamp_ms, Isolation isolation,
                    TimeLookupDone done);

// Finds the first message that has the largest timestamp.
void find_max_timestamp(PartitionLog& partition, Isolation isolation, TimeLookupDone done);

// The offsets [from, to) of a log; `to` is a batch boundary.
struct LogRange {
  storage::StorageShard& shard;
  storage::LogId log = 0;
  Offset from = 0, to = 0;
  RemoteLog remote{};
};

// The searches themselves, which block on the disk. Any thread but a loop.
TimeLookupResult search_timestamp(const LogRange& range, std::int64_t timestamp_ms);
TimeLookupResult search_max_timestamp(const LogRange& range);

}  // namespace andyx::server
