#include "storage/space/space_ledger.h"

#include <algorithm>

namespace andyx::storage {
namespace {

// A copy writes these rows again, so they must not count as dead space. Otherwise small batches
// would be copied endlessly.
constexpr std::uint64_t kTableBytesPerBatch = 40;
constexpr std::uint64_t kWalBytesPerBatch = 132;  // if each has a group commit of its own
constexpr std::uint64_t kWalBytesPerRun = 256;    // with the head and the producers of its log

// Restarts leave tiny generations behind, which are merged.
constexpr std::uint64_t kLeastFileBytes = 4'096;

}  // namespace

SpaceLedger::Space SpaceLedger::space_of(const Sealed& sealed, const Usage& usage,
                                         std::uint64_t segment_bytes) {
  const bool is_in_rows = sealed.first_file == 0;
  const std::uint64_t file_bytes =
      std::max(kLeastFileBytes,
               (is_in_rows ? sealed.bytes : segment_bytes) + sealed.batches * kTableBytesPerBatch);
  if (usage.runs == 0) return {.file_bytes = file_bytes};
  const std::uint64_t batches =
      usage.live_bytes * sealed.batches / std::max<std::uint64_t>(sealed.bytes, 1);
  const std::uint64_t needed_bytes = usage.live_bytes + usage.runs * kWalBytesPerRun +
                                     batches * (kTableBytesPerBatch + kWalBytesPerBatch);
  return {file_bytes, std::min(needed_bytes, file_bytes)};
}

SpaceLedger::Rank SpaceLedger::rank_of(Generation generation) const {
  const Space& space = at(generation);
  return {static_cast<double>(space.needed_bytes) / static_cast<double>(space.file_bytes),
          generation};
}

void SpaceLedger::set(Generation generation, const Space& space) {
  remove(generation);
  spaces_[generation] = space;
  ranks_.insert(rank_of(generation));
  total_.file_bytes += space.file_bytes;
  total_.needed_bytes += space.needed_bytes;
}

void SpaceLedger::remove(Generation generation) {
  if (!has(generation)) return;
  total_.file_bytes -= at(generation).file_bytes;
  total_.needed_bytes -= at(generation).needed_bytes;
  ranks_.erase(rank_of(generation));
  spaces_.erase(generation);
}

std::optional<SpaceLedger::Rank> SpaceLedger::after(const Rank& rank) const {
  const auto next = ranks_.upper_bound(rank);
  return next == ranks_.end() ? std::nullopt : std::optional(*next);
}

bool SpaceLedger::is_wasteful(Generation generation, std::uint64_t freed_bytes) const {
  const Space& space = at(generation);
  const bool is_over_bound =
      total_.dead_bytes() > freed_bytes + total_.needed_bytes * 2 / 5 + generation_bytes_;
  return space.dead_bytes() > (is_over_bound ? space.file_bytes / 10 : space.needed_bytes);
}

}  // namespace andyx::storage
