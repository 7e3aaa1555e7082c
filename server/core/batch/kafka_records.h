// Reads and writes Kafka's record batch format with magic 2. Pure functions; any thread.
//
//   prefix   i64 base offset | i32 length of the rest | i32 leader epoch
//   fields   i8 magic | u32 CRC32C of the rest | KafkaFields
//   records  varint length | i8 attributes | varint timestamp delta | varint offset delta | key |
//            value | varint headers | headers x { name | value }
//
// Fixed-size integers are big-endian, and varints are zigzag-coded. Keys, names and values begin
// with their length, which is -1 for null. The "body" is everything after the prefix.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "protocol/base/limits.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_builder.h"
#include "protocol/batch/record_decode.h"
#include "server/core/batch/kafka_codecs.h"

namespace andyx::batch {

inline constexpr std::size_t kKafkaPrefixBytes = 16;
inline constexpr std::uint8_t kKafkaMagic = 2;

struct KafkaFields {
  static constexpr std::uint16_t kCodecMask = 0x07;
  static constexpr std::uint16_t kLogAppendTime = 0x08;
  static constexpr std::uint16_t kTransactional = 0x10;
  static constexpr std::uint16_t kControl = 0x20;
  static constexpr std::uint16_t kDeleteHorizon = 0x40;

  std::uint16_t attributes = 0;
  std::int32_t last_offset_delta = 0;
  std::int64_t base_timestamp_ms = -1;
  std::int64_t max_timestamp_ms = -1;
  std::int64_t producer_id = -1;
  std::int16_t producer_epoch = -1;
  std::int32_t base_sequence = -1;
  std::int32_t count = 0;

  KafkaCodec codec() const { return static_cast<KafkaCodec>(attributes & kCodecMask); }
  bool has(std::uint16_t attribute) const { return (attributes & attribute) != 0; }
};

// A body must have at least kKafkaFieldsBytes.
KafkaFields read_kafka_fields(ByteSpan body);
bool kafka_crc_matches(ByteSpan body);
// Writes the magic byte, the fields and the CRC in front of records that are already in place.
void write_kafka_fields(std::span<std::uint8_t> body, const KafkaFields& fields);

// Takes the base offset and the leader epoch from `header`.
void write_kafka_prefix(std::uint8_t* out, const Header& header, std::size_t body_bytes);
// Returns the size of the body that the prefix declares, or a negative number if it is invalid.
std::int64_t declared_kafka_body_bytes(const std::uint8_t* prefix);

struct KafkaRecord {
  std::int64_t timestamp_ms = 0;  // the producer's, also if the batch has kLogAppendTime
  std::int32_t offset_delta = 0;
  std::optional<std::string_view> key;
  std::string_view value;  // may be kNull
};

namespace detail {

// Rejects encodings of more than five bytes, as Kafka's consumer does.
[[gnu::always_inline]] inline bool take_int32(const std::uint8_t*& at, const std::uint8_t* end,
                                              std::int32_t& value) {
  std::uint64_t number = 0;
  const std::uint8_t* const next = get_varint(at, end, number);
  if (next == nullptr || next - at > 5 || number > std::numeric_limits<std::uint32_t>::max())
    return false;
  at = next;
  value = static_cast<std::int32_t>(unzigzag(number));
  return true;
}

[[gnu::always_inline]] inline bool take_nullable(const std::uint8_t*& at, const std::uint8_t* end,
                                                 std::string_view& bytes) {
  std::int32_t size = 0;
  if (!take_int32(at, end, size)) return false;
  if (size >= 0) return take(at, end, static_cast<std::uint64_t>(size), bytes);
  bytes = kNull;
  return size == -1;
}

}  // namespace detail

// Decodes the record at `at`, advances past it, and calls `on_header(name, value)` for each header.
// Returns nullptr, or what is wrong with the record. The native limits on headers apply, except
// that a name can be empty.
template <typename OnHeader>
[[gnu::always_inline]] inline const char* decode_kafka_record(const std::uint8_t*& at,
                                                              const std::uint8_t* records_end,
                                                              std::int64_t base_timestamp_ms,
                                                              KafkaRecord& record,
                                                              OnHeader&& on_header) {
  std::int32_t length = 0;
  if (!detail::take_int32(at, records_end, length) || length <= 0 || length > records_end - at)
    return "it is missing, or its length is invalid";
  const std::uint8_t* const end = at + length;
  ++at;  // no attributes are defined

  std::uint64_t delta = 0;
  at = get_varint(at, end, delta);
  if (at == nullptr) return "its timestamp is invalid";
  record.timestamp_ms = static_cast<std::int64_t>(static_cast<std::uint64_t>(base_timestamp_ms) +
                                                  static_cast<std::uint64_t>(unzigzag(delta)));
  if (!detail::take_int32(at, end, record.offset_delta)) return "its offset delta is invalid";

  std::string_view key;
  if (!detail::take_nullable(at, end, key)) return "the length of its key is invalid";
  record.key = is_null(key) ? std::nullopt : std::optional(key);
  if (!detail::take_nullable(at, end, record.value)) return "the length of its value is invalid";

  std::int32_t headers = 0;
  if (!detail::take_int32(at, end, headers) || headers < 0) return "its header count is invalid";
  if (static_cast<std::uint32_t>(headers) > limits::kMaxHeadersPerMessage)
    return "it exceeds the limit of 1000 headers";
  for (; headers != 0; --headers) {
    std::string_view name, value;
    if (!detail::take_nullable(at, end, name) || !detail::take_nullable(at, end, value))
      return "the length of a header is invalid";
    if (is_null(name)) return "a header has a null name";
    if (name.size() > limits::kMaxHeaderNameBytes)
      return "a header name exceeds the limit of 1024 bytes";
    on_header(name, value);
  }
  return at == end ? nullptr : "unexpected bytes follow its headers";
}

// Appends the encoded `record` to `out`, with an offset delta that is lower by `shift`. The record
// must have been decoded successfully.
void append_shifted_kafka_record(std::vector<std::uint8_t>& out, ByteSpan record,
                                 std::uint32_t shift);

// Builds one uncompressed batch. One thread.
class KafkaBatchWriter {
 public:
  explicit KafkaBatchWriter(std::size_t expected_bytes) { records_.reserve(expected_bytes); }

  // Adds the record, with this timestamp instead of its time.
  void add(const RecordInput& record, std::int64_t timestamp_ms, std::uint32_t offset_delta);

  // Returns the complete batch, with the offsets and the epoch of `header`. Of `fields`, only the
  // attributes and the producer are used.
  SharedBytes finish(const Header& header, KafkaFields fields = {}) const;

 private:
  std::vector<std::uint8_t> records_;
  std::int32_t count_ = 0;
  std::int64_t base_timestamp_ms_ = -1;
  std::int64_t max_timestamp_ms_ = -1;
};

}  // namespace andyx::batch
