// The storage formats that this version writes. See docs/internals/storage.md. Values.
#pragma once

#include <cstdint>

namespace andyx::storage {

// Both have the same content. Each stands for the feature level of its release.
enum class Format : std::uint8_t {
  kVersion070 = 8,
  kVersion080 = 9,
  kOldestWritten = kVersion070,
  kNewest = kVersion080,
};

}  // namespace andyx::storage
