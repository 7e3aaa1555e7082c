// Reads the blocks of chunks from a replica's disk.
//
// Thread: one that may block.
#pragma once

#include <cstddef>
#include <span>
#include <vector>
#include "server/broker/source/log_source.h"
#include "server/core/backup/chunk_index.h"

namespace andyx::server {

inline constexpr std::size_t kChunkBlockBytes = limits::kMiB;

struct BlockRange {
  Offset from = 0, to = 0;  // the batches begin below `to`
  Offset limit = 0;         // only a gap can reach past it, and is shortened
};

struct ReadBlock {
  ChunkBlock block{};  // without its position and checksum
  std::vector<SharedBytes> batches{};
  MainEpoch epoch = 0;  // of the last batch
  bool has_lost = false;
};

// Reads at least one batch, and at most a block, `max_bytes` or the messages of an hour.
Result<ReadBlock> read_local_block(const LogSource& log, BlockRange range, std::size_t max_bytes,
                                   TimeUs now_us);

// The memory of blocks that wait for the store. Whole chunks outgrow the slab arena, so the kernel
// would otherwise clear and map every page again. The results can be released on any thread.
class BlockBuffers {
 public:
  explicit BlockBuffers(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  SharedBytes allocate(std::size_t bytes);
  // Returns the concatenation of `parts`.
  SharedBytes join(std::span<const SharedBytes> parts);
  // Frees the memory that has not been used since the previous call.
  void trim();

 private:
  const std::size_t max_bytes_;
  std::vector<SharedBytes> buffers_;  // within `max_bytes_`; the first free one is reused
  std::size_t used_buffers_ = 0;
  SharedBytes rest_;  // of the buffer that is being filled
};

}  // namespace andyx::server
