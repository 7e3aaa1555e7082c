#include "server/core/batch/views.h"

#include <doctest/doctest.h>

#include "protocol/batch/batch_builder.h"
#include "protocol/batch/lost_batch.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/kafka_records.h"
#include "tests/server/core/batch/kafka_samples.h"

namespace andyx::test {
namespace {

Nullable nullable_of(std::string_view bytes) {
  return batch::is_null(bytes) ? std::nullopt : Nullable(bytes);
}

// Checks that the batches are valid and consecutive from `offset` on, and returns their messages.
KafkaMessages read_natively(const Result<std::vector<SharedBytes>>& batches, Offset offset) {
  REQUIRE(batches);
  KafkaMessages messages;
  for (const SharedBytes& bytes : *batches) {
    REQUIRE(batch::verify_batch(bytes.span()));
    const auto reader = batch::BatchReader::open(bytes.span());
    CHECK(reader->header().base_offset == offset + messages.size());
    CHECK(reader->header().append_time_us == kKafkaAppendTimeUs);
    batch::Record record;
    for (std::uint32_t i = 0; i < reader->count(); ++i) {
      REQUIRE(reader->read(i, record));
      KafkaMessage& message = messages.emplace_back();
      message.timestamp_ms = record.time_us / 1'000;
      if (record.key) message.key = *record.key;
      message.value = nullable_of(record.payload);
      for (const auto& [name, value] : record.headers)
        message.headers.emplace_back(name, nullable_of(value));
    }
  }
  return messages;
}

TEST_CASE("random Kafka batches survive the way to the native format and back") {
  auto random = seeded_generator();
  for (int round = 0; round < 200; ++round) {
    const KafkaMessages messages = random_kafka_messages(random);
    KafkaShape shape{.codec = kCodecs[random() % std::size(kCodecs)],
                     .base_offset = random() >> 8,
                     .leader_epoch = 3};
    const SharedBytes stored = stored_kafka_batch(messages, shape);
    CHECK(text_of(*batch::kafka_view(stored.span())) == kafka_batch(messages, shape));
    CHECK(batch::kafka_view_uses_zstd(stored.span(), *batch::read_header(stored.span())) ==
          (shape.codec == Codec::kZstd));

    const auto native = batch::native_view(stored);
    CHECK(read_natively(native, shape.base_offset) == messages);
    REQUIRE(native->size() == 1);
    shape.codec = Codec::kNone;
    CHECK(text_of(*batch::kafka_view(native->front().span())) == kafka_batch(messages, shape));
  }
}

TEST_CASE("a batch that needs no conversion is its own native view") {
  batch::BatchBuilder builder;
  REQUIRE(builder.add({.payload = batch::kNull}));
  for (const SharedBytes& stored : {builder.build({}), batch::make_lost_batches(0, 5, 1, 0)[0]})
    CHECK(batch::native_view(stored)->front().data() == stored.data());
}

TEST_CASE("a batch that decompresses beyond the native limit is split") {
  KafkaMessages messages(20, {.value = std::string(900'000, 'v')});
  messages[2].value = std::string(limits::kMaxMessageBytes, 'w');
  const SharedBytes stored =
      stored_kafka_batch(messages, {.codec = Codec::kZstd, .base_offset = 100});
  const auto all = batch::native_view(stored);
  CHECK(read_natively(all, 100) == messages);
  REQUIRE(all->size() > 3);

  const auto one = batch::native_view(stored, {.from = 104, .max_bytes = 1});
  REQUIRE(one->size() == 1);
  CHECK(text_of(one->front()) == text_of((*all)[2]));
}

TEST_CASE("empty records count toward the size of a native batch") {
  constexpr std::size_t kRecords = 100'000;
  const SharedBytes stored = stored_kafka_batch(KafkaMessages(kRecords, {.key = "", .value = ""}),
                                                {.codec = Codec::kZstd});
  const auto parts = batch::native_view(stored);
  REQUIRE(parts);
  CHECK(parts->size() == 2);
  for (const SharedBytes& part : *parts) CHECK(batch::verify_batch(part.span()));
  CHECK(batch::read_header(parts->back().span())->end_offset() == kRecords);
}

TEST_CASE("a lost batch becomes a Kafka batch that covers its offsets and has no records") {
  const SharedBytes lost = batch::make_lost_batches(10, 15, 2, 1'000)[0];
  const std::string view = text_of(*batch::kafka_view(lost.span()));
  REQUIRE(view.size() == 61);
  CHECK(batch::kafka_view_bytes(*batch::read_header(lost.span())) == 61);
  CHECK(view.substr(0, 17) == big_endian<std::int64_t>(10) + big_endian(49) + big_endian(2) + '\2');
  CHECK(view.substr(17, 4) == big_endian(files::extend_crc32c(0, view.data() + 21, 40)));
  CHECK(view.substr(23, 4) == big_endian(4));  // the last offset delta
  CHECK(view.substr(57) == big_endian(0));     // the number of records
}

TEST_CASE("the pieces of a fetch are the Kafka views, and share the bytes of large batches") {
  const SharedBytes small = stored_kafka_batch({{}});
  const SharedBytes large = stored_kafka_batch({{.value = std::string(5'000, 'v')}});
  const SharedBytes native = batch::native_view(small)->front();
  const std::vector<SharedBytes> stored = {small, small, large, large, native, small};
  const auto pieces = batch::fetch_pieces(batch::Runs(stored));
  REQUIRE(pieces);
  std::string sent, expected;
  for (const SharedBytes& piece : *pieces) sent += text_of(piece);
  for (const SharedBytes& bytes : stored) expected += text_of(*batch::kafka_view(bytes.span()));
  CHECK(sent == expected);
  REQUIRE(pieces->size() == 6);
  CHECK((*pieces)[1].data() == large.data() + batch::kHeaderBytes);
  CHECK(batch::fetch_pieces({})->empty());
}

TEST_CASE("thousands of batches of 1 KB are sent as a few pieces") {
  const SharedBytes one = stored_kafka_batch({{.value = std::string(1'024, 'v')}});
  const std::string view = text_of(*batch::kafka_view(one.span()));
  const auto pieces = batch::fetch_pieces(batch::Runs(std::vector(2'000, one)));
  REQUIRE(pieces);
  CHECK(pieces->size() <= 5);
  std::string sent, expected;
  for (const SharedBytes& piece : *pieces) sent += text_of(piece);
  for (int i = 0; i < 2'000; ++i) expected += view;
  CHECK((sent == expected));
}

TEST_CASE("a marker is a control batch for Kafka consumers, and a gap for native readers") {
  for (const bool aborted : {false, true}) {
    const batch::Marker marker{.producer_id = 7,
                               .producer_epoch = 3,
                               .transaction_number = 12,
                               .aborted = aborted,
                               .time_us = 5'000'999};
    SharedBytes stored = batch::make_marker(marker);
    batch::patch_server_fields(stored.mutable_data(), 2, 40, kKafkaAppendTimeUs);
    const batch::Header header = batch::read_header(stored.span()).value();
    CHECK(batch::marker_of(header) == marker);
    CHECK_FALSE(header.is_filler());
    CHECK_FALSE(batch::verify_batch(stored.span()));

    const std::string expected = kafka_batch({{.timestamp_ms = 5'000,
                                               .key = big_endian(aborted ? 0 : 1),
                                               .value = std::string(6, '\0')}},
                                             {.producer_id = 7,
                                              .producer_epoch = 3,
                                              .attributes = 0x30,
                                              .base_offset = 40,
                                              .leader_epoch = 2});
    CHECK(text_of(*batch::kafka_view(stored.span())) == expected);
    CHECK(batch::kafka_view_bytes(header) == expected.size());
    CHECK(text_of(batch::native_view(stored)->at(0)) ==
          text_of(batch::make_gap(40, 41, 2, kKafkaAppendTimeUs)));
    CHECK_FALSE(batch::first_with_max_timestamp(stored.span(), 0).value());
  }
}

TEST_CASE("the largest gap is a Kafka batch that covers its offsets and has no records") {
  const SharedBytes gap = batch::make_gap(5, 5 + Offset{batch::kMaxGapOffsets}, 2, 0);
  CHECK(batch::read_header(gap.span())->is_filler());
  const SharedBytes view = *batch::kafka_view(gap.span());
  const ByteSpan body = view.span().subspan(batch::kKafkaPrefixBytes);
  CHECK(batch::kafka_crc_matches(body));
  CHECK(batch::read_kafka_fields(body).last_offset_delta == 0x7FFF'FFFE);
  CHECK(batch::read_kafka_fields(body).count == 0);
}

TEST_CASE("a damaged batch has no native view") {
  SharedBytes stored = stored_kafka_batch({{}});
  stored.mutable_data()[stored.size() - 2] ^= 1;
  CHECK(batch::native_view(stored).error().code == ErrorCode::kBadChecksum);
}

}  // namespace
}  // namespace andyx::test
