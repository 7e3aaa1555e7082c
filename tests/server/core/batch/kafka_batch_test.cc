#include "server/core/batch/kafka_batch.h"

#include <doctest/doctest.h>

#include <limits>

#include "protocol/batch/byte_order.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/batch/mirrored_batches.h"
#include "server/core/batch/views.h"
#include "tests/server/core/batch/kafka_samples.h"

namespace andyx::test {
namespace {

using batch::KafkaFault;

std::optional<KafkaFault> fault_of(const std::string& produced,
                                   const batch::KafkaRules& rules = {}) {
  // An exact allocation lets a sanitizer see reads beyond the end.
  const std::vector<std::uint8_t> exact(produced.begin(), produced.end());
  const auto wrapped = batch::wrap_kafka_batch(exact, rules);
  return wrapped ? std::nullopt : std::optional(wrapped.error().fault);
}

KafkaMessages three_messages() {
  return {{.timestamp_ms = 2'000, .key = "k"},
          {.timestamp_ms = 3'000, .headers = {{"h", "v"}}},
          {.timestamp_ms = 1'000, .value = std::nullopt}};
}

TEST_CASE("a Kafka batch is stored with its bytes unchanged, whatever its codec") {
  for (const Codec codec : kCodecs) {
    CAPTURE(codec);
    const std::string produced = kafka_batch(
        three_messages(), {.codec = codec, .producer_id = 7, .producer_epoch = 2, .sequence = 40});
    const auto wrapped = batch::wrap_kafka_batch(span_of(produced));
    REQUIRE(wrapped);
    CHECK(text_of(wrapped->bytes).substr(batch::kHeaderBytes) == produced.substr(16));
    const auto read = batch::read_header(wrapped->bytes.span());
    REQUIRE(read);
    for (const batch::Header& header : {*read, wrapped->header}) {
      CHECK(batch::verify_checksum(wrapped->bytes.span(), header));
      CHECK(header.is_kafka());
      CHECK(header.count == 3);
      CHECK(header.body_bytes == kafka_records(three_messages()).size());
      CHECK(header.producer_id == 7);
      CHECK(header.producer_epoch == 2);
      CHECK(header.sequence == 40);
      CHECK(header.first_time_us == 2'000'000);
      CHECK(header.last_time_us == 3'000'000);
    }
  }
}

TEST_CASE("a batch without a producer id is not idempotent, whatever its sequence") {
  const auto wrapped =
      batch::wrap_kafka_batch(span_of(kafka_batch({{}}, {.producer_epoch = 0, .sequence = 5})));
  REQUIRE(wrapped);
  CHECK(wrapped->header.producer_id == 0);
  CHECK(wrapped->header.sequence == 0);
}

TEST_CASE("native producers and readers reject version 2, and servers check its kind and flags") {
  const SharedBytes stored = stored_kafka_batch(three_messages());
  CHECK(batch::verify_batch(stored.span()).error().code == ErrorCode::kBadBatch);
  CHECK(batch::BatchReader::open(stored.span()).error().code == ErrorCode::kBadBatch);
  const auto is_readable_with = [&](std::size_t at, auto value) {
    SharedBytes changed = SharedBytes::copy_of(stored.span());
    batch::store(changed.mutable_data() + at, value);
    return batch::read_header(changed.span()).has_value();
  };
  CHECK(is_readable_with(batch::at::kKind, batch::Kind::kKafka));
  for (const auto kind :
       {batch::Kind::kNative, batch::Kind::kSparse, batch::Kind::kGap, batch::Kind::kMarker})
    CHECK_FALSE(is_readable_with(batch::at::kKind, kind));
  for (const auto flag :
       {batch::kFlagAborted, batch::kFlagNoKeys, batch::kFlagMessageIds, batch::kFlagLost})
    CHECK_FALSE(is_readable_with(batch::at::kFlags, flag));
  CHECK_FALSE(is_readable_with(batch::at::kVersion, batch::kVersion));
}

TEST_CASE("a transactional batch needs a transactional request and a producer") {
  const std::string produced = kafka_batch(
      three_messages(), {.producer_id = 7, .producer_epoch = 0, .sequence = 9, .attributes = 0x10});
  CHECK(fault_of(produced) == KafkaFault::kInvalidRecord);
  CHECK_FALSE(batch::wrap_kafka_batch(span_of(kafka_batch(three_messages(), {.attributes = 0x10})),
                                      {.allow_transactional = true}));
  auto wrapped = batch::wrap_kafka_batch(span_of(produced), {.allow_transactional = true});
  REQUIRE(wrapped);
  batch::stamp_transaction(wrapped->bytes, wrapped->header, 0xFFFF'FFFE);
  const batch::Header header = batch::read_header(wrapped->bytes.span()).value();
  CHECK(batch::verify_checksum(wrapped->bytes.span(), header));
  CHECK(header.is_transactional());
  CHECK(header.transaction == 0xFFFF'FFFE);
  CHECK(header.sequence == 9);
}

TEST_CASE("a compacted topic rejects a record without a key, but accepts an empty key") {
  const std::string produced = kafka_batch({{.key = ""}, {}});
  CHECK(batch::wrap_kafka_batch(span_of(produced), {.require_keys = true}).error().record == 1);
}

TEST_CASE("a wrong maximum timestamp is corrected, together with the CRC") {
  for (const std::int64_t wrong_ms : {-1, 2'999, 3'001}) {
    const SharedBytes stored = stored_kafka_batch(three_messages(), {.max_timestamp_ms = wrong_ms});
    CHECK(text_of(*batch::kafka_view(stored.span())) == kafka_batch(three_messages()));
  }
}

TEST_CASE("LogAppendTime replaces every timestamp and keeps both checksums valid") {
  auto wrapped = batch::wrap_kafka_batch(
      span_of(kafka_batch(three_messages(), {.codec = Codec::kLz4})), {.log_append_time = true});
  REQUIRE(wrapped);
  wrapped->header.append_time_us = 9'000'999;
  wrapped->header.main_epoch = 4;
  batch::stamp_log_append_time(wrapped->bytes, wrapped->header);
  CHECK(batch::verify_checksum(wrapped->bytes.span(), *batch::read_header(wrapped->bytes.span())));
  CHECK(wrapped->header.last_time_us == 9'000'000);
  CHECK(text_of(*batch::kafka_view(wrapped->bytes.span())) ==
        kafka_batch(three_messages(), {.codec = Codec::kLz4,
                                       .attributes = 0x08,
                                       .max_timestamp_ms = 9'000,
                                       .leader_epoch = 4}));
  const SharedBytes part = *batch::batch_part(wrapped->bytes, 2, 3);
  for (const SharedBytes& stored : {wrapped->bytes, part})
    CHECK(*batch::first_at_or_after(stored.span(), 2, 0) == batch::TimestampedOffset{2, 9'000, 4});
}

TEST_CASE("every truncation and every changed bit of a batch is rejected") {
  const std::string produced = kafka_batch(three_messages());
  CHECK(fault_of("") == KafkaFault::kInvalidRecord);
  for (std::size_t size = 1; size < produced.size(); ++size)
    CHECK(fault_of(produced.substr(0, size)) == KafkaFault::kCorrupt);
  for (std::size_t bit = std::size_t{17} * 8; bit < produced.size() * 8; ++bit) {
    std::string changed = produced;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ (1 << bit % 8));
    CHECK(fault_of(changed) == KafkaFault::kCorrupt);
  }
}

TEST_CASE("intact batches that are not supported get the fault that Kafka clients expect") {
  const auto fault_with = [](const KafkaShape& shape) {
    return fault_of(kafka_batch(three_messages(), shape));
  };
  for (const std::uint16_t attribute : {0x08, 0x10, 0x20, 0x40})
    CHECK(fault_with({.attributes = attribute}) == KafkaFault::kInvalidRecord);
  for (const std::uint16_t codec : {5, 6, 7})
    CHECK(fault_with({.attributes = codec}) == KafkaFault::kUnsupportedCompression);
  for (const std::int32_t count : {-1, 0, 2, 4})
    CHECK(fault_with({.count = count}) == KafkaFault::kInvalidRecord);
  CHECK(fault_with({.count = std::numeric_limits<std::int32_t>::max()}) == KafkaFault::kTooLarge);
  CHECK(fault_with({.producer_id = 7, .producer_epoch = 0}) == KafkaFault::kInvalidRecord);
  CHECK(fault_with({.producer_id = 7, .sequence = 0}) == KafkaFault::kInvalidRecord);
  CHECK(fault_of(kafka_batch({{}}, {.codec = Codec::kZstd}), {.allow_zstd = false}) ==
        KafkaFault::kUnsupportedCompression);
  CHECK(fault_of(kafka_batch({{}}) + kafka_batch({{}})) == KafkaFault::kInvalidRecord);
  std::string old_format = kafka_batch({{}});
  old_format[16] = 1;
  CHECK(fault_of(old_format) == KafkaFault::kInvalidRecord);
}

TEST_CASE("malformed records are rejected, and the first one is named") {
  const std::string first = kafka_records({{}});
  const std::string start = '\0' + kafka_varint(0) + kafka_varint(1);
  const std::string null = kafka_varint(-1), none = kafka_varint(0);
  const auto wrap_with_second = [&](const std::string& second) {
    return batch::wrap_kafka_batch(
        span_of(kafka_batch_around(first + kafka_bytes(second), {{}, {}})));
  };
  REQUIRE(wrap_with_second(start + null + null + none));
  const std::vector<std::string> malformed = {
      "",
      '\0' + none + kafka_varint(2) + null + null + none,  // a gap in the offsets
      start + kafka_varint(-2) + null + none,
      start + null + kafka_varint(2) + none,
      start + null + null + null,
      start + null + null + none + "x",
      start + null + null + kafka_varint(1) + null + null,  // a null header name
      start + null + null + std::string("\x80\x80\x80\x80\x80", 5) +
          none,  // six bytes for an int32
  };
  for (const std::string& second : malformed) {
    const auto wrapped = wrap_with_second(second);
    REQUIRE_FALSE(wrapped);
    CHECK(wrapped.error().fault == KafkaFault::kInvalidRecord);
    CHECK(wrapped.error().record == 1);
  }
}

TEST_CASE("headers that native clients could not read are rejected") {
  const auto fault_with = [](const std::string& name, std::size_t count = 1) {
    KafkaMessage message;
    message.headers.assign(count, {name, std::nullopt});
    return fault_of(kafka_batch({message}));
  };
  CHECK_FALSE(fault_with(std::string(1'024, 'n'), 1'000));
  CHECK_FALSE(fault_with("é€𝄞"));
  CHECK_FALSE(fault_with(""));
  CHECK(fault_with("n", 1'001) == KafkaFault::kInvalidRecord);
  CHECK(fault_with(std::string(1'025, 'n')) == KafkaFault::kInvalidRecord);
  for (const char* name : {"\x80", "\xC3", "\xC0\x80", "\xED\xA0\x80", "\xF4\x90\x80\x80", "\xFF"})
    CHECK(fault_with(name) == KafkaFault::kInvalidRecord);
}

TEST_CASE("the size limits apply to the message before compression and to the batch after it") {
  const std::string produced =
      kafka_batch({{.key = "k", .value = std::string(997, 'v'), .headers = {{"h", "v"}}}},
                  {.codec = Codec::kGzip});
  CHECK_FALSE(fault_of(produced, {.max_message_bytes = 1'000, .max_batch_bytes = produced.size()}));
  CHECK(fault_of(produced, {.max_message_bytes = 999}) == KafkaFault::kTooLarge);
  CHECK(fault_of(produced, {.max_batch_bytes = produced.size() - 1}) == KafkaFault::kTooLarge);
  CHECK(fault_of(kafka_batch(KafkaMessages(2, {.value = std::string(5 * limits::kMiB, 'v')}))) ==
        KafkaFault::kTooLarge);
}

TEST_CASE("decompression stops at its limit, for every codec") {
  KafkaMessages messages(5, {.value = std::string(6 * limits::kMiB, 'v')});
  messages.back().value->append(batch::kMaxKafkaRecordsBytes - kafka_records(messages).size(), 'v');
  messages.back().value->resize(messages.back().value->size() - 1'000);
  messages.front().value->append(1'000, 'v');
  const std::string records = kafka_records(messages);
  REQUIRE(records.size() == batch::kMaxKafkaRecordsBytes);
  for (const Codec codec : kCodecs) {
    if (codec == Codec::kNone) continue;
    CAPTURE(codec);
    CHECK_FALSE(
        fault_of(kafka_batch_around(compressed(codec, records), messages, {.codec = codec})));
    CHECK(fault_of(kafka_batch_around(compressed(codec, records + 'x'), messages,
                                      {.codec = codec})) == KafkaFault::kTooLarge);
  }
}

TEST_CASE("truncated or extended compressed data is rejected, and does not affect the next batch") {
  const KafkaMessages messages = three_messages();
  for (const Codec codec : kCodecs) {
    CAPTURE(codec);
    const std::string data = compressed(codec, kafka_records(messages));
    for (std::size_t size = 0; size < data.size(); ++size) {
      CHECK(fault_of(kafka_batch_around(data.substr(0, size), messages, {.codec = codec})));
      CHECK_FALSE(fault_of(kafka_batch_around(data, messages, {.codec = codec})));
    }
    CHECK(fault_of(kafka_batch_around(data + 'x', messages, {.codec = codec})) ==
          KafkaFault::kInvalidRecord);
  }
}

TEST_CASE("LZ4 with linked blocks is rejected, because Java consumers cannot read it") {
  const KafkaMessages messages = {{.value = std::string(200'000, 'v')}};
  CHECK(fault_of(kafka_batch_around(lz4_frame(kafka_records(messages), LZ4F_blockLinked), messages,
                                    {.codec = Codec::kLz4})) == KafkaFault::kInvalidRecord);
}

TEST_CASE("LZ4 with an empty block before its data is rejected") {
  std::string frame = lz4_frame(kafka_records(three_messages()), LZ4F_blockIndependent);
  frame.insert(7, "\0\0\0\x80", 4);
  CHECK(fault_of(kafka_batch_around(frame, three_messages(), {.codec = Codec::kLz4})) ==
        KafkaFault::kInvalidRecord);
}

TEST_CASE("a Zstd window may have at most 128 MiB") {
  const KafkaMessages messages = {{.value = "v"}};
  const std::string records = kafka_records(messages);
  for (const int window_log : {27, 28}) {
    std::string frame("\x28\xB5\x2F\xFD\0", 5);
    frame += {static_cast<char>((window_log - 10) << 3), static_cast<char>(records.size() << 3 | 1),
              0, 0};
    const auto sent = kafka_batch_around(frame + records, messages, {.codec = Codec::kZstd});
    CHECK(batch::wrap_kafka_batch(span_of(sent)).has_value() == (window_log == 27));
  }
}

TEST_CASE("whatever is accepted after random changes to the records can be read natively") {
  auto random = seeded_generator();
  std::size_t accepted = 0;
  for (int round = 0; round < 3'000; ++round) {
    const Codec codec = kCodecs[random() % std::size(kCodecs)];
    std::string data = compressed(codec, kafka_records(three_messages()));
    data[random() % data.size()] = static_cast<char>(random());
    const auto wrapped = batch::wrap_kafka_batch(
        span_of(kafka_batch_around(data, three_messages(), {.codec = codec})));
    if (!wrapped) continue;
    ++accepted;
    const auto view = batch::native_view(wrapped->bytes);
    REQUIRE(view);
    CHECK(batch::verify_batch(view->front().span()));
  }
  CHECK(accepted > 0);
}

TEST_CASE("timestamps saturate in microseconds, and times round down to milliseconds") {
  constexpr auto kMax = std::numeric_limits<std::int64_t>::max();
  constexpr auto kMin = std::numeric_limits<std::int64_t>::min();
  CHECK(batch::time_of_timestamp(-1) == -1'000);
  CHECK(batch::time_of_timestamp(kMax / 1'000 + 1) == kMax);
  CHECK(batch::time_of_timestamp(kMin) == kMin);
  CHECK(batch::timestamp_of_time(1'999) == 1);
  CHECK(batch::timestamp_of_time(-1) == -1);
  CHECK(batch::timestamp_of_time(-1'000) == -1);
}

// ---- Mirrored batches ----

// Returns a batch of three offsets at offset 10, whose records have these offset deltas.
std::string compacted_kafka_batch(std::initializer_list<int> deltas) {
  std::string records;
  for (const int delta : deltas) {
    records += kafka_bytes('\0' + kafka_varint(0) + kafka_varint(delta) + kafka_bytes("k") +
                           kafka_bytes("v") + kafka_varint(0));
  }
  std::string bytes = kafka_batch_around(records, three_messages(), {.base_offset = 10});
  constexpr std::size_t kCrcAt = 17, kCoveredAt = 21, kCountAt = 57;
  bytes.replace(kCountAt, 4, big_endian(static_cast<std::int32_t>(deltas.size())));
  const std::uint32_t crc =
      files::extend_crc32c(0, bytes.data() + kCoveredAt, bytes.size() - kCoveredAt);
  return bytes.replace(kCrcAt, 4, big_endian(crc));
}

ErrorCode mirror_error(const std::string& batches, Offset from, Offset to) {
  const std::vector<std::uint8_t> exact(batches.begin(), batches.end());
  const auto wrapped = batch::wrap_mirrored_batches(exact, from, to);
  return wrapped ? ErrorCode::kOk : wrapped.error().code;
}

TEST_CASE("a mirrored batch keeps its records and its timestamp type, and loses its producer") {
  constexpr std::uint16_t kLogAppendTime = 0x08, kTransactional = 0x10;
  for (const Codec codec : kCodecs) {
    KafkaShape shape{.codec = codec, .attributes = kLogAppendTime, .max_timestamp_ms = 77};
    const std::string expected = kafka_batch(three_messages(), shape);
    shape.producer_id = shape.sequence = shape.producer_epoch = 5;
    shape.attributes |= kTransactional;
    const auto wrapped =
        batch::wrap_mirrored_batches(span_of(kafka_batch(three_messages(), shape)), 0, 3).value();
    REQUIRE(wrapped.size() == 1);
    CHECK(text_of(wrapped[0].bytes).substr(batch::kHeaderBytes) == expected.substr(16));
    CHECK(wrapped[0].header.producer_id == 0);
    CHECK(wrapped[0].header.flags == 0);
    CHECK(wrapped[0].header.last_time_us == 77'000);
    CHECK(wrapped[0].header.append_time_us == 77'000);
  }
}

TEST_CASE("only a mirrored batch can lack records, whose offsets must still rise within it") {
  const auto wrapped =
      batch::wrap_mirrored_batches(span_of(compacted_kafka_batch({1})), 0, 13).value();
  CHECK(wrapped.at(0).header.base_offset == 10);
  CHECK(batch::read_header(wrapped.at(0).bytes.span())->removed == 2);
  CHECK(batch::wrap_mirrored_batches(span_of(compacted_kafka_batch({})), 11, 12)->empty());
  CHECK(mirror_error(compacted_kafka_batch({0, 2}), 0, 13) == ErrorCode::kOk);
  CHECK(fault_of(compacted_kafka_batch({0, 2})) == KafkaFault::kInvalidRecord);
  CHECK(mirror_error(compacted_kafka_batch({1, 1}), 0, 99) == ErrorCode::kBadBatch);
  CHECK(mirror_error(compacted_kafka_batch({-1}), 0, 99) == ErrorCode::kBadBatch);
  CHECK(mirror_error(compacted_kafka_batch({3}), 0, 99) == ErrorCode::kBadBatch);
  CHECK(mirror_error(compacted_kafka_batch({0, 1, 2, 3}), 0, 99) == ErrorCode::kBadBatch);
}

TEST_CASE("mirrored batches must be whole, in order, and within the limits of a request") {
  constexpr ErrorCode kInvalid = ErrorCode::kBadArgument;
  const std::string one = compacted_kafka_batch({1});
  for (std::size_t size = 1; size < one.size(); ++size)
    CHECK(mirror_error(one.substr(0, size), 0, 99) == kInvalid);
  CHECK(mirror_error(one + one, 0, 99) == kInvalid);
  CHECK(mirror_error(one, 11, 99) == kInvalid);
  CHECK(mirror_error(one, 0, 12) == kInvalid);
  CHECK(mirror_error(kafka_batch(three_messages(), {.base_offset = kNoOffset}), 0, 9) == kInvalid);
  CHECK(mirror_error("", 1, 0) == kInvalid);
  CHECK(mirror_error("", batch::kMaxMirroredEnd - 1, batch::kMaxMirroredEnd) == ErrorCode::kOk);
  CHECK(mirror_error("", batch::kMaxMirroredEnd, batch::kMaxMirroredEnd + 1) == kInvalid);
  const std::string empty = compacted_kafka_batch({});
  std::string many;
  for (std::size_t i = 0; i < batch::kMaxMirroredBatches; ++i) many += empty;
  CHECK(mirror_error(many, 0, 99) == ErrorCode::kOk);
  CHECK(mirror_error(many + one, 0, 99) == kInvalid);
}

}  // namespace
}  // namespace andyx::test
