#include "server/core/keys/key_batches.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>

#include "protocol/base/injected_fault.h"
#include "protocol/base/try.h"
#include "server/core/base/redrive_producer.h"
#include "server/core/batch/views.h"

namespace andyx::server {

storage::KeyHash hash_key(std::string_view key, std::uint64_t seed) {
  const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data(), key.size(), seed);
  return {hash.high64, hash.low64};
}

void KeyBatch::move_to(Offset base_offset) {
  const Offset distance = base_offset - from;  // It may wrap around, and then so do the sums.
  for (KeyRow& row : rows) row.offset += distance;
  from += distance;
  to += distance;
}

KeyBatch list_keys(batch::BatchEditor& editor, std::uint64_t seed, const KeyPlacement& placement,
                   Offset from, Offset to) {
  const batch::Header& header = editor.header();
  KeyBatch keys{.from = std::max(from, header.base_offset),
                .to = std::min(to, header.end_offset()),
                .transaction_of = header.is_transactional() ? header.producer_id : 0,
                .is_lost = header.lost()};
  if (header.is_marker())
    keys.marker = header.is_abort_marker() ? KeyBatch::Marker::kAbort : KeyBatch::Marker::kCommit;
  if (header.producer_id >= kRedriveProducers &&
      header.append_time_us >= placement.redriven_until_us)
    return keys;
  keys.rows.reserve(editor.records().size());
  for (const batch::RecordKey& record : editor.records()) {
    if (record.key.empty() || record.offset < from || record.offset >= to) continue;
    KeyRow row{hash_key(record.key, seed), record.offset, record.is_tombstone};
    for (unsigned each = 0; placement.partitions > 1 && each < batch::kPartitionerNames.size();
         ++each) {
      const KeyPlacement tried{placement.partition, placement.partitions,
                               static_cast<batch::Partitioner>(each)};
      const bool is_setting = tried.partitioner == placement.partitioner;
      const auto bit = static_cast<std::uint8_t>(1U << each);
      if ((!is_setting && (placement.known_misfits & bit) != 0) || tried.holds(record.key))
        continue;
      row.misfits |= bit;
      if (is_setting) row.is_misplaced = true;
    }
    keys.rows.push_back(row);
  }
  return keys;
}

std::optional<MisplacedKey> find_misplaced_key(std::span<const batch::RecordKey> records,
                                               const KeyPlacement& placement, bool is_kafka) {
  const auto first_misplaced = [&](batch::Partitioner partitioner) {
    const KeyPlacement tried{placement.partition, placement.partitions, partitioner};
    return std::ranges::find_if(records, [&](const batch::RecordKey& record) {
      return !record.key.empty() && !tried.holds(record.key);
    });
  };
  const auto misplaced = first_misplaced(placement.partitioner);
  if (misplaced == records.end() || injected(InjectedFault::kKeysInAnyPartition)) return {};
  const std::string_view setting =
      batch::kPartitionerNames[std::to_underlying(placement.partitioner)];
  const auto producer_has = [is_kafka](batch::Partitioner partitioner) {
    return !is_kafka || partitioner != batch::Partitioner::kXxh3;
  };
  std::string fitting;
  for (std::size_t other = 0; other < batch::kPartitionerNames.size(); ++other) {
    const auto partitioner = static_cast<batch::Partitioner>(other);
    if (producer_has(partitioner) && first_misplaced(partitioner) == records.end())
      fitting.append(fitting.empty() ? "" : " or ").append(batch::kPartitionerNames[other]);
  }
  std::string message = fmt::format(
      "a key of the batch belongs to partition {}, because the topic has key-index=true and "
      "partitioner={}",
      batch::partition_of_key(misplaced->key, placement.partitions, placement.partitioner),
      setting);
  // A few keys can fit by chance, so this does not prove which one the producer uses.
  if (!fitting.empty()) message += fmt::format("; this batch would fit {}", fitting);
  std::string remedy =
      producer_has(placement.partitioner)
          ? fmt::format("Let the producer choose the partition of each key with {}.", setting)
          : "No Kafka client has this partitioner. Give the topic partitioner=murmur2 (Java, "
            "franz-go) or crc32 (librdkafka).";
  return MisplacedKey{static_cast<std::uint32_t>(misplaced - records.begin()),
                      fail(ErrorCode::kBadArgument, std::move(message), std::move(remedy)).error()};
}

Result<SharedBytes> extract_message(const SharedBytes& stored, Offset offset,
                                    std::string_view key) {
  const auto missing = [] { return fail(ErrorCode::kUnknownKey, "the message has been removed"); };
  const auto header = batch::read_header(stored.span());
  ANDYX_TRY(header);
  if (offset < header->base_offset || offset >= header->end_offset()) return missing();
  if (header->lost()) {
    return std::unexpected(Error{
        .code = ErrorCode::kCorrupt,
        .message = fmt::format("the key's message at offset {} was lost on all replicas", offset),
        .go_on_at = offset + 1,
        .specific_remedy = "Write the key again, or restore the topic from a backup."});
  }
  auto part = batch::batch_part(stored, offset, offset + 1);
  ANDYX_TRY(part);
  if (batch::needs_native_view(*header)) {
    auto view = batch::native_view(*part);
    ANDYX_TRY(view);
    part = std::move(view->front());
  }
  batch::BatchEditor editor(batch::ScratchBuffer::Lifetime::kShort);
  ANDYX_TRY(editor.open(*part));
  if (editor.records().empty() || editor.records().front().key != key) return missing();
  // The memory of a read can be shared with many other batches.
  return part->size() * 4 < part->charged_bytes() ? SharedBytes::copy_of(part->span()) : *part;
}

}  // namespace andyx::server
