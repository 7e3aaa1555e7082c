// Applies the filter of a subscription to stored batches. Pure; any thread.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "protocol/base/shared_bytes.h"
#include "protocol/filter/message_filter.h"
#include "protocol/formats/framing.h"
#include "server/core/base/delivery_policy.h"
#include "server/core/subscription/offset_set.h"

namespace andyx::server {

// Returns kBadArgument if the filter is not valid.
Result<tools::MessageFilter> compile_filter(const DeliveryFilter& filter);

// The result of a filter for the offsets from `first` up to but not including `end`.
struct FilterResult {
  Offset first = 0, end = 0;
  std::vector<OffsetRange> rejected{};  // in ascending order
  // The rejected messages that could have matched if the schema of their payload were known.
  std::vector<OffsetRange> without_schema{};
  std::size_t candidates = 0;  // the messages that a search of their batch has not ruled out

  bool covers(Offset offset) const { return first <= offset && offset < end; }
  // Returns up to `count` of the rejected ranges that end at or after `offset`.
  std::span<const OffsetRange> rejected_from(Offset offset, std::size_t count) const;
  // Counts the offsets of `without_schema` from `from` up to but not including `to`.
  std::uint64_t count_without_schema(Offset from, Offset to) const;
};

// Decodes a part that names a schema, or returns nothing to end the evaluation before its message.
// The result must stay valid until the next call for the same part.
using FilterDecoder =
    std::function<std::optional<tools::Decoding>(Offset, formats::Part, const formats::Framing&)>;

// Evaluates the `wanted` offsets, which begin in the first of these batches of any kind. It stops
// at a batch that does not follow its predecessor, and after about 2 MiB of decompressed messages.
Result<FilterResult> apply_filter(tools::MessageFilter& filter,
                                  std::span<const SharedBytes> batches, OffsetRange wanted,
                                  const FilterDecoder& decode);

}  // namespace andyx::server
