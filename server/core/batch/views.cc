#include "server/core/batch/views.h"

#include <algorithm>
#include <cassert>
#include <cstring>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/batch/batch_builder.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/kafka_batch.h"
#include "server/core/batch/kafka_records.h"
#include "server/core/batch/stored_batch.h"

namespace andyx::batch {
namespace {

// A native view is split at this size. With the largest message, a part stays within the limits.
constexpr std::size_t kViewPartBytes = 4 * limits::kMiB;
// Upper bounds for the lengths and table entries that a native batch adds.
constexpr std::size_t kRecordOverheadBytes = 48;
constexpr std::size_t kHeaderOverheadBytes = 6;

// Copying a smaller batch costs less than sending it as a piece of its own.
constexpr std::size_t kMinSharedBytes = 4 * limits::kKiB;
// The copies go to buffers of about this size, because the slab arena has no very large ones.
constexpr std::size_t kCopyBufferBytes = 512 * limits::kKiB;

// A record of a stored batch of any kind.
struct StoredRecord {
  Offset offset = 0;
  std::int64_t timestamp_ms = 0;
  RecordInput content;
};

template <typename Visit>
Status visit_kafka_records(ByteSpan stored, const Header& header, Visit& visit) {
  const ByteSpan body = kafka_body(stored, header);
  const KafkaFields fields = read_kafka_fields(body);
  KafkaDecompressor decompressor;
  const auto records = decompressor.decompress(fields.codec(), body.subspan(kKafkaFieldsBytes));
  if (!records) return std::unexpected(records.error());
  const std::uint8_t* at = records->data();
  const std::uint8_t* const end = at + records->size();
  std::vector<RecordHeader> headers;
  OffsetOrder order(header);
  for (std::uint32_t index = 0; index < header.records(); ++index) {
    KafkaRecord record;
    headers.clear();
    const char* fault = decode_kafka_record(
        at, end, fields.base_timestamp_ms, record,
        [&](std::string_view name, std::string_view value) {
          if (!name.empty()) headers.push_back({name, value});  // native clients reject empty names
        });
    if (fault == nullptr) fault = order.advance(static_cast<std::uint32_t>(record.offset_delta));
    if (fault != nullptr) return bad_record(index, fault);
    const std::int64_t timestamp_ms =
        fields.has(KafkaFields::kLogAppendTime) ? fields.max_timestamp_ms : record.timestamp_ms;
    const TimeUs due_us = deliver_at_us(stored, static_cast<std::uint32_t>(record.offset_delta));
    if (!visit(StoredRecord{.offset = order.offset(),
                            .timestamp_ms = timestamp_ms,
                            .content = {.key = record.key,
                                        .payload = record.value,
                                        .headers = headers,
                                        .time_us = time_of_timestamp(timestamp_ms),
                                        .deliver_at_us = due_us}})) {
      break;
    }
  }
  return {};
}

template <typename Visit>
Status visit_native_records(ByteSpan stored, const Header& header, Visit& visit) {
  std::vector<std::uint8_t> buffer;
  const auto table = NativeTable::open(stored, header, buffer);
  if (!table) return std::unexpected(table.error());
  std::vector<RecordHeader> headers;
  OffsetOrder order(header);
  for (std::uint32_t row = 0; row < header.records(); ++row) {
    RecordParts parts{};
    headers.clear();
    const char* fault = table->decode(
        row, parts,
        [&](std::string_view name, std::string_view value) { headers.push_back({name, value}); });
    if (fault == nullptr) fault = order.advance(table->offset_delta(row));
    if (fault != nullptr) return bad_record(row, fault);
    if (!visit(
            StoredRecord{.offset = order.offset(),
                         .timestamp_ms = timestamp_of_time(parts.time_us),
                         .content = {.key = parts.has_key ? std::optional(parts.key) : std::nullopt,
                                     .payload = parts.payload,
                                     .headers = headers,
                                     .time_us = parts.time_us,
                                     .deliver_at_us = table->deliver_at_us(row),
                                     .message_id_hash = table->message_id_hash(row)}})) {
      break;
    }
  }
  return {};
}

// Calls `visit(const StoredRecord&)` for each record, until it returns false.
template <typename Visit>
Status visit_records(ByteSpan stored, const Header& header, Visit visit) {
  if (Status intact = verify_checksum(stored, header); !intact) return intact;
  if (header.records() == 0) return {};
  return header.is_kafka() ? visit_kafka_records(stored, header, visit)
                           : visit_native_records(stored, header, visit);
}

// Collects the records of one stored batch into version 1 batches and gaps.
class NativeParts {
 public:
  NativeParts(const Header& stored, const NativeViewOptions& options)
      : stored_(stored),
        options_(options),
        end_(stored.removed == 0 ? stored.base_offset
                                 : std::max(stored.base_offset, options.from)) {}

