// The storage format that a feature level requires. An older program checks the format before it
// changes any file, but learns of the level only after it has recovered and sorted the messages.
// Pure; any thread.
#pragma once

#include <optional>
#include <utility>

#include "server/core/metadata/feature_level.h"
#include "storage/format.h"

namespace andyx::server {

// Returns nothing if the level needs no format.
constexpr std::optional<storage::Format> storage_format_of(FeatureLevel level) {
  constexpr unsigned kFormatsAboveLevel = 3;
  if (level >= FeatureLevel::kVersion070)
    return static_cast<storage::Format>(std::to_underlying(level) + kFormatsAboveLevel);
  if (level >= FeatureLevel::kSecondFailure) return storage::Format::kExtents;
  if (level >= FeatureLevel::kLongRunning) return storage::Format::kLogIndex;
  return std::nullopt;
}

static_assert(storage_format_of(kSupportedFeatureLevel) == storage::Format::kNewest,
              "a new feature level needs a new storage format");

}  // namespace andyx::server
