#include "storage/files/crc32c.h"

#include <cstdio>
#include <cstdlib>

#if defined(__x86_64__)
#include <nmmintrin.h>

#include <array>
#include <cstring>
#else
namespace rocksdb::crc32c {
uint32_t Extend(uint32_t crc, const char* data, size_t size);  // with the CPU's instructions
}
#endif

namespace andyx::files {

#if defined(__x86_64__)
namespace {

constexpr std::array<std::uint32_t, 256> make_table() {
  std::array<std::uint32_t, 256> table{};
  for (std::uint32_t i = 0; i < 256; ++i) {
    std::uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? 0x82F63B78u : 0u);
    table[i] = crc;
  }
  return table;
}
constexpr auto kTable = make_table();

std::uint32_t extend_portable(std::uint32_t crc, const char* data, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i) {
    crc = (crc >> 8) ^ kTable[(crc ^ static_cast<std::uint8_t>(data[i])) & 0xFF];
  }
  return crc;
}

// The instruction takes three cycles, and one can begin in each: three lanes go side by side.
constexpr std::size_t kLaneBytes = 512;

// What a lane of zeros makes of each byte of a checksum; it is linear in their bits.
constexpr auto kPastLane = [] {
  std::array<std::array<std::uint32_t, 256>, 4> past{};
  for (unsigned bit = 0; bit < 32; ++bit) {
    std::uint32_t crc = 1u << bit;
    for (std::size_t i = 0; i < kLaneBytes; ++i) crc = (crc >> 8) ^ kTable[crc & 0xFF];
    for (unsigned byte = 0; byte < 256; ++byte)
      if ((byte >> bit % 8 & 1) != 0) past[bit / 8][byte] ^= crc;
  }
  return past;
}();

std::uint64_t past_lane(std::uint64_t crc) {
  return kPastLane[0][crc & 0xFF] ^ kPastLane[1][crc >> 8 & 0xFF] ^ kPastLane[2][crc >> 16 & 0xFF] ^
         kPastLane[3][crc >> 24];
}

std::uint64_t word_at(const char* data) {
  std::uint64_t word;
  std::memcpy(&word, data, sizeof word);
  return word;
}

__attribute__((target("sse4.2"))) std::uint32_t extend_sse42(std::uint32_t crc, const char* data,
                                                             std::size_t size) {
  std::uint64_t wide = crc;
  for (; size >= 3 * kLaneBytes; size -= 3 * kLaneBytes, data += 3 * kLaneBytes) {
    std::uint64_t second = 0, third = 0;
    for (std::size_t at = 0; at < kLaneBytes; at += 8) {
      wide = _mm_crc32_u64(wide, word_at(data + at));
      second = _mm_crc32_u64(second, word_at(data + kLaneBytes + at));
      third = _mm_crc32_u64(third, word_at(data + 2 * kLaneBytes + at));
    }
    wide = past_lane(past_lane(wide) ^ second) ^ third;
  }
  for (; size >= 8; size -= 8, data += 8) wide = _mm_crc32_u64(wide, word_at(data));
  crc = static_cast<std::uint32_t>(wide);
  for (; size > 0; --size, ++data) crc = _mm_crc32_u8(crc, static_cast<std::uint8_t>(*data));
  return crc;
}

}  // namespace

std::uint32_t extend_crc32c(std::uint32_t crc, const char* data, std::size_t size) {
  return ~(has_crc32c_hardware() ? extend_sse42(~crc, data, size)
                                 : extend_portable(~crc, data, size));
}

bool has_crc32c_hardware() {
  static const bool has = __builtin_cpu_supports("sse4.2") != 0;
  return has;
}

#else

std::uint32_t extend_crc32c(std::uint32_t crc, const char* data, std::size_t size) {
  return rocksdb::crc32c::Extend(crc, data, size);
}
bool has_crc32c_hardware() { return false; }

#endif

std::uint32_t masked_crc32c(std::string_view bytes) {
  const std::uint32_t crc = extend_crc32c(0, bytes.data(), bytes.size());
  return ((crc >> 15) | (crc << 17)) + 0xa282ead8u;
}

void check_crc32c() {
  struct Vector {
    const char* text;
    std::size_t size;
    std::uint32_t crc;
  };
  // RFC 3720, B.4, and the usual check value.
  static constexpr char kZeros[32] = {};
  static constexpr Vector kVectors[] = {{"123456789", 9, 0xE3069283u}, {kZeros, 32, 0x8A9136AAu}};
  for (const Vector& vector : kVectors) {
    if (extend_crc32c(0, vector.text, vector.size) != vector.crc) {
      std::fputs("the CRC32C self-test failed on this CPU; aborting to protect stored data\n",
                 stderr);
      std::abort();
    }
  }
}

}  // namespace andyx::files
