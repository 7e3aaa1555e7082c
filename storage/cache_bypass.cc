#include "storage/cache_bypass.h"

#include <algorithm>

namespace andyx::storage {
namespace {

constexpr std::uint64_t kLeastRoundBytes = 256 << 10;
constexpr std::uint64_t kLeastReadBytes = 8 << 10;  // of a batch that is worth a read from the disk
constexpr std::uint64_t kMostWantedBytes = 8 << 20;
constexpr std::size_t kMostFiles = 1'024;  // older ones would have left any cache

}  // namespace

bool CacheBypass::takes_round(std::uint64_t bytes, std::size_t batches) {
  const bool wanted = wanted_bytes_ >= bytes / 2;
  const bool takes = !wanted && bytes >= kLeastRoundBytes && bytes >= 2 * kLeastReadBytes * batches;
  if (!takes) wanted_bytes_ -= std::min(wanted_bytes_, bytes);
  return takes;
}

void CacheBypass::wrote(FileNumber file, std::uint64_t from, std::uint64_t to) {
  Uncached& uncached = files_[file];
  uncached.written_bytes += to - from;
  const auto before = uncached.begins.extract(from);
  uncached.begins[to] = before ? before.mapped() : from;
  if (files_.size() > kMostFiles) files_.erase(files_.begin());
}

bool CacheBypass::holds(const Place& place) const {
  const auto file = files_.find(place.file);
  if (file == files_.end() || place.size < kLeastReadBytes) return false;
  const Uncached& uncached = file->second;
  // What is read for the second time may be read often. Reads of one consumer overlap a little.
  if (uncached.read_bytes >= uncached.written_bytes + uncached.written_bytes / 4) return false;
  const auto stretch = uncached.begins.upper_bound(place.record);
  return stretch != uncached.begins.end() && stretch->second <= place.record;
}

bool CacheBypass::takes_read(const Place& place) {
  wanted_bytes_ = std::min(wanted_bytes_ + place.size, kMostWantedBytes);
  if (!holds(place)) return false;
  files_[place.file].read_bytes += place.size;
  return true;
}

}  // namespace andyx::storage
