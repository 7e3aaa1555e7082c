#include "server/core/batch/kafka_batch.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <charconv>
#include <cstring>
#include <limits>
#include <utility>

#include "protocol/base/expiry_header.h"
#include "protocol/batch/expiry_mark.h"
#include "protocol/text/utf8.h"
#include "server/core/batch/kafka_records.h"
#include "server/core/batch/stored_batch.h"

namespace andyx::batch {
namespace {

constexpr std::int64_t kUsPerMs = 1'000;
constexpr std::size_t kMaxProducedBytes = limits::kMaxBatchBytes - kHeaderBytes + kKafkaPrefixBytes;

using Checked = std::expected<void, KafkaRejection>;

std::unexpected<KafkaRejection> reject(KafkaFault fault, std::string message) {
  return std::unexpected(KafkaRejection{.fault = fault, .message = std::move(message)});
}

std::unexpected<KafkaRejection> reject_record(std::uint32_t index, std::string_view what,
                                              KafkaFault fault = KafkaFault::kInvalidRecord) {
  return std::unexpected(
      KafkaRejection{fault, fmt::format("record {} of the batch: {}", index, what), index});
}

Checked check_framing(ByteSpan produced, const KafkaRules& rules) {
  if (produced.empty())
    return reject(KafkaFault::kInvalidRecord, "the request has no record batch");
  if (produced.size() <= kKafkaPrefixBytes)
    return reject(KafkaFault::kCorrupt, "the record batch is truncated");
  const ByteSpan body = produced.subspan(kKafkaPrefixBytes);
  if (body[0] != kKafkaMagic) {
    return reject(
        KafkaFault::kInvalidRecord,
        fmt::format("the message format has magic {}, but only magic 2 is supported", body[0]));
  }
  const std::int64_t declared = declared_kafka_body_bytes(produced.data());
  if (declared < std::int64_t{kKafkaFieldsBytes} || declared > std::ssize(body))
    return reject(KafkaFault::kCorrupt, "the record batch is truncated, or its length is invalid");
  if (declared < std::ssize(body))
    return reject(KafkaFault::kInvalidRecord,
                  "a request may have only one record batch for each partition");
  if (const std::size_t limit = std::min(rules.max_batch_bytes, kMaxProducedBytes);
      produced.size() > limit) {
    return reject(
        KafkaFault::kTooLarge,
        fmt::format("the record batch has {} bytes, but the limit is {}", produced.size(), limit));
  }
  if (!kafka_crc_matches(body))
    return reject(KafkaFault::kCorrupt, "the CRC of the record batch does not match its content");
  return {};
}

Checked check_fields(const KafkaFields& fields, const KafkaRules& rules) {
  const auto invalid = [](std::string message) {
    return reject(KafkaFault::kInvalidRecord, std::move(message));
  };
  if (fields.codec() > KafkaCodec::kZstd) {
    return reject(
        KafkaFault::kUnsupportedCompression,
        fmt::format("compression type {} is unknown", std::to_underlying(fields.codec())));
  }
  if (fields.codec() == KafkaCodec::kZstd && !rules.allow_zstd)
    return reject(KafkaFault::kUnsupportedCompression, "Zstd requires Produce version 7 or later");
  if (fields.has(KafkaFields::kControl)) return invalid("clients may not write control batches");
  if (fields.has(KafkaFields::kTransactional)) {
    if (!rules.allow_transactional)
      return invalid("the record batch is transactional, but the request has no transactional id");
    if (fields.producer_id <= 0)
      return invalid("the record batch is transactional, but has no producer id");
  }
  if (fields.has(KafkaFields::kDeleteHorizon) && !rules.is_mirrored)
    return invalid("clients may not set a delete horizon");
  if (fields.has(KafkaFields::kLogAppendTime) && !rules.log_append_time && !rules.is_mirrored)
    return invalid("clients may not set the timestamp type to LogAppendTime");
  const std::int64_t offsets = std::int64_t{fields.last_offset_delta} + 1;
  if (fields.count <= 0 || (rules.is_mirrored ? offsets < fields.count : offsets != fields.count)) {
    return invalid(fmt::format("the record batch declares {} records and a last offset delta of {}",
                               fields.count, fields.last_offset_delta));
  }
  if (offsets > limits::kMaxBatchRecords) {
    return reject(KafkaFault::kTooLarge,
                  fmt::format("the record batch has {} records, but the limit is {}", offsets,
                              limits::kMaxBatchRecords));
  }
  if (fields.producer_id > 0 && (fields.producer_epoch < 0 || fields.base_sequence < 0))
    return invalid("the record batch has a producer id, but a negative epoch or sequence");
  return {};
}

constexpr std::size_t kMaxRecordsWithoutKey = 10'000;  // in one rejection

struct DelayedRecord {
  std::uint32_t offset_delta = 0;
  TimeUs due_us = 0;
};

struct Timestamps {
  std::int64_t first_ms = 0;
  std::int64_t max_ms = std::numeric_limits<std::int64_t>::min();
  bool has_expiry = false;
  std::vector<DelayedRecord> delayed;
  std::uint32_t malformed_delays = 0;
  InvalidTimes invalid;
};

// The headers andyx-deliver-at of one record, of which the last valid one counts.
struct DelayHeaders {
  bool exist = false;
  TimeUs due_us = -1;

