// The first bytes of an object, which object_encoding.h specifies.
#pragma once

#include <array>
#include <cstdint>

namespace andyx::server {

struct ObjectHeader {
  std::array<char, 8> magic{'A', 'N', 'D', 'Y', 'X', 'O', 'B', 'J'};
  std::uint32_t version = 1, key_id = 0;
  std::uint64_t checksum = 0;
};

}  // namespace andyx::server
