// Which storage log holds what. Each partition has two: its messages, and its internal log (changes
// of subscriptions).
#pragma once

#include <unordered_set>

#include "protocol/base/ids.h"
#include "storage/storage_shard.h"

namespace andyx::server {

inline storage::LogId data_log(PartitionId partition) { return partition << 1; }
inline storage::LogId internal_log(PartitionId partition) { return (partition << 1) | 1; }

// Logs of partitions that the metadata do not give to this node, and that stay all the same
// (server/app/kept_logs.h).
using KeptLogs = std::unordered_set<storage::LogId>;

}  // namespace andyx::server
