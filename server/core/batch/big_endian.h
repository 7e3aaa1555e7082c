// Big-endian integers at any address, as Kafka's record batches have them. Any thread.
#pragma once

#include <bit>
#include <cstdint>

#include "protocol/batch/byte_order.h"

namespace andyx::batch {

template <typename T>
T load_big(const std::uint8_t* at) {
  return std::byteswap(load<T>(at));
}

template <typename T>
void store_big(std::uint8_t* at, T value) {
  store(at, std::byteswap(value));
}

}  // namespace andyx::batch
