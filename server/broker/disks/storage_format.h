// The storage format that a feature level requires. An older program checks the format before it
// changes any file, but learns of the level only after it has recovered and sorted the messages.
// Pure; any thread.
#pragma once

#include <algorithm>
#include <utility>

#include "server/core/metadata/feature_level.h"
#include "storage/format.h"

namespace andyx::server {

constexpr storage::Format storage_format_of(FeatureLevel level) {
  constexpr unsigned kFormatsAboveLevel = 3;
  return static_cast<storage::Format>(std::to_underlying(std::max(level, kOldestServedLevel)) +
                                      kFormatsAboveLevel);
}

static_assert(storage_format_of(kOldestServedLevel) == storage::Format::kOldestWritten);
static_assert(storage_format_of(kSupportedFeatureLevel) == storage::Format::kNewest,
              "a new feature level needs a new storage format");

}  // namespace andyx::server
