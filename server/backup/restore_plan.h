// Determines what a restore downloads, and compares the names and sizes of the backup's chunks and
// bundles with the store. A replica needs all bundles, but only the chunks from `local_from` on, or
// all if its topic is compacted. The others stay in the store.
//
// Thread: one that may block.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>
#include "server/backup/downloads.h"
#include "server/broker/source/log_owner.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {

struct RestoredLog {
  LogBackup source;
  PartitionId target = 0;
  LogOwner owner;
  bool is_compacted = false;
  bool keeps_positions = false, has_subscriptions = false;
};

struct PlannedChunk {
  ChunkSpan span;
  bool is_damaged = false;  // according to its name and size
};

struct PlannedLog : RestoredLog {
  ChunkSpan remote{};  // the chunks that stay in the store
  // The later chunks, and those that stay if they are damaged or their contents are to be checked.
  std::vector<PlannedChunk> chunks{};
};

struct PlannedBundle {
  ObjectId id;
  std::optional<std::uint64_t> bytes;  // nothing if it is missing
};

struct RestorePlan {
  std::vector<PlannedLog> logs{};
  std::vector<PlannedBundle> bundles{};  // in the order in which they are applied
  std::uint64_t local_bytes = 0;         // an upper bound of the messages that the disk gets
  std::uint64_t unchecked_bytes = 0;     // of the chunks that are not read
};

// Chunks that stay in the store are read only to find corruption, and by default only if there are
// so few that this takes seconds.
inline constexpr std::uint64_t kDefaultCheckedBytes = 256 * limits::kMiB;

// The chunks that stay are read if they have at most `max_checked_bytes` together.
Result<RestorePlan> plan_restore(Downloader& downloader, const Manifest& manifest,
                                 const std::vector<RestoredLog>& logs,
                                 std::uint64_t max_checked_bytes);

}  // namespace andyx::server
