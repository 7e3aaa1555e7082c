#include "tools/mirror/core/record_comparison.h"

#include <fmt/core.h>
#include <xxhash.h>

#include <algorithm>
#include <limits>

#include "protocol/base/try.h"
#include "server/core/batch/kafka_records.h"
#include "tools/mirror/core/batch_plan.h"

namespace andyx::mirror {
namespace {

std::uint64_t extend_hash(std::uint64_t hash, std::string_view bytes) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), hash + (batch::is_null(bytes) ? 1 : 2));
}

// Saturates as the server does.
std::int64_t microseconds_of(std::int64_t timestamp_ms) {
  using Limits = std::numeric_limits<std::int64_t>;
  std::int64_t time_us = 0;
  if (!__builtin_mul_overflow(timestamp_ms, 1000, &time_us)) return time_us;
  return timestamp_ms < 0 ? Limits::min() : Limits::max();
}

}  // namespace

RecordDigest digest_of(Offset offset, std::int64_t time_us, std::optional<std::string_view> key,
                       std::string_view value, std::span<const batch::RecordHeader> headers) {
  RecordDigest digest{.offset = offset,
                      .key = key ? std::max<std::uint64_t>(extend_hash(0, *key), 1) : 0,
                      .is_tombstone = batch::is_null(value)};
  digest.content = extend_hash(digest.key ^ static_cast<std::uint64_t>(time_us), value);
  for (const batch::RecordHeader& header : headers)
    if (!header.name.empty())
      digest.content = extend_hash(extend_hash(digest.content, header.name), header.value);
  return digest;
}

Status digest_batches(ByteSpan batches, std::deque<RecordDigest>& digests) {
  return for_each_record(batches, [&digests](const SourceRecord& each) {
    digests.push_back(digest_of(each.offset, each.time_us, each.key, each.value, each.headers));
    return Status{};
  });
}

Status for_each_record(ByteSpan batches, const std::function<Status(const SourceRecord&)>& visit) {
  batch::KafkaDecompressor decompressor;
  std::vector<batch::RecordHeader> headers;
  while (!batches.empty()) {
    const auto head = read_batch_head(batches);
    if (!head || head->size_bytes == 0 || head->magic != batch::kKafkaMagic)
      return fail(ErrorCode::kBadBatch, "the source has sent an invalid batch");
    const auto unreadable = [&head](std::string_view why) {
      return fail(
          ErrorCode::kBadBatch,
          fmt::format("the source's batch at offset {} cannot be read: {}", head->base, why));
    };
    const batch::KafkaFields fields{.attributes = head->attributes};
    if (fields.codec() > batch::KafkaCodec::kZstd) return unreadable("its codec is unknown");
    const auto records = decompressor.decompress(
        fields.codec(), batches.first(head->size_bytes).subspan(kBatchHeadBytes));
    if (!records) return unreadable(records.error().message);
    const std::uint8_t* at = records->data();
    for (std::int32_t index = 0; index < head->count; ++index) {
      batch::KafkaRecord record;
      headers.clear();
      const char* const fault = batch::decode_kafka_record(
          at, records->data() + records->size(), head->base_timestamp_ms, record,
          [&headers](std::string_view name, std::string_view value) {
            headers.push_back({name, value});
          });
      if (fault != nullptr) return unreadable(fault);
      if (fields.has(batch::KafkaFields::kLogAppendTime))
        record.timestamp_ms = head->max_timestamp_ms;
      ANDYX_TRY(visit({head->base + static_cast<Offset>(record.offset_delta),
                       microseconds_of(record.timestamp_ms), record.key, record.value, headers}));
    }
    batches = batches.subspan(head->size_bytes);
  }
  return {};
}

void RecordComparison::add(const RecordDigest* original, const RecordDigest* copy) {
  const RecordDigest& record = original != nullptr ? *original : *copy;
  if (record.key % shares_ != share_) return;
  const auto report = [&](std::string_view reason) {
    if (found_.size() < kMaxDifferences) found_.push_back({record.offset, reason});
  };
  const bool is_on_both = original != nullptr && copy != nullptr;
  if (is_on_both && original->content != copy->content) report("different");
  if (!compacted_) {
    if (!is_on_both) report(original != nullptr ? "missing" : "unexpected");
  } else if (record.key != 0) {  // Kafka's compaction removes records without a key.
    LastValue& last = last_[record.key];
    const Offset value_at = record.is_tombstone ? kNoOffset : record.offset;
    if (original != nullptr) last.original = value_at;
    if (copy != nullptr) last.copy = value_at;
    last.lost = original == nullptr && last.original != kNoOffset ? record.offset : kNoOffset;
  }
}

std::vector<Difference> RecordComparison::differences(bool with_missing) const {
  std::vector<Difference> all = found_;
  for (const auto& [key, last] : last_) {
    if (last.original == last.copy || all.size() >= kMaxDifferences) continue;
    if (last.lost != kNoOffset) {
      all.push_back({last.lost, "unexpected"});
      continue;
    }
    if (last.original != kNoOffset && !with_missing) continue;
    all.push_back(last.original != kNoOffset ? Difference{last.original, "missing"}
                                             : Difference{last.copy, "unexpected"});
  }
  std::ranges::sort(all, {}, &Difference::offset);
  return all;
}

}  // namespace andyx::mirror
