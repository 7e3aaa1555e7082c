// Writes the fields of one Kafka response, for the generated encode() functions. Records are
// referenced instead of copied. A null in a version that does not allow it is written as empty.
//
// One thread.
#pragma once

#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/kafka/wire/api.h"
#include "server/kafka/wire/encoded.h"

namespace andyx::server::kafka::wire {

// Stores `value` in network byte order.
template <std::integral T>
void store(std::uint8_t* at, T value) {
  if constexpr (std::endian::native == std::endian::little) value = std::byteswap(value);
  std::memcpy(at, &value, sizeof value);
}

class Writer {
 public:
  Writer(std::int16_t version, bool flexible) : version_(version), flexible_(flexible) {}

  enum class Header : std::uint8_t { kUsual, kWithoutTags };
  // Leaves room for the size and the correlation id.
  void header(Header kind);
  Encoded finish() &&;
  std::int16_t version() const { return version_; }

  template <std::integral T>
  void fixed(T value) {
    store(extend(sizeof value), value);
  }
  void fixed(bool value) { *extend(1) = value ? 1 : 0; }
  void fixed(double value) { fixed(std::bit_cast<std::uint64_t>(value)); }
  void fixed(ErrorCode code);
  void throttle_time(std::int32_t time_ms);
  void uuid(const Uuid& value) { append(value.data(), value.size()); }
  // Truncates a string to the protocol's limit, which only a long error message can reach.
  void string(const std::string& value);
  void string(const std::optional<std::string>& value, bool nullable);
  void bytes(const std::string& value);
  void records(const std::vector<SharedBytes>& pieces);

  template <typename T, typename Each>
  void array(const std::vector<T>& values, Each each) {
    length<std::int32_t>(values.size());
    for (const T& value : values) each(value);
  }
  template <typename T, typename Each>
  void array(const std::optional<std::vector<T>>& values, bool nullable, Each each) {
    if (values) return array(*values, each);
    absent<std::int32_t>(nullable);
  }

  void tag_count(std::uint32_t count) {
    if (flexible_) varint(count);
  }
  // Writes a tagged field, whose value `write(Writer&)` produces.
  template <typename Write>
  void tag(std::uint32_t number, Write write) {
    Writer inner(version_, flexible_);
    write(inner);
    varint(number);
    varint(inner.size_);
    append(inner.result_.fields.data(), inner.size_);
  }

 private:
  std::uint8_t* extend(std::size_t size) {
    if (size > result_.fields.size() - size_) grow(size);
    return result_.fields.mutable_data() + std::exchange(size_, size_ + size);
  }
  void grow(std::size_t size);
  void append(const void* bytes, std::size_t size);
  void varint(std::size_t value);

  // `Fixed` is the type of the length in versions that are not flexible.
  template <typename Fixed>
  void length(std::size_t size) {
    if (flexible_) return varint(size + 1);
    fixed(static_cast<Fixed>(size));
  }
  template <typename Fixed>
  void absent(bool nullable) {
    if (!nullable) return length<Fixed>(0);
    if (flexible_) return varint(0);
    fixed(Fixed{-1});
  }

  const std::int16_t version_;
  const bool flexible_;
  Encoded result_;
  std::size_t size_ = 0;  // of result_.fields, the rest of which is spare capacity
};

}  // namespace andyx::server::kafka::wire