  void add(std::string_view value) {
    exist = true;
    if (value.empty() || value.find_first_not_of("0123456789") != std::string_view::npos) return;
    // This stays if the number is too large, so that the record is not delivered early.
    std::int64_t due_ms = std::numeric_limits<std::int64_t>::max();
    std::from_chars(value.begin(), value.end(), due_ms);
    due_us = time_of_timestamp(due_ms);
  }
};

// Removes the delays that exceed a limit.
void drop_excessive_delays(Timestamps& times, const DelayRules& rules) {
  const TimeUs stored_us =
      times.max_ms > 0 ? std::min(time_of_timestamp(times.max_ms), rules.now_us) : rules.now_us;
  std::erase_if(times.delayed, [&](const DelayedRecord& each) {
    return each.due_us - rules.now_us > rules.max_delay_us ||
           each.due_us - stored_us > rules.retention_us;
  });
}

// Returns how many bytes the delivery times can add to a batch. They have an entry for each offset,
// and a mirrored batch of one record can have a million offsets.
std::size_t room_for_times(std::size_t sent_bytes, const KafkaRules& rules) {
  constexpr std::size_t kMaxMirroredGrowth = 16;
  const std::size_t room = kMaxProducedBytes - sent_bytes;
  return rules.is_mirrored ? std::min(room, sent_bytes * kMaxMirroredGrowth) : room;
}

Checked check_topic_limits(std::uint32_t index, const KafkaRecord& record,
                           std::int64_t decompressed_bytes, const KafkaRules& rules) {
  const server::KafkaBatchSettings& topic = rules.topic;
  if (decompressed_bytes > topic.max_decompressed_bytes)
    return reject_record(index,
                         fmt::format("it has {} bytes, but max.decompressed.message.bytes is {}",
                                     decompressed_bytes, topic.max_decompressed_bytes));
  const std::int64_t time_ms = record.timestamp_ms;
  if (rules.log_append_time || time_ms == -1) return {};
  const bool is_after = time_ms > rules.now_ms;
  if (is_after ? time_ms - rules.now_ms <= topic.max_after_ms
               : time_ms >= rules.now_ms - topic.max_before_ms)
    return {};
  return reject_record(
      index,
      fmt::format("its timestamp {} exceeds message.timestamp.{}.max.ms; the time is {}", time_ms,
                  is_after ? "after" : "before", rules.now_ms),
      KafkaFault::kInvalidTimestamp);
}

// Returns the records in the topic's codec, and updates `fields`. They remain as they were `sent`
// if they are incompressible, or would be too large.
ByteSpan in_topic_codec(ByteSpan sent, ByteSpan records, const KafkaRules& rules,
                        std::size_t times_bytes, KafkaFields& fields,
                        std::vector<std::uint8_t>& buffer) {
  const KafkaCodec codec = rules.topic.codec ? KafkaCodec{*rules.topic.codec} : fields.codec();
  if (codec == fields.codec()) return sent;
  if (codec != KafkaCodec::kNone) {
    if (!kafka_compress(codec, records, buffer)) return sent;
    records = buffer;
  }
  if (kKafkaPrefixBytes + kKafkaFieldsBytes + records.size() + times_bytes > kMaxProducedBytes)
    return sent;
  fields.attributes = static_cast<std::uint16_t>((fields.attributes & ~KafkaFields::kCodecMask) |
                                                 std::to_underlying(codec));
  return records;
}

std::expected<Timestamps, KafkaRejection> check_kafka_records(ByteSpan records,
                                                              const KafkaFields& fields,
                                                              const KafkaRules& rules,
                                                              std::size_t sent_bytes) {
  const std::size_t limit =
      std::min(std::max(rules.max_message_bytes,
                        sent_bytes <= rules.max_message_bytes ? rules.max_inflated_bytes : 0),
               limits::kMaxMessageBytes);
  const bool has_topic_limits = rules.topic != server::KafkaBatchSettings{};
  const auto count = static_cast<std::uint32_t>(fields.count);
  const std::uint8_t* at = records.data();
  const std::uint8_t* const end = at + records.size();
  Timestamps timestamps;
  std::vector<std::uint32_t> without_key;
  std::int32_t previous_delta = -1;
  for (std::uint32_t index = 0; index < count; ++index) {
    KafkaRecord record;
    std::size_t bytes = 0;
    bool names_are_text = true;
    DelayHeaders delay;
    const std::uint8_t* const begin = at;
    const char* const fault =
        decode_kafka_record(at, end, fields.base_timestamp_ms, record,
                            [&](std::string_view name, std::string_view value) {
                              bytes += name.size() + value.size();
                              // Clients decode header names as strings.
                              names_are_text = names_are_text && is_utf8(name);
                              if (name == kExpiresHeader) {
                                timestamps.has_expiry = true;
                                timestamps.invalid.check(kExpiresHeader, value);
                              } else if (name == kDeliverAtHeader) {
                                delay.add(value);
                                timestamps.invalid.check(kDeliverAtHeader, value);
                              }
                            });
    if (fault != nullptr) return reject_record(index, fault);
    if (!names_are_text) return reject_record(index, "a header name is not valid UTF-8");
    if (has_topic_limits) {
      if (Checked valid = check_topic_limits(
              index, record, fields.codec() == KafkaCodec::kNone ? 0 : at - begin, rules);
          !valid)
        return std::unexpected(valid.error());
    }
    // Unless records were removed, this leaves only one valid delta for each.
    if (record.offset_delta <= previous_delta ||
        record.offset_delta >
            fields.last_offset_delta - static_cast<std::int32_t>(count - 1 - index))
      return reject_record(index, "its offset delta does not match its position in the batch");
    previous_delta = record.offset_delta;
    if (delay.exist) [[unlikely]] {
      if (delay.due_us < 0) ++timestamps.malformed_delays;
      if (delay.due_us > rules.delays.now_us)
        timestamps.delayed.push_back(
            {static_cast<std::uint32_t>(record.offset_delta), delay.due_us});
    }
    if (rules.require_keys && !record.key && without_key.size() < kMaxRecordsWithoutKey)
      without_key.push_back(index);
    bytes += (record.key ? record.key->size() : 0) + record.value.size();
    if (bytes > limit) {
      return reject_record(
          index,
          fmt::format(
              "it has {} bytes (key, headers and value), but the limit is {}{}", bytes, limit,
              limit == rules.max_inflated_bytes ? ", which max.message.bytes cannot raise" : ""),
          KafkaFault::kTooLarge);
    }
    if (index == 0) timestamps.first_ms = record.timestamp_ms;
    timestamps.max_ms = std::max(timestamps.max_ms, record.timestamp_ms);
  }
  if (at != end)
    return reject(KafkaFault::kInvalidRecord,
                  "unexpected bytes follow the last record of the batch");
  if (rules.is_mirrored && fields.has(KafkaFields::kLogAppendTime))
    timestamps.first_ms = timestamps.max_ms = fields.max_timestamp_ms;
  if (without_key.empty()) return timestamps;
  auto rejection = reject_record(without_key.front(), "it has no key, but the topic is compacted");
  rejection.error().also_without_key.assign(without_key.begin() + 1, without_key.end());
  return rejection;
}

}  // namespace

std::expected<WrappedBatch, KafkaRejection> wrap_kafka_batch(ByteSpan produced,
                                                             const KafkaRules& rules) {
  if (Checked framed = check_framing(produced, rules); !framed)
    return std::unexpected(framed.error());
  const ByteSpan body = produced.subspan(kKafkaPrefixBytes);
  KafkaFields fields = read_kafka_fields(body);
  if (rules.is_mirrored) {
    fields.attributes &= static_cast<std::uint16_t>(~KafkaFields::kTransactional);
    fields.producer_id = fields.base_sequence = fields.producer_epoch = -1;
  }
  if (Checked valid = check_fields(fields, rules); !valid) return std::unexpected(valid.error());

  KafkaDecompressor decompressor;
  const ByteSpan sent = body.subspan(kKafkaFieldsBytes);
  const auto records = decompressor.decompress(fields.codec(), sent);
  if (!records) {
    const bool too_large = records.error().code == ErrorCode::kMessageTooLarge;
    return reject(too_large ? KafkaFault::kTooLarge : KafkaFault::kInvalidRecord,
                  records.error().message);
  }
  if (const char* fault = find_unreadable_frame(fields.codec(), sent))
    return reject(KafkaFault::kInvalidRecord,
                  fmt::format("Java consumers could not read the batch, because {}", fault));
  auto timestamps = check_kafka_records(*records, fields, rules, produced.size());
  if (!timestamps) return std::unexpected(timestamps.error());

  const auto offsets = static_cast<std::uint32_t>(fields.last_offset_delta) + 1;
  std::vector<DelayedRecord>& delayed = timestamps->delayed;
  const std::size_t wanted_delays = delayed.size();
  drop_excessive_delays(*timestamps, rules.delays);
  if (!delayed.empty() && offsets * kDeliverAtEntryBytes > room_for_times(produced.size(), rules)) {
    if (!rules.is_mirrored) {
      return reject(KafkaFault::kTooLarge,
                    fmt::format("with its delivery times, the record batch exceeds {} bytes",
                                kMaxProducedBytes));
    }
    delayed.clear();
  }
  const std::size_t times_bytes = delayed.empty() ? 0 : offsets * kDeliverAtEntryBytes;

  std::vector<std::uint8_t> buffer;
  const ByteSpan stored = in_topic_codec(sent, *records, rules, times_bytes, fields, buffer);
  SharedBytes bytes =
      SharedBytes::allocate(kHeaderBytes + kKafkaFieldsBytes + stored.size() + times_bytes);
  std::memcpy(bytes.mutable_data() + kHeaderBytes, body.data(), kKafkaFieldsBytes);
  std::memcpy(bytes.mutable_data() + kHeaderBytes + kKafkaFieldsBytes, stored.data(),
              stored.size());
  std::uint8_t* const times = bytes.mutable_data() + bytes.size() - times_bytes;
  std::fill_n(times, times_bytes, std::uint8_t{0});
  for (const DelayedRecord& each : delayed)
    store(times + (each.offset_delta * kDeliverAtEntryBytes), each.due_us);
  Header header{.append_time_us = timestamps->has_expiry ? kExpiryMark : 0,
                .size_bytes = static_cast<std::uint32_t>(bytes.size()),
                .count = offsets,
                .flags = rules.log_append_time ? kFlagLogAppendTime : std::uint8_t{0},
                .kind = Kind::kKafka,
                .body_bytes = static_cast<std::uint32_t>(records->size()),
                .first_time_us = time_of_timestamp(timestamps->first_ms),
                .last_time_us = time_of_timestamp(timestamps->max_ms),
                .removed = offsets - static_cast<std::uint32_t>(fields.count)};
  if (fields.has(KafkaFields::kTransactional)) header.flags |= kFlagTransactional;
  if (times_bytes > 0) header.flags |= kFlagDeliverAt;
  // Older versions of Sarama omit the maximum timestamp.
  if (fields.max_timestamp_ms != timestamps->max_ms || stored.data() != sent.data() ||
      rules.is_mirrored) {
    fields.max_timestamp_ms = timestamps->max_ms;
    write_kafka_fields(writable_body(bytes, header), fields);
  }
  if (fields.producer_id > 0) {
    header.producer_id = static_cast<ProducerId>(fields.producer_id);
    header.sequence = static_cast<std::uint64_t>(fields.base_sequence);
    header.producer_epoch = static_cast<std::uint32_t>(fields.producer_epoch);
  }
  seal_stored(bytes, header);
  return WrappedBatch{header, std::move(bytes), timestamps->malformed_delays,
                      static_cast<std::uint32_t>(wanted_delays - delayed.size()),
                      timestamps->invalid};
}

void stamp_log_append_time(SharedBytes& batch, Header& header) {
  assert(header.is_kafka() && (header.flags & kFlagLogAppendTime) != 0);
  KafkaFields fields = read_kafka_fields(writable_body(batch, header));
  fields.attributes |= KafkaFields::kLogAppendTime;
  fields.max_timestamp_ms = timestamp_of_time(header.append_time_us);
  write_kafka_fields(writable_body(batch, header), fields);
  header.first_time_us = header.last_time_us = time_of_timestamp(fields.max_timestamp_ms);
  seal_stored(batch, header);
}

void stamp_transaction(SharedBytes& batch, Header& header, std::uint32_t number) {
  assert(header.is_kafka() && header.is_transactional());
  header.transaction = number;
  seal_stored(batch, header);
}

TimeUs time_of_timestamp(std::int64_t timestamp_ms) {
  TimeUs time_us = 0;
  if (!__builtin_mul_overflow(timestamp_ms, kUsPerMs, &time_us)) return time_us;
  return timestamp_ms < 0 ? std::numeric_limits<TimeUs>::min() : std::numeric_limits<TimeUs>::max();
}

std::int64_t timestamp_of_time(TimeUs time_us) {
  return time_us / kUsPerMs - (time_us % kUsPerMs < 0 ? 1 : 0);
}

}  // namespace andyx::batch
