#include "storage/cache_bypass.h"

#include <algorithm>

namespace andyx::storage {
namespace {

constexpr std::uint64_t kLeastRoundBytes = 256 << 10;
constexpr std::uint64_t kLeastReadBytes = 8 << 10;  // of a batch that is worth a read from the disk
constexpr std::uint64_t kMostWantedBytes = 8 << 20;
constexpr std::uint64_t kFastReadBytesPerUs = 300;

}  // namespace

bool CacheBypass::takes_round(std::uint64_t bytes, std::size_t batches) {
  const bool wanted = wanted_bytes_ >= bytes / 2;
  const bool takes = !wanted && bytes >= kLeastRoundBytes && bytes >= 2 * kLeastReadBytes * batches;
  if (!takes) wanted_bytes_ -= std::min(wanted_bytes_, bytes);
  return takes;
}

void CacheBypass::followed(std::uint64_t bytes) {
  wanted_bytes_ = std::min(wanted_bytes_ + bytes, kMostWantedBytes);
}

// The reads of one consumer overlap a little.
bool is_worth_caching(std::uint64_t file_bytes, std::uint64_t read_bytes, std::uint64_t read_us) {
  return read_bytes >= file_bytes + file_bytes / 4 && read_bytes < read_us * kFastReadBytesPerUs;
}

}  // namespace andyx::storage
