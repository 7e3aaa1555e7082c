// The keys of the rows that are written with producer snapshots.
// They follow the deltas under the same prefix, so one scan finds all rows to delete. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/core/partition/snapshot_numbers.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {

enum class SnapshotRow : std::uint8_t { kCheckpoint = 'c', kMessageIds = 'i', kSkipped = 's' };

inline std::string snapshot_row_key(PartitionId id, SnapshotRow kind) {
  return producer_snapshot_key(id) + static_cast<char>(kind);
}

inline std::string snapshot_row_key(PartitionId id, SnapshotRow kind, Offset offset) {
  std::string key = snapshot_row_key(id, kind);
  for (int shift = 56; shift >= 0; shift -= 8) key += static_cast<char>(offset >> shift);
  return key;
}

inline Offset offset_of_snapshot_row(std::string_view key) {
  Offset offset = 0;  // the prefix is shifted out
  for (const char byte : key) offset = offset << 8 | static_cast<unsigned char>(byte);
  return offset;
}

inline SnapshotNumbers numbers_of_snapshot_row(std::string_view row) {
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(row.data());
  return {.at = bytes, .end = bytes + row.size()};
}

}  // namespace andyx::server
