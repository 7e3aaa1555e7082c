// Null payloads and header values in batch version 1.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "protocol/batch/batch_builder.h"
#include "protocol/batch/batch_slice.h"
#include "protocol/batch/byte_order.h"
#include "protocol/batch/checksum.h"

namespace andyx::batch {
namespace {

SharedBytes batch_with_nulls() {
  const std::vector<RecordHeader> headers = {{"n", kNull}, {"e", ""}};
  BatchBuilder builder;
  REQUIRE(builder.add({.payload = {}}));
  CHECK(builder.add_plain(std::nullopt, kNull, 0) == 0);
  REQUIRE(builder.add({.payload = kNull, .headers = headers}));
  return builder.build({});
}

bool verifies_after_change(std::size_t at, std::uint8_t value) {
  SharedBytes bytes = batch_with_nulls();
  bytes.mutable_data()[at] = value;
  store(bytes.mutable_data() + at::kChecksum, checksum64(bytes.span().subspan(kChecksumFrom)));
  return verify_batch(bytes.span()).has_value();
}

constexpr std::size_t kNullsBodyAt = kHeaderBytes + 2 * kKeylessEntryBytes;

TEST_CASE("nulls are encoded as docs/protocol.md says") {
  const SharedBytes bytes = batch_with_nulls();
  CHECK(bytes.data()[at::kFlags] == (kFlagNoKeys | kFlagNulls));
  const std::vector<std::uint8_t> body(bytes.data() + kNullsBodyAt, bytes.data() + bytes.size());
  CHECK(body ==
        std::vector<std::uint8_t>{0, 0, 0, 0, 0, 0x82, 0x08, 0x81, 0x10, 'n', 0, 1, 'e', 0});
}

TEST_CASE("null and empty stay distinct, also in a slice") {
  const SharedBytes whole = batch_with_nulls();
  for (const SharedBytes& bytes : {whole, *slice_batch(whole.span(), 0, 2)}) {
    REQUIRE(verify_batch(bytes.span()));
    const auto reader = BatchReader::open(bytes.span());
    Record record;
    REQUIRE(reader->read(0, record));
    CHECK_FALSE(is_null(record.payload));
    REQUIRE(reader->read(1, record));
    CHECK(is_null(record.payload));
    REQUIRE(record.headers.size() == 2);
    CHECK(is_null(record.headers[0].value));
    CHECK_FALSE(is_null(record.headers[1].value));
  }
}

TEST_CASE("the flag for nulls does not carry over to the builder's next batch") {
  BatchBuilder builder;
  REQUIRE(builder.add({.payload = kNull}));
  CHECK(read_header(builder.build({}).span())->has_nulls());
  REQUIRE(builder.add({.payload = ""}));
  CHECK_FALSE(read_header(builder.build({}).span())->has_nulls());
}

TEST_CASE("nulls without the flag, nulls with bytes, and the transactional flag are rejected") {
  CHECK(verifies_after_change(at::kFlags, kFlagNoKeys | kFlagNulls));
  CHECK_FALSE(verifies_after_change(at::kFlags, kFlagNoKeys));
  CHECK_FALSE(verifies_after_change(at::kFlags, kFlagNoKeys | kFlagNulls | kFlagTransactional));
  CHECK_FALSE(verifies_after_change(at::kFlags, kFlagNoKeys | kFlagNulls | kFlagLogAppendTime));
  CHECK_FALSE(verifies_after_change(kNullsBodyAt + 5, 0x81));  // the second header is the payload
  CHECK_FALSE(verifies_after_change(kNullsBodyAt + 10, 3));    // the second header is the value
}

}  // namespace
}  // namespace andyx::batch
