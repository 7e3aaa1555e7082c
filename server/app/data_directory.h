// What the node keeps of itself in its data directory, beside logs and metadata; and what it frees
// there when it starts.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "server/broker/loop/log_ids.h"
#include "server/core/metadata/image.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// No start before this one has come as far as disk_id_of().
bool is_new_directory(const storage::StorageShard& shard);

// Takes the ids of the disk and the cluster from the Raft store, if there is one. Until the first
// flush, storage has them only in its WAL, so they are lost together with that. Does nothing unless
// this start or an earlier one has salvaged storage.
Status restore_identity(storage::StorageShard& shard, const std::string& data_dir,
                        bool was_salvaged);

// The id of this data directory, made at its first start. Blocks until it is durable.
Result<Uuid> disk_id_of(storage::StorageShard& shard);

// Returns the incarnation of this start, which is normally the wall clock in microseconds. It
// always exceeds those of the directory's earlier starts, and `registered`, the highest that the
// cluster is known to have for this node. Blocks until it is durable.
Result<std::uint64_t> next_incarnation(storage::StorageShard& shard, TimeUs now_us,
                                       std::uint64_t registered);

// The incarnations of the directory's latest starts, oldest first. Writing blocks until they are
// durable.
Result<std::vector<std::uint64_t>> read_starts(const storage::StorageShard& shard);
Status write_starts(storage::StorageShard& shard, std::span<const std::uint64_t> starts);

// Whether the ends of the logs here are proved (storage::RecoveryReport): `proved` says what this
// start found. Once they are not, that holds until the cluster was told, however often the node
// starts before. Blocks.
Result<bool> ends_stay_proved(storage::StorageShard& shard, bool proved);
Status forget_unproved_ends(storage::StorageShard& shard);

// Frees the logs of partitions that the image does not have: their topic was deleted, and the node
// stopped before their space was free. But not those `kept`.
void drop_orphan_logs(storage::StorageShard& shard, const Image& image, const KeptLogs& kept);

}  // namespace andyx::server