  // Returns false if no more records are wanted.
  bool add(Offset offset, const RecordInput& record) {
    if (offset < end_) return true;
    const std::size_t bytes = upper_bound_bytes(record);
    if (offset > end_ || (!builder_.empty() && part_bytes_ + bytes > kViewPartBytes)) {
      continue_at(offset);
      full_ = has_records_ && total_bytes_ >= options_.max_bytes;
      if (full_) return false;
    }
    const bool plain =
        record.headers.empty() && record.deliver_at_us == 0 && record.message_id_hash == 0;
    if (!plain || builder_.add_plain(record.key, record.payload, record.time_us) == 0) {
      status_ = builder_.add(record);
      if (!status_) return false;
    }
    part_bytes_ += bytes;
    ++end_;
    return true;
  }

  Result<std::vector<SharedBytes>> finish() {
    if (!status_) return std::unexpected(status_.error());
    if (!full_) continue_at(stored_.end_offset());
    return std::move(parts_);
  }

 private:
  static std::size_t upper_bound_bytes(const RecordInput& record) {
    std::size_t bytes =
        kRecordOverheadBytes + (record.key ? record.key->size() : 0) + record.payload.size();
    for (const RecordHeader& header : record.headers)
      bytes += kHeaderOverheadBytes + header.name.size() + header.value.size();
    return bytes;
  }

  // Ends the current batch, and adds a gap up to `offset` if there is one.
  void continue_at(Offset offset) {
    if (!builder_.empty()) end_part();
    if (offset == end_) return;
    total_bytes_ += kHeaderBytes;
    parts_.push_back(make_gap(end_, offset, stored_.main_epoch, stored_.append_time_us));
    end_ = offset;
  }

  void end_part() {
    const Offset base_offset = end_ - builder_.count();
    SharedBytes part = builder_.build(stamp());
    part_bytes_ = 0;
    if (end_ <= options_.from) return;
    patch_server_fields(part.mutable_data(), stored_.main_epoch, base_offset,
                        stored_.append_time_us);
    total_bytes_ += part.size();
    parts_.push_back(std::move(part));
    has_records_ = true;
  }

  // The producer id of a redriven batch says which subscription it is for.
  ProducerStamp stamp() const {
    return {.producer_id = stored_.is_kafka() ? 0 : stored_.producer_id};
  }

  const Header& stored_;
  const NativeViewOptions& options_;
  BatchBuilder builder_;
  std::vector<SharedBytes> parts_;
  Offset end_;
  std::size_t part_bytes_ = 0;
  std::size_t total_bytes_ = 0;
  bool has_records_ = false;  // in parts_
  bool full_ = false;
  Status status_;
};

constexpr std::size_t kControlRecordBytes = 17;

// The key of the record is a version and the outcome. Its value is a version and the epoch of the
// coordinator, which consumers ignore.
SharedBytes control_batch(const Header& marker) {
  constexpr std::string_view kAbort("\0\0\0\0", 4), kCommit("\0\0\0\1", 4);
  constexpr std::string_view kValue("\0\0\0\0\0\0", 6);
  KafkaBatchWriter writer(kControlRecordBytes);
  writer.add({.key = marker.is_abort_marker() ? kAbort : kCommit, .payload = kValue, .headers = {}},
             timestamp_of_time(marker.last_time_us), 0);
  return writer.finish(marker,
                       {.attributes = KafkaFields::kTransactional | KafkaFields::kControl,
                        .producer_id = static_cast<std::int64_t>(marker.producer_id),
                        .producer_epoch = static_cast<std::int16_t>(marker.producer_epoch)});
}

bool is_copied_for_fetch(const SharedBytes& stored) { return stored.size() < kMinSharedBytes; }

// Returns an upper bound for the size of the prefixes and small batches of a run.
std::size_t copied_bytes_of(const Run& run) {
  if (run.is_packed) return 0;
  std::size_t bytes = 0;
  for (const SharedBytes& stored : run)
    bytes += kKafkaPrefixBytes + (is_copied_for_fetch(stored) ? stored.size() - kHeaderBytes : 0);
  return bytes;
}

// Collects the pieces of a fetch. Prefixes and small batches share a buffer, in which neighbors
// form one piece.
class FetchPieces {
 public:
  explicit FetchPieces(const Runs& stored) {
    for (const Run& run : stored.runs()) uncopied_bytes_ += copied_bytes_of(run);
  }

  void add_piece(SharedBytes piece) {
    if (end_ > begin_) pieces_.push_back(copied_.slice(begin_, end_ - begin_));
    begin_ = end_;
    if (!piece.empty()) pieces_.push_back(std::move(piece));
  }

