#include "server/core/batch/batch_editor.h"

#include <algorithm>
#include <cassert>
#include <limits>
#include <utility>

#include "protocol/batch/batch_slice.h"
#include "protocol/batch/compression.h"
#include "protocol/batch/lost_batch.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/kafka_batch.h"
#include "server/core/batch/kafka_records.h"

namespace andyx::batch {
namespace {

constexpr auto kIgnoreHeader = [](std::string_view /*name*/, std::string_view /*value*/) {};

Header without_transactional(Header header) {
  header.flags &= static_cast<std::uint8_t>(~kFlagTransactional);
  return header;
}

// Copies the records without decompressing them.
SharedBytes clear_transactional(const SharedBytes& stored, const Header& header) {
  SharedBytes bytes = SharedBytes::copy_of(stored.span());
  KafkaFields fields = read_kafka_fields(writable_body(bytes, header));
  fields.attributes &= static_cast<std::uint16_t>(~KafkaFields::kTransactional);
  write_kafka_fields(writable_body(bytes, header), fields);
  Header cleared = without_transactional(header);
  seal_stored(bytes, cleared);
  return bytes;
}

}  // namespace

Status BatchEditor::open(SharedBytes stored) {
  records_.clear();
  compresses_ = true;
  stored_ = std::move(stored);
  const auto header = read_header(stored_.span());
  if (!header) return std::unexpected(header.error());
  header_ = *header;
  if (Status intact = verify_checksum(stored_.span(), header_); !intact) return intact;
  if (header_.records() == 0) return {};
  records_.reserve(header_.records());
  return header_.is_kafka() ? list_kafka_records() : list_native_records();
}

Status BatchEditor::list_kafka_records() {
  const ByteSpan body = kafka_body(stored_.span(), header_);
  const auto plain =
      decompressor_.decompress(read_kafka_fields(body).codec(), body.subspan(kKafkaFieldsBytes));
  if (!plain) return std::unexpected(plain.error());
  kafka_records_ = *plain;
  const std::uint8_t* at = plain->data();
  const std::uint8_t* const end = at + plain->size();
  OffsetOrder order(header_);
  for (std::uint32_t index = 0; index < header_.records(); ++index) {
    const auto position = static_cast<std::uint32_t>(at - plain->data());
    KafkaRecord record;
    const char* fault = decode_kafka_record(at, end, 0, record, kIgnoreHeader);
    if (fault == nullptr) fault = order.advance(static_cast<std::uint32_t>(record.offset_delta));
    if (fault != nullptr) return bad_record(index, fault);
    records_.push_back({.offset = order.offset(),
                        .key = record.key.value_or(kNull),
                        .position = position,
                        .is_tombstone = is_null(record.value)});
  }
  return {};
}

Status BatchEditor::list_native_records() {
  const auto table = NativeTable::open(stored_.span(), header_, native_body_);
  if (!table) return std::unexpected(table.error());
  table_ = *table;
  OffsetOrder order(header_);
  for (std::uint32_t row = 0; row < header_.records(); ++row) {
    RecordParts parts{};
    const char* fault = table_.decode(row, parts, kIgnoreHeader);
    if (fault == nullptr) fault = order.advance(table_.offset_delta(row));
    if (fault != nullptr) return bad_record(row, fault);
    records_.push_back({.offset = order.offset(),
                        .key = parts.has_key ? parts.key : kNull,
                        .position = row,
                        .is_tombstone = is_null(parts.payload)});
  }
  return {};
}

bool BatchEditor::changes(const RewriteOptions& options) const {
  return (options.clear_transactional && header_.is_kafka() && header_.is_transactional()) ||
         !std::ranges::all_of(records_, &RecordKey::keep);
}

Status BatchEditor::rewrite(const RewriteOptions& options, std::vector<SharedBytes>& out) {
  if (!std::ranges::all_of(records_, &RecordKey::keep)) {
    return write(options.clear_transactional ? without_transactional(header_) : header_,
                 header_.base_offset, header_.end_offset(), out);
  }
  out.push_back(changes(options) ? clear_transactional(stored_, header_) : stored_);
  return {};
}

Status BatchEditor::split(std::size_t max_records, std::vector<SharedBytes>& out) {
  compresses_ = false;
  Offset from = header_.base_offset;
  for (std::size_t next = max_records; from < header_.end_offset(); next += max_records) {
    const Offset to = next < records_.size() ? records_[next].offset : header_.end_offset();
    if (Status written = write(header_, from, to, out); !written) return written;
    from = to;
  }
  return {};
}

Status BatchEditor::write(const Header& header, Offset from, Offset to,
                          std::vector<SharedBytes>& out) {
  const std::span<const RecordKey> records(
      std::ranges::lower_bound(records_, from, {}, &RecordKey::offset),
      std::ranges::lower_bound(records_, to, {}, &RecordKey::offset));
  Header part = header;
  part.base_offset = from;
  part.count = static_cast<std::uint32_t>(to - from);
  part.removed =
      part.count - static_cast<std::uint32_t>(std::ranges::count(records, true, &RecordKey::keep));
  if (header.is_kafka() && header.producer_id != 0)
    part.sequence = (header.sequence + from - header.base_offset) % kKafkaSequences;
  SharedBytes bytes = part.records() == 0 ? make_empty_batch(part)
                      : header.is_kafka() ? write_kafka(part, records)
                                          : write_native(part, records);
  if (!bytes.empty()) {
    out.push_back(std::move(bytes));
    return {};
  }
  if (part.count == 1)
    return bad_record(0, "it is too large for a batch, even without other records");
  const Offset middle = from + part.count / 2;
  if (Status first = write(header, from, middle, out); !first) return first;
  return write(header, middle, to, out);
}

// The records keep their bytes, because the base timestamp and usually the base offset stay.
SharedBytes BatchEditor::write_kafka(Header part, std::span<const RecordKey> records) {
  KafkaFields fields = read_kafka_fields(kafka_body(stored_.span(), header_));
  const auto shift = static_cast<std::uint32_t>(part.base_offset - header_.base_offset);
  std::int64_t max_ms = std::numeric_limits<std::int64_t>::min();
  kept_.clear();
  for (const RecordKey& each : records) {
    if (!each.keep) continue;
    const std::uint8_t* const begin = kafka_records_.data() + each.position;
    const std::uint8_t* end = begin;
    KafkaRecord record;
    decode_kafka_record(end, kafka_records_.data() + kafka_records_.size(),
                        fields.base_timestamp_ms, record, kIgnoreHeader);
    max_ms = std::max(max_ms, record.timestamp_ms);
    if (shift == 0)
      kept_.insert(kept_.end(), begin, end);
    else
      append_shifted_kafka_record(kept_, {begin, end}, shift);
  }
  const bool compressed = compresses_ && kafka_compress(fields.codec(), kept_, compressed_);
  const ByteSpan body = compressed ? compressed_ : kept_;
  const std::size_t times_bytes = kafka_times_bytes(part.flags, part.count);
  const std::size_t size_bytes = kHeaderBytes + kKafkaFieldsBytes + body.size() + times_bytes;
  if (size_bytes > limits::kMaxBatchBytes) return {};

  if (!compressed) fields.attributes &= static_cast<std::uint16_t>(~KafkaFields::kCodecMask);
  if (!part.is_transactional())
    fields.attributes &= static_cast<std::uint16_t>(~KafkaFields::kTransactional);
  if (!fields.has(KafkaFields::kLogAppendTime)) fields.max_timestamp_ms = max_ms;
  if (part.producer_id != 0) fields.base_sequence = static_cast<std::int32_t>(part.sequence);
  fields.last_offset_delta = static_cast<std::int32_t>(part.count - 1);
  fields.count = static_cast<std::int32_t>(part.records());
  part.body_bytes = static_cast<std::uint32_t>(kept_.size());
  part.last_time_us = time_of_timestamp(fields.max_timestamp_ms);
  SharedBytes bytes = SharedBytes::allocate(size_bytes);
  std::copy(body.begin(), body.end(), bytes.mutable_data() + kHeaderBytes + kKafkaFieldsBytes);
  write_kafka_fields(writable_body(bytes, part), fields);
  if (times_bytes > 0) {
    std::uint8_t* const times = bytes.mutable_data() + size_bytes - times_bytes;
    std::fill_n(times, times_bytes, std::uint8_t{0});
    for (const RecordKey& each : records) {
      const auto index = static_cast<std::uint32_t>(each.offset - part.base_offset);
      if (each.keep)
        store(times + (index * kDeliverAtEntryBytes), deliver_at_us(stored_.span(), index + shift));
    }
  }
  seal_stored(bytes, part);
  return bytes;
}

// The records keep their bytes, because first_time_us stays.
SharedBytes BatchEditor::write_native(Header part, std::span<const RecordKey> records) {
  part.kind = Kind::kSparse;
  part.last_time_us = std::numeric_limits<TimeUs>::min();
  kept_.clear();
  for (const RecordKey& each : records) {
    if (!each.keep) continue;
    RecordParts parts{};
    table_.decode(each.position, parts, kIgnoreHeader);
    part.last_time_us = std::max(part.last_time_us, parts.time_us);
    const ByteSpan record = table_.bytes(each.position);
    kept_.insert(kept_.end(), record.begin(), record.end());
  }
  compressed_.clear();
  if (part.compression != Compression::kNone &&
      (!compresses_ || !compress(part.compression, kept_, compressed_)))
    part.compression = Compression::kNone;
  const ByteSpan body = part.compression == Compression::kNone ? kept_ : compressed_;
  const std::size_t size_bytes = body_offset(part) + body.size();
  if (size_bytes > limits::kMaxBatchBytes) return {};

  SharedBytes bytes = SharedBytes::allocate(size_bytes);
  std::uint8_t* out = bytes.mutable_data() + kHeaderBytes;
  const auto put = [&out](auto value) {
    store(out, value);
    out += sizeof value;
  };
  const auto for_each_kept = [records](auto visit) {
    for (const RecordKey& each : records) {
      if (each.keep) visit(each.position, each.offset);
    }
  };
  std::size_t position = 0;
  for_each_kept([&](std::uint32_t row, Offset) {
    put(static_cast<std::uint32_t>(position));
    if ((part.flags & kFlagNoKeys) == 0) put(table_.key_hash(row));
    position += table_.bytes(row).size();
  });
  if ((part.flags & kFlagDeliverAt) != 0)
    for_each_kept([&](std::uint32_t row, Offset) { put(table_.deliver_at_us(row)); });
  if ((part.flags & kFlagMessageIds) != 0)
    for_each_kept([&](std::uint32_t row, Offset) { put(table_.message_id_hash(row)); });
  for_each_kept([&](std::uint32_t, Offset offset) {
    put(static_cast<std::uint32_t>(offset - part.base_offset));
  });
  std::copy(body.begin(), body.end(), out);
  part.body_bytes = static_cast<std::uint32_t>(kept_.size());
  seal_stored(bytes, part);
  return bytes;
}

Result<SharedBytes> batch_part(const SharedBytes& stored, Offset from, Offset to) {
  const auto header = read_header(stored.span());
  if (!header) return std::unexpected(header.error());
  assert(header->base_offset <= from && from < to && to <= header->end_offset());
  if (to - from == header->count) return stored;
  if (header->lost())
    return make_lost_batches(from, to, header->main_epoch, header->append_time_us).front();
  if (header->kind == Kind::kNative) {
    if (to == header->end_offset()) return batch_from(stored.span(), from);
    return slice_batch(stored.span(), static_cast<std::uint32_t>(from - header->base_offset),
                       static_cast<std::uint32_t>(to - from));
  }
  BatchEditor editor(ScratchBuffer::Lifetime::kShort);
  if (Status opened = editor.open(stored); !opened) return std::unexpected(opened.error());
  if (header->is_gap()) return make_gap(from, to, header->main_epoch, header->append_time_us);
  std::vector<SharedBytes> parts;
  if (Status written = editor.write(*header, from, to, parts); !written)
    return std::unexpected(written.error());
  return std::move(parts.front());
}

}  // namespace andyx::batch
