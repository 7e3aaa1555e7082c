#include "andyx/message_batch.h"

#include <doctest/doctest.h>
#include <malloc.h>

#include <algorithm>
#include <random>
#include <string>

#include "protocol/batch/batch_builder.h"
#include "protocol/batch/lost_batch.h"
#include "tests/seed.h"

namespace andyx::client {
namespace {

// Messages "m<offset>" from `base` on.
SharedBytes batch_at(Offset base, std::uint32_t count,
                     Compression compression = Compression::kNone) {
  batch::BatchBuilder builder(compression);
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::string payload = "m" + std::to_string(base + i);
    REQUIRE(builder.add({.key = "k", .payload = payload, .headers = {}, .time_us = 1'000}));
  }
  auto bytes = builder.build({});
  batch::patch_server_fields(bytes.mutable_data(), 1, base, 77);
  return bytes;
}

SharedBytes joined(const std::vector<SharedBytes>& pieces) {
  std::vector<std::uint8_t> all;
  for (const auto& piece : pieces) all.insert(all.end(), piece.span().begin(), piece.span().end());
  return SharedBytes::copy_of(all);
}

std::vector<Offset> offsets_of(MessageBatch& batch) {
  std::vector<Offset> offsets;
  Message message;
  while (batch.next(message)) {
    CHECK(message.payload == "m" + std::to_string(message.offset));
    CHECK(message.append_time_us == 77);
    offsets.push_back(message.offset);
  }
  CHECK(batch.status().has_value());
  return offsets;
}

}  // namespace

TEST_CASE("only the messages of the ranges are handed out, over the ends of batches") {
  const auto bytes = joined({batch_at(10, 5), batch_at(15, 3, Compression::kLz4), batch_at(40, 2)});
  auto batch = MessageBatch::open(3, bytes, {{12, 12}, {14, 16}, {41, 41}});
  REQUIRE(batch.has_value());
  CHECK(batch->count() == 5);
  CHECK(offsets_of(*batch) == std::vector<Offset>{12, 14, 15, 16, 41});
  batch->rewind();
  CHECK(offsets_of(*batch).size() == 5);
}

TEST_CASE("plain messages among others are built and handed out as any of them") {
  const auto seed = andyx::test::printed_seed();
  std::mt19937 random(seed);
  const std::string text(300, 'x');
  const Header header{"name", "value"};
  batch::BatchBuilder quick, general;
  int plain = 0;
  for (int trial = 0; trial < 100; ++trial) {
    std::vector<batch::RecordInput> sent(1 + random() % 60);
    for (auto& one : sent) {
      one.payload =
          std::string_view(text).substr(0, random() % 2 == 0 ? random() % 4 : random() % 300);
      one.time_us = TimeUs{1'000'000} + (static_cast<std::int32_t>(random()) >> random() % 32);
      if (trial % 2 == 0 && random() % 4 != 0)
        one.key = std::string_view(text).substr(0, random() % 140);
      if (random() % 10 == 0) one.headers = {&header, 1};
      if (random() % 200 == 0) one.deliver_at_us = 5;
      const std::size_t before = general.size_bytes();
      REQUIRE(general.add(one));
      const bool may = one.headers.empty() && one.deliver_at_us == 0;
      if (const std::size_t grown = may ? quick.add_plain(one.key, one.payload, one.time_us) : 0) {
        ++plain;
        REQUIRE(grown == general.size_bytes() - before);
      } else {
        REQUIRE(quick.add(one));
      }
    }
    const SharedBytes bytes = quick.build({});
    REQUIRE(std::ranges::equal(bytes.span(), general.build({}).span()));
    const Offset first = random() % sent.size();
    auto batch = MessageBatch::open(0, bytes, {{first, sent.size() - 1}}).value();
    Message got;
    for (Offset offset = first; offset < sent.size(); ++offset) {
      const auto& one = sent[offset];
      REQUIRE(batch.next(got));
      REQUIRE(std::tuple(got.offset, got.time_us, got.key, got.payload, got.headers.size(),
                         got.deliver_at_us) == std::tuple(offset, one.time_us, one.key, one.payload,
                                                          one.headers.size(), one.deliver_at_us));
    }
    CHECK_FALSE(batch.next(got));
  }
  CHECK(plain > 1'000);
}

TEST_CASE("a message that is announced in a lost batch is an error") {
  auto batch = MessageBatch::open(0, joined(batch::make_lost_batches(10, 15, 1, 77)), {{12, 12}});
  REQUIRE(batch.has_value());
  Message message;
  CHECK_FALSE(batch->next(message));
  CHECK(batch->status().error().code == ErrorCode::kBadBatch);
}

TEST_CASE("a redelivered message before newer ones, from a batch that comes twice") {
  const auto bytes = joined({batch_at(10, 5), batch_at(20, 2), batch_at(10, 5)});
  auto batch =
      MessageBatch::open(0, bytes, {{11, 11}, {20, 21}, {13, 13}}, {{13, 4, 900}, {11, 1, 700}});
  REQUIRE(batch.has_value());
  Message message;
  using Seen = std::tuple<Offset, std::uint32_t, TimeUs>;
  std::vector<Seen> seen;
  while (batch->next(message))
    seen.emplace_back(message.offset, message.delivery_count, message.first_delivered_us);
  CHECK(seen == std::vector<Seen>{{11, 2, 700}, {20, 1, 0}, {21, 1, 0}, {13, 5, 900}});
}

TEST_CASE("a batch moves together with its views") {
  auto opened = MessageBatch::open(0, batch_at(0, 100, Compression::kZstd), {{0, 99}});
  REQUIRE(opened.has_value());
  MessageBatch moved = std::move(*opened);
  CHECK(offsets_of(moved).size() == 100);
}

TEST_CASE("of many compressed batches one is decompressed at a time") {
  constexpr std::size_t kEach = 4'000'000, kBatches = 30;
  const std::string payload(kEach, 'x');
  std::vector<SharedBytes> pieces;
  for (Offset base = 0; base < kBatches; ++base) {
    batch::BatchBuilder builder(Compression::kZstd);
    REQUIRE(builder.add({.payload = payload}));
    pieces.push_back(builder.build({}));
    batch::patch_server_fields(pieces.back().mutable_data(), 1, base, 77);
  }
  const auto in_use = [] {
    const struct mallinfo2 info = ::mallinfo2();
    return info.uordblks + info.hblkhd;
  };
  const std::size_t before = in_use();
  auto batch = MessageBatch::open(0, joined(pieces), {{0, kBatches - 1}});
  REQUIRE(batch.has_value());
  Message message;
  std::size_t most = 0;
  for (std::size_t read = 0; read < kBatches; ++read) {
    REQUIRE(batch->next(message));
    CHECK(message.payload == payload);
    most = std::max(most, in_use() - before);
  }
  CHECK(most < 2 * kEach);
}

TEST_CASE("damaged bytes and ranges that are not there are refused") {
  auto damaged = batch_at(0, 3);
  damaged.mutable_data()[damaged.size() - 1] ^= 1;
  CHECK(MessageBatch::open(0, damaged, {{0, 2}}).error().code == ErrorCode::kBadChecksum);
  CHECK(MessageBatch::open(0, batch_at(0, 3), {{2, 3}}).error().code == ErrorCode::kBadBatch);
  CHECK(MessageBatch::open(0, batch_at(5, 3), {{4, 5}}).error().code == ErrorCode::kBadBatch);
}

}  // namespace andyx::client
