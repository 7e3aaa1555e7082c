#include "protocol/batch/batch_reader.h"

#include <cassert>
#include <string>

#include "protocol/base/count_text.h"
#include "protocol/base/limits.h"
#include "protocol/batch/byte_order.h"
#include "protocol/batch/checksum.h"
#include "protocol/batch/compression.h"
#include "protocol/batch/record_decode.h"

namespace andyx::batch {
namespace {

std::unexpected<Error> bad_batch(const std::string& what) {
  return fail(ErrorCode::kBadBatch, "record batch: " + what);
}

Status check_sizes(const Header& header, std::size_t available) {
  const std::size_t max_body_bytes =
      header.is_kafka() ? kMaxKafkaRecordsBytes : limits::kMaxBatchBytes;
  if (header.size_bytes > limits::kMaxBatchBytes || header.body_bytes > max_body_bytes) {
    return bad_batch("size_bytes " + std::to_string(header.size_bytes) + " or body_bytes " +
                     std::to_string(header.body_bytes) + " exceeds the limit of " +
                     std::to_string(limits::kMaxBatchBytes));
  }
  if (header.size_bytes > available) {
    return bad_batch("size_bytes is " + std::to_string(header.size_bytes) + ", but only " +
                     std::to_string(available) + " bytes are present");
  }
  if (header.count == 0 || header.count > limits::kMaxBatchRecords) {
    return bad_batch("count is " + std::to_string(header.count) + ", but must be 1 to " +
                     std::to_string(limits::kMaxBatchRecords));
  }
  if (header.is_kafka()) {
    const bool has_records =
        header.size_bytes > kHeaderBytes + kKafkaFieldsBytes && header.body_bytes != 0;
    return has_records ? Status{} : bad_batch("the Kafka batch has no records");
  }
  if (header.lost()) {
    const bool alone = header.flags == kFlagLost && header.size_bytes == kHeaderBytes &&
                       header.body_bytes == 0 && header.compression == Compression::kNone;
    return alone ? Status{}
                 : bad_batch("a placeholder for lost messages must consist of only a header");
  }
  const std::size_t body_at = body_offset(header);
  if (body_at >= header.size_bytes || header.body_bytes == 0) {
    return bad_batch("a table of " + std::to_string(header.count) +
                     " records and a body do not fit in " + std::to_string(header.size_bytes) +
                     " bytes");
  }
  if (header.compression == Compression::kNone &&
      header.body_bytes != header.size_bytes - body_at) {
    return bad_batch("body_bytes is " + std::to_string(header.body_bytes) +
                     ", but the size of the body is " +
                     std::to_string(header.size_bytes - body_at));
  }
  return {};
}

// Where a column of the table begins, behind `before` bytes for each record.
const std::uint8_t* column(ByteSpan batch, std::size_t before) {
  return batch.data() + kHeaderBytes + load<std::uint32_t>(batch.data() + at::kCount) * before;
}

}  // namespace

Result<Header> read_header(ByteSpan bytes) {
  if (bytes.size() < kHeaderBytes) {
    return bad_batch(count_text(bytes.size(), "byte") + " cannot hold a batch header");
  }
  const std::uint8_t* const in = bytes.data();
  const bool native = in[at::kVersion] == kVersion;
  if (!native && in[at::kVersion] != kVersionWithKind) {
    return bad_batch("version " + std::to_string(in[at::kVersion]) + " is unknown");
  }
  const auto kind = static_cast<Kind>(in[at::kKind]);
  if (kind != (native ? Kind::kNative : Kind::kKafka)) {
    return bad_batch("kind " + std::to_string(in[at::kKind]) + " is not supported in version " +
                     std::to_string(in[at::kVersion]));
  }
  if ((load<std::uint32_t>(in) >> 8) != 0 || in[at::kZeros] != 0 ||
      load<std::uint32_t>(in + at::kZeros2) != 0) {
    return bad_batch("a reserved field of the header is not zero");
  }
  const std::uint8_t compression = in[at::kCompression];
  if (compression > static_cast<std::uint8_t>(native ? Compression::kZstd : Compression::kNone)) {
    return bad_batch("compression " + std::to_string(compression) + " is unknown");
  }
  if ((in[at::kFlags] & ~(native ? kKnownFlags : kFlagLogAppendTime)) != 0) {
    return bad_batch("flags value " + std::to_string(in[at::kFlags]) + " contains unknown flags");
  }
  const Header header{.main_epoch = load<std::uint32_t>(in + at::kMainEpoch),
                      .base_offset = load<std::uint64_t>(in + at::kBaseOffset),
                      .append_time_us = load<std::int64_t>(in + at::kAppendTime),
                      .checksum = load<std::uint64_t>(in + at::kChecksum),
                      .size_bytes = load<std::uint32_t>(in + at::kSize),
                      .count = load<std::uint32_t>(in + at::kCount),
                      .compression = static_cast<Compression>(compression),
                      .flags = in[at::kFlags],
                      .kind = kind,
                      .body_bytes = load<std::uint32_t>(in + at::kBodyBytes),
                      .producer_id = load<std::uint64_t>(in + at::kProducerId),
                      .sequence = load<std::uint64_t>(in + at::kSequence),
                      .producer_epoch = load<std::uint32_t>(in + at::kProducerEpoch),
                      .first_time_us = load<std::int64_t>(in + at::kFirstTime),
                      .last_time_us = load<std::int64_t>(in + at::kLastTime)};
  if (auto status = check_sizes(header, bytes.size()); !status)
    return std::unexpected(status.error());
  return header;
}

Status verify_checksum(ByteSpan batch, const Header& header) {
  if (batch.size() != header.size_bytes) {
    return bad_batch(std::to_string(batch.size()) + " bytes are present, but size_bytes is " +
                     std::to_string(header.size_bytes));
  }
  const std::uint64_t computed = checksum64(batch.subspan(kChecksumFrom));
  if (computed != header.checksum) {
    return fail(ErrorCode::kBadChecksum,
                "record batch of " + std::to_string(batch.size()) +
                    " bytes: the checksum in the header is " + std::to_string(header.checksum) +
                    ", but the computed checksum is " + std::to_string(computed));
  }
  return {};
}

void patch_server_fields(std::uint8_t* batch, MainEpoch epoch, Offset base_offset,
                         TimeUs append_time_us) {
  store(batch + at::kMainEpoch, epoch);
  store(batch + at::kBaseOffset, base_offset);
  store(batch + at::kAppendTime, append_time_us);
}

TableEntry table_entry(ByteSpan batch, std::uint32_t index) {
  const std::size_t each = entry_bytes(batch[at::kFlags]);
  const std::uint8_t* const entry = batch.data() + kHeaderBytes + index * each;
  return {load<std::uint32_t>(entry),
          each == kKeylessEntryBytes ? 0 : load<std::uint32_t>(entry + kKeylessEntryBytes)};
}

TimeUs deliver_at_us(ByteSpan batch, std::uint32_t index) {
  const std::uint8_t flags = batch[at::kFlags];
  if ((flags & kFlagDeliverAt) == 0) return 0;
  return load<TimeUs>(column(batch, entry_bytes(flags)) + index * kDeliverAtEntryBytes);
}

std::uint64_t message_id_hash(ByteSpan batch, std::uint32_t index) {
  const std::uint8_t flags = batch[at::kFlags];
  if ((flags & kFlagMessageIds) == 0) return 0;
  // The last column of the table.
  const std::size_t before = table_bytes_each(flags) - kMessageIdEntryBytes;
  return load<std::uint64_t>(column(batch, before) + index * kMessageIdEntryBytes);
}

Result<BatchReader> BatchReader::open(ByteSpan batch) {
  auto reader = open_packed(batch);
  if (!reader) return reader;
  if (auto status = reader->unpack(); !status) return std::unexpected(status.error());
  return reader;
}

Result<BatchReader> BatchReader::open_packed(ByteSpan batch) {
  auto header = read_header(batch);
  if (!header) return std::unexpected(header.error());
  if (auto status = verify_checksum(batch, *header); !status)
    return std::unexpected(status.error());
  if (header->kind != Kind::kNative)
    return bad_batch("version 2 must be converted before it is read");

  BatchReader reader;
  reader.header_ = *header;
  reader.batch_ = batch;
  if (!header->lost() && header->compression == Compression::kNone)
    reader.body_ = batch.subspan(body_offset(*header));
  return reader;
}

Status BatchReader::unpack() {
  if (header_.lost() || !body_.empty()) return {};
  decompressed_.resize(header_.body_bytes);
  if (auto status =
          decompress(header_.compression, batch_.subspan(body_offset(header_)), decompressed_);
      !status) {
    return status;
  }
  body_ = decompressed_;
  return {};
}

void BatchReader::pack() {
  if (header_.compression == Compression::kNone) return;
  body_ = {};
  std::vector<std::uint8_t>().swap(decompressed_);  // `= {}` would keep the memory
}

std::unexpected<Error> bad_record(std::uint32_t index, const char* what) {
  return bad_batch("record " + std::to_string(index) + ": " + what);
}

Status BatchReader::read(std::uint32_t index, Record& record) const {
  assert(index < count());
  RecordParts parts;
  if (const char* fault = decode_record(*this, index, parts, record.headers))
    return bad_record(index, fault);
  record.offset = header_.base_offset + index;
  record.time_us = parts.time_us;
  record.append_time_us = header_.append_time_us;
  record.deliver_at_us = batch::deliver_at_us(batch_, index);
  record.message_id_hash = batch::message_id_hash(batch_, index);
  record.key.reset();
  if (parts.has_key) record.key = parts.key;
  record.payload = parts.payload;
  return {};
}

Result<std::vector<ByteSpan>> split_batches(ByteSpan bytes) {
  std::vector<ByteSpan> batches;
  while (!bytes.empty()) {
    const auto header = read_header(bytes);
    if (!header) return std::unexpected(header.error());
    batches.push_back(bytes.first(header->size_bytes));
    bytes = bytes.subspan(header->size_bytes);
  }
  return batches;
}

}  // namespace andyx::batch
