// The storage formats that older versions refuse to open. See docs/internals/storage.md. Values.
#pragma once

#include <cstdint>

namespace andyx::storage {

// The formats after kExtents have no names, because each only stands for a feature level.
enum class Format : std::uint8_t { kKafkaBatches = 5, kLogIndex = 6, kExtents = 7, kNewest = 8 };

}  // namespace andyx::storage
