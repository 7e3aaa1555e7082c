// What a run needs to know of one verified batch, in either form. Pure.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>

#include "protocol/batch/runs.h"

namespace andyx::batch {

// Where the fields of a packed batch begin. They are big-endian, and the base offset comes first.
namespace packed_at {
inline constexpr std::uint32_t kLength = 8;  // of everything from the leader epoch on
inline constexpr std::uint32_t kLeaderEpoch = 12;
inline constexpr std::uint32_t kRecords = 57;
}  // namespace packed_at

struct BatchOutline {
  Offset base_offset, end_offset;
  std::uint32_t bytes, stored_bytes, records;
  std::uint8_t traits;
};

inline BatchOutline outline_stored(const std::uint8_t* in) {
  const auto base_offset = load<Offset>(in + at::kBaseOffset);
  const auto bytes = load<std::uint32_t>(in + at::kSize),
             count = load<std::uint32_t>(in + at::kCount);
  const std::uint32_t records =
      (in[at::kFlags] & kFlagLost) != 0 ? 0 : count - load<std::uint32_t>(in + at::kRemoved);
  const auto bit = [](Trait trait, bool is_set) { return is_set ? std::to_underlying(trait) : 0U; };
  return {base_offset,
          base_offset + count,
          bytes,
          bytes,
          records,
          static_cast<std::uint8_t>(
              bit(Trait::kNotNative, in[at::kVersion] != kVersion) |
              bit(Trait::kNotKafka, Kind{in[at::kKind]} != Kind::kKafka) |
              bit(Trait::kTransactional, (in[at::kFlags] & kFlagTransactional) != 0) |
              bit(Trait::kDelayed, (in[at::kFlags] & kFlagDeliverAt) != 0) |
              bit(Trait::kIncomplete, records != count))};
}

// A packed batch has a record for each of its offsets.
inline BatchOutline outline_packed(const std::uint8_t* in) {
  const Offset base_offset = std::byteswap(load<Offset>(in));
  const std::uint32_t bytes =
      packed_at::kLeaderEpoch + std::byteswap(load<std::uint32_t>(in + packed_at::kLength));
  const std::uint32_t records = std::byteswap(load<std::uint32_t>(in + packed_at::kRecords));
  return {base_offset, base_offset + records,
          bytes,       bytes + std::uint32_t{Run::kPackedSavingBytes},
          records,     std::to_underlying(Trait::kNotNative)};
}

inline void add_outline(Run& run, const BatchOutline& batch) {
  if (run.batches++ == 0) run.base_offset = batch.base_offset;
  run.end_offset = batch.end_offset;
  run.records += batch.records;
  run.last_bytes = batch.stored_bytes;
  run.largest_bytes = std::max(run.largest_bytes, batch.stored_bytes);
  run.traits |= batch.traits;
}

}  // namespace andyx::batch
