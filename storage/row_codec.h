// Encodes integers: big-endian for keys, and little-endian for rows. Pure.
#pragma once

#include <bit>
#include <concepts>
#include <cstring>
#include <string>
#include <string_view>

namespace andyx::storage {

static_assert(std::endian::native == std::endian::little, "rows are written as they lie in memory");

template <std::unsigned_integral T>
T swap_bytes(T value) {
  if constexpr (sizeof(T) == 4) return __builtin_bswap32(value);
  if constexpr (sizeof(T) == 8) return __builtin_bswap64(value);
}

template <std::unsigned_integral T>
void put_big(std::string& out, T value) {
  value = swap_bytes(value);
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

template <std::unsigned_integral T>
T get_big(std::string_view bytes, std::size_t at) {
  T value;
  std::memcpy(&value, bytes.data() + at, sizeof value);
  return swap_bytes(value);
}

template <std::integral... T>
std::string pack(T... values) {
  std::string out;
  out.reserve((sizeof(T) + ... + 0));
  (out.append(reinterpret_cast<const char*>(&values), sizeof values), ...);
  return out;
}

template <std::integral... T>
bool unpack(std::string_view row, T&... values) {
  if (row.size() != (sizeof(T) + ... + 0)) return false;
  std::size_t at = 0;
  ((std::memcpy(&values, row.data() + at, sizeof values), at += sizeof values), ...);
  return true;
}

}  // namespace andyx::storage
