// What the generated messages have in common.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace andyx::server::kafka::wire {

using Uuid = std::array<std::uint8_t, 16>;

template <typename... Types>
struct TypeList {};

// Every request struct has one as `kApi`.
struct Api {
  std::string_view name;  // as in Kafka's documentation, such as "Produce"
  std::int16_t key = 0;
  std::int16_t last_version = 0;  // that the table describes
  std::int16_t first_flexible_version = 0;

  // Returns whether the version has variable-length sizes and tagged fields.
  constexpr bool is_flexible(std::int16_t version) const {
    return version >= first_flexible_version;
  }
};

}  // namespace andyx::server::kafka::wire