  Status add_batch(const SharedBytes& stored) {
    const auto header = read_header(stored.span());
    ANDYX_TRY(header);
    if (!header->is_kafka()) {
      auto view = kafka_view(stored.span());
      ANDYX_TRY(view);
      add_piece(std::move(*view));
      return {};
    }
    const ByteSpan body = kafka_body(stored.span(), *header);
    const bool is_copied = is_copied_for_fetch(stored);
    const std::size_t bytes = kKafkaPrefixBytes + (is_copied ? body.size() : 0);
    if (end_ + bytes > copied_.size()) {
      add_piece({});
      copied_ = SharedBytes::allocate(std::min(uncopied_bytes_, kCopyBufferBytes));
      begin_ = end_ = 0;
    }
    std::uint8_t* const out = copied_.mutable_data() + std::exchange(end_, end_ + bytes);
    uncopied_bytes_ -= bytes;
    write_kafka_prefix(out, *header, body.size());
    if (is_copied)
      std::memcpy(out + kKafkaPrefixBytes, body.data(), body.size());
    else
      add_piece(stored.slice(kHeaderBytes, body.size()));
    return {};
  }

  std::vector<SharedBytes> finish() {
    add_piece({});
    return std::move(pieces_);
  }

 private:
  std::vector<SharedBytes> pieces_;
  SharedBytes copied_;
  std::size_t begin_ = 0, end_ = 0, uncopied_bytes_ = 0;
};

}  // namespace

Result<std::vector<SharedBytes>> native_view(const SharedBytes& stored,
                                             const NativeViewOptions& options) {
  const auto header = read_header(stored.span());
  if (!header) return std::unexpected(header.error());
  if (!needs_native_view(*header)) return std::vector{stored};
  if (header->records() == 0) return std::vector{make_gap(*header)};
  NativeParts parts(*header, options);
  const Status visited = visit_records(stored.span(), *header, [&](const StoredRecord& record) {
    return parts.add(record.offset, record.content);
  });
  if (!visited) return std::unexpected(visited.error());
  return parts.finish();
}

Result<SharedBytes> kafka_view(ByteSpan stored) {
  const auto header = read_header(stored);
  if (!header) return std::unexpected(header.error());
  if (header->is_kafka()) {
    const ByteSpan body = kafka_body(stored, *header);
    SharedBytes view = SharedBytes::allocate(kKafkaPrefixBytes + body.size());
    write_kafka_prefix(view.mutable_data(), *header, body.size());
    std::memcpy(view.mutable_data() + kKafkaPrefixBytes, body.data(), body.size());
    return view;
  }
  if (header->is_marker()) return control_batch(*header);
  KafkaBatchWriter writer(kafka_view_bytes(*header));
  const Status visited = visit_records(stored, *header, [&](const StoredRecord& record) {
    writer.add(record.content, record.timestamp_ms,
               static_cast<std::uint32_t>(record.offset - header->base_offset));
    return true;
  });
  if (!visited) return std::unexpected(visited.error());
  return writer.finish(*header);
}

Result<std::vector<SharedBytes>> fetch_pieces(const Runs& stored) {
  FetchPieces pieces(stored);
  for (const Run& run : stored.runs()) {
    if (run.is_packed) {
      pieces.add_piece(run.bytes);
      continue;
    }
    for (const SharedBytes& one : run) ANDYX_TRY(pieces.add_batch(one));
  }
  return pieces.finish();
}

std::size_t kafka_view_bytes(const Header& header) {
  if (header.is_kafka())
    return kKafkaPrefixBytes + header.size_bytes - kHeaderBytes -
           kafka_times_bytes(header.flags, header.count);
  constexpr std::size_t kExtraRecordBytes = 8;  // length, attributes, offset delta, value length
  const std::size_t records_bytes = header.is_marker()
                                        ? kControlRecordBytes
                                        : header.body_bytes + header.records() * kExtraRecordBytes;
  return kKafkaPrefixBytes + kKafkaFieldsBytes + records_bytes;
}

bool kafka_view_uses_zstd(ByteSpan stored, const Header& header) {
  return header.is_kafka() &&
         read_kafka_fields(kafka_body(stored, header)).codec() == KafkaCodec::kZstd;
}

Result<std::optional<TimestampedOffset>> first_at_or_after(ByteSpan stored, Offset from,
                                                           std::int64_t timestamp_ms) {
  const auto header = read_header(stored);
  if (!header) return std::unexpected(header.error());
  std::optional<TimestampedOffset> found;
  if (header->last_time_us < time_of_timestamp(timestamp_ms)) return found;
  const Status visited = visit_records(stored, *header, [&](const StoredRecord& record) {
    if (record.offset >= from && record.timestamp_ms >= timestamp_ms)
      found = TimestampedOffset{record.offset, record.timestamp_ms, header->main_epoch};
    return !found;
  });
  if (!visited) return std::unexpected(visited.error());
  return found;
}

Result<std::optional<TimestampedOffset>> first_with_max_timestamp(ByteSpan stored, Offset from) {
  const auto header = read_header(stored);
  if (!header) return std::unexpected(header.error());
  std::optional<TimestampedOffset> found;
  const Status visited = visit_records(stored, *header, [&](const StoredRecord& record) {
    if (record.offset >= from && (!found || record.timestamp_ms > found->timestamp_ms))
      found = TimestampedOffset{record.offset, record.timestamp_ms, header->main_epoch};
    return true;
  });
  if (!visited) return std::unexpected(visited.error());
  return found;
}

}  // namespace andyx::batch
