// Removes every byte of the dead batches from a segment, without moving the live ones. Runs on the
// reclaimer's thread.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "storage/live_blocks.h"
#include "storage/shard_parts.h"

namespace andyx::storage {

// Returns the gaps between the live batches of a file that can hold a dead batch. Dead batches need
// not have rows, so a gap is left out only if it is too short. `live` is in the order of the file.
std::vector<LiveBlocks::Stretch> gaps_to_erase(std::span<const Place> live,
                                               std::uint64_t file_bytes);

// Punches holes in whole blocks, overwrites the rest with zeros, and syncs. Adds the pages that it
// changes to `written_bytes`.
Status erase_gaps(Segments& segments, FileNumber file, std::span<const LiveBlocks::Stretch> gaps,
                  const Rest& rest, std::uint64_t& written_bytes);

}  // namespace andyx::storage
