// Builds Kafka record batches as a client would, independently of the server's writer.
#pragma once

#include <doctest/doctest.h>
#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "server/core/batch/kafka_batch.h"
#include "storage/files/crc32c.h"
#include "tests/seed.h"

namespace andyx::test {

using Nullable = std::optional<std::string>;

struct KafkaMessage {
  std::int64_t timestamp_ms = 1'700'000'000'000;
  Nullable key;
  Nullable value = "value";
  std::vector<std::pair<std::string, Nullable>> headers;

  bool operator==(const KafkaMessage&) const = default;
};
using KafkaMessages = std::vector<KafkaMessage>;

enum class Codec : std::uint8_t { kNone, kGzip, kRawSnappy, kXerialSnappy, kLz4, kZstd };
inline constexpr Codec kCodecs[] = {Codec::kNone,         Codec::kGzip, Codec::kRawSnappy,
                                    Codec::kXerialSnappy, Codec::kLz4,  Codec::kZstd};

struct KafkaShape {
  Codec codec = Codec::kNone;
  std::int64_t producer_id = -1;
  std::int16_t producer_epoch = -1;
  std::int32_t sequence = -1;
  std::uint16_t attributes = 0;  // other than the codec
  std::optional<std::int64_t> max_timestamp_ms;
  std::optional<std::int32_t> count;
  Offset base_offset = 0;
  std::int32_t leader_epoch = -1;
};

inline ByteSpan span_of(std::string_view bytes) {
  return {reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()};
}

inline std::string text_of(const SharedBytes& bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

template <typename T>
std::string big_endian(T value) {
  std::string out;
  for (int shift = 8 * static_cast<int>(sizeof(T) - 1); shift >= 0; shift -= 8)
    out.push_back(static_cast<char>(value >> shift));
  return out;
}

inline std::string kafka_varint(std::int64_t value) {
  std::string out;
  auto rest = static_cast<std::uint64_t>(value) * 2 ^ (value < 0 ? ~std::uint64_t{0} : 0);
  for (; rest > 127; rest /= 128) out.push_back(static_cast<char>(128 + rest % 128));
  return out + static_cast<char>(rest);
}

inline std::string kafka_bytes(const Nullable& bytes) {
  return bytes ? kafka_varint(std::ssize(*bytes)) + *bytes : kafka_varint(-1);
}

inline std::string kafka_records(const KafkaMessages& messages) {
  std::string out;
  std::int64_t index = 0;
  for (const KafkaMessage& message : messages) {
    std::string record = '\0' + kafka_varint(message.timestamp_ms - messages[0].timestamp_ms) +
                         kafka_varint(index++) + kafka_bytes(message.key) +
                         kafka_bytes(message.value) + kafka_varint(std::ssize(message.headers));
    for (const auto& [name, value] : message.headers)
      record += kafka_bytes(name) + kafka_bytes(value);
    out += kafka_bytes(record);
  }
  return out;
}

inline std::string gzipped(std::string plain) {
  z_stream stream{};
  REQUIRE(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, 16 + MAX_WBITS, 8, 0) == Z_OK);
  std::string out(deflateBound(&stream, plain.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(plain.data());
  stream.avail_in = static_cast<uInt>(plain.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  REQUIRE(deflate(&stream, Z_FINISH) == Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

inline std::string lz4_frame(std::string_view plain, LZ4F_blockMode_t mode) {
  LZ4F_preferences_t preferences{};
  preferences.frameInfo.blockMode = mode;
  std::string out(LZ4F_compressFrameBound(plain.size(), &preferences), '\0');
  out.resize(LZ4F_compressFrame(out.data(), out.size(), plain.data(), plain.size(), &preferences));
  return out;
}

inline std::string compressed(Codec codec, std::string_view plain) {
  constexpr std::size_t kXerialBlockBytes = 32'768;
  std::string out;
  switch (codec) {
    case Codec::kNone:
      return std::string(plain);
    case Codec::kGzip:
      return gzipped(std::string(plain));
    case Codec::kRawSnappy:
      snappy::Compress(plain.data(), plain.size(), &out);
      break;
    case Codec::kXerialSnappy:
      out = std::string("\x82SNAPPY") + '\0' + big_endian(1) + big_endian(1);
      for (std::size_t at = 0; at < plain.size(); at += kXerialBlockBytes) {
        const std::string block =
            compressed(Codec::kRawSnappy, plain.substr(at, kXerialBlockBytes));
        out += big_endian(static_cast<std::int32_t>(block.size())) + block;
      }
      break;
    case Codec::kLz4:
      return lz4_frame(plain, LZ4F_blockIndependent);
    case Codec::kZstd:
      out.resize(ZSTD_compressBound(plain.size()));
      out.resize(ZSTD_compress(out.data(), out.size(), plain.data(), plain.size(), 1));
      break;
  }
  return out;
}

// Returns a batch with the fields of `messages` and a correct CRC, but with any bytes as records.
inline std::string kafka_batch_around(const std::string& records, const KafkaMessages& messages,
                                      const KafkaShape& shape = {}) {
  constexpr std::uint16_t kCodecNumbers[] = {0, 1, 2, 2, 3, 4};
  const std::int32_t count = shape.count.value_or(static_cast<std::int32_t>(messages.size()));
  const std::int64_t max_ms =
      std::ranges::max_element(messages, {}, &KafkaMessage::timestamp_ms)->timestamp_ms;
  const std::string covered =
      big_endian<std::uint16_t>(shape.attributes | kCodecNumbers[std::to_underlying(shape.codec)]) +
      big_endian(count - 1) + big_endian(messages[0].timestamp_ms) +
      big_endian(shape.max_timestamp_ms.value_or(max_ms)) + big_endian(shape.producer_id) +
      big_endian(shape.producer_epoch) + big_endian(shape.sequence) + big_endian(count) + records;
  const std::string rest = big_endian(shape.leader_epoch) + '\2' +
                           big_endian(files::extend_crc32c(0, covered.data(), covered.size())) +
                           covered;
  return big_endian(shape.base_offset) + big_endian(static_cast<std::int32_t>(rest.size())) + rest;
}

inline std::string kafka_batch(const KafkaMessages& messages, const KafkaShape& shape = {}) {
  return kafka_batch_around(compressed(shape.codec, kafka_records(messages)), messages, shape);
}

inline constexpr TimeUs kKafkaAppendTimeUs = 1'800'000'000'123'456;

// Returns the batch as a log holds it, at the offset and in the epoch of `shape`.
inline SharedBytes stored_kafka_batch(const KafkaMessages& messages, const KafkaShape& shape = {}) {
  auto wrapped = batch::wrap_kafka_batch(span_of(kafka_batch(messages, shape)));
  if (!wrapped) FAIL(wrapped.error().message);
  batch::patch_server_fields(wrapped->bytes.mutable_data(),
                             static_cast<MainEpoch>(shape.leader_epoch), shape.base_offset,
                             kKafkaAppendTimeUs);
  return std::move(wrapped->bytes);
}

inline std::mt19937_64 seeded_generator() { return std::mt19937_64(andyx::test::printed_seed()); }

inline KafkaMessages random_kafka_messages(std::mt19937_64& random) {
  const auto bytes = [&]() -> Nullable {
    constexpr std::size_t kSizes[] = {0, 1, 63, 64, 126, 127, 128, 9'000};
    if (random() % 4 == 0) return std::nullopt;
    std::string text(kSizes[random() % std::size(kSizes)], static_cast<char>(random()));
    if (!text.empty()) text[random() % text.size()] = static_cast<char>(random());
    return text;
  };
  KafkaMessages messages(1 + random() % 80);
  for (KafkaMessage& message : messages) {
    message.timestamp_ms = random() % 20 == 0
                               ? -1
                               : message.timestamp_ms + static_cast<std::int64_t>(random() % 5'000);
    message.key = bytes();
    message.value = bytes();
    while (random() % 3 == 0)
      message.headers.emplace_back(random() % 2 == 0 ? "h" : "größe", bytes());
  }
  return messages;
}

}  // namespace andyx::test
