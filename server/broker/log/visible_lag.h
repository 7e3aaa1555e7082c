// Measures lag in messages. Markers and aborted messages take offsets, but are not lag.
//
// Finding them requires a scan of the log. Each call scans a bounded part, and the partition keeps
// the result, so the lag of a long backlog is an upper bound until enough calls have been made. A
// partition without transactions is not scanned.
//
// Thread: the partition's loop. `found` is called on that loop, possibly immediately.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "protocol/base/ids.h"

namespace andyx::server {

class PartitionLog;

using LagFound = std::move_only_function<void(std::uint64_t messages)>;

// Continues the scan from `from`, which adds to PartitionReader::hidden().
void scan_hidden(PartitionLog& partition, Offset from, std::move_only_function<void()> done);

// Returns false if all offsets from `next` on are messages. A single one can be the marker of a
// producer that the partition has forgotten.
bool may_hide_offsets(PartitionLog& partition, Offset next);

// Counts the messages from `next` to the committed offset, for a Kafka consumer group.
void measure_lag_from(PartitionLog& partition, Offset next, LagFound found);

// The state of a reader that has read everything before such a transaction (see blocked_reason.h).
inline constexpr std::string_view kWaitsForTransaction = "waiting for an open transaction";

// Returns true if a transaction has been open on the partition for more than a few seconds.
bool is_held_by_transaction(PartitionLog& partition);

}  // namespace andyx::server
