// The rows that locate batches. A row has the Place of one batch, or is an *extent*: consecutive
// batches of one log that follow each other in one WAL record. Its key has the last offset of its
// last batch. It lists each batch's size and checksum, so corruption costs only the batch it hits.
//
//   u8 0xE7 | u64 file | u64 record | u32 at | u64 last offset of the first batch |
//   for each batch: u32 size | u32 head_check | u32 its last offset minus the previous one
//
// Pure; any thread.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keys.h"

namespace andyx::storage {

inline constexpr std::size_t kMaxExtentBytes = 128 << 10;  // of its batches
inline constexpr std::size_t kExtentEntryBytes = 12;

struct PlacedBatch {
  Offset last = 0;
  Place place;

  bool operator==(const PlacedBatch&) const = default;
};

// Returns the row for one batch, or for several that are all `in_extent`.
std::string encode_batch_row(std::span<const PlacedBatch> batches);

// Replaces `batches` with those of the row whose key ends in `last`. Returns false if the row has
// no places, because it is a batch of format 2.
bool decode_batch_row(Offset last, std::string_view row, std::vector<PlacedBatch>& batches);
// Does the same, but keeps the earlier elements of `batches`.
bool append_batch_row(Offset last, std::string_view row, std::vector<PlacedBatch>& batches);

}  // namespace andyx::storage
