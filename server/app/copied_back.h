// Finds out whether the data directory is a copy that may be older than what clients have seen, so
// that the versions of keys stay unique (key_versions.h). All calls block.
#pragma once

#include <string>

#include "server/app/metadata_recovery.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// Compares the creation time of a file with the one that the directory has recorded. This detects a
// copy of the files, but not a snapshot of the volume. Returns when the directory last turned out
// to be a copy, or 0.
Result<TimeUs> detect_copied_directory(storage::StorageShard& shard, const std::string& data_dir);

// Marks the directory of a stopped node as a copy, and returns what to tell the operator.
Result<std::string> mark_copied_back(const RecoveryTarget& target);

}  // namespace andyx::server
