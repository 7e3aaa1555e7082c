// Turns the record batches of Kafka producers into stored batches (version 2, kind "kafka" in
// protocol/batch/batch_format.h). They are recompressed only if the topic requires it. Pure
// functions; any thread.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/expiry_header.h"
#include "protocol/base/limits.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_reader.h"
#include "server/core/base/settings.h"

namespace andyx::batch {

// Each fault corresponds to one of Kafka's error codes.
enum class KafkaFault : std::uint8_t {
  kCorrupt,                 // CORRUPT_MESSAGE: truncated, or a wrong CRC
  kInvalidRecord,           // INVALID_RECORD: intact, but malformed or not supported
  kTooLarge,                // MESSAGE_TOO_LARGE
  kUnsupportedCompression,  // UNSUPPORTED_COMPRESSION_TYPE
  kInvalidTimestamp,        // INVALID_TIMESTAMP
};

struct KafkaRejection {
  KafkaFault fault = KafkaFault::kCorrupt;
  std::string message;
  std::optional<std::uint32_t> record;  // the index of the record at fault, if there is one
  // If that record lacks a required key, these later ones do too. Clients use the list to tell the
  // invalid messages of a batch from the others. It ends after 10,000 records.
  std::vector<std::uint32_t> also_without_key{};
};

// Which values of the header andyx-deliver-at delay a record: those after `now_us` and within both
// limits. A record beyond a limit is stored without a delay, so the caller must set no limit if it
// wants to reject such a record.
struct DelayRules {
  static constexpr TimeUs kNoLimit = INT64_MAX;

  TimeUs now_us = 0;
  TimeUs max_delay_us = 0;
  TimeUs retention_us = kNoLimit;  // counts from the batch's largest timestamp, as for a mirror
};

// What the topic and the version of the request permit. Larger values than the defaults have no
// effect.
struct KafkaRules {
  std::size_t max_message_bytes = limits::kMaxMessageBytes;  // key, headers and value of a record
  std::size_t max_batch_bytes = limits::kMaxBatchBytes;      // as sent
  bool allow_zstd = true;
  bool log_append_time = false;  // the partition will replace the timestamps with the append time
  bool allow_transactional = false;  // the request has a transactional id
  bool require_keys = false;         // the topic is compacted
  // Replaces max_message_bytes if the whole batch as sent is within that limit, as in Kafka.
  std::size_t max_inflated_bytes = 0;
  server::KafkaBatchSettings topic{};
  std::int64_t now_ms = 0;
  // The batch was fetched from another cluster. It can lack records, and keeps its timestamp type
  // and delete horizon. It loses its producer, whose id this cluster may assign as well.
  bool is_mirrored = false;
  DelayRules delays{};
};

struct WrappedBatch {
  Header header;  // producer_id is 0 unless the producer is idempotent
  SharedBytes bytes;
  std::uint32_t malformed_delays = 0;  // records whose headers andyx-deliver-at are all invalid
  std::uint32_t undelayed = 0;         // records that are not due, but are stored without a delay
  InvalidTimes invalid_times{};
};

// Verifies the records field of one partition in a Produce request, which must hold exactly one
// batch with magic 2, and copies it into a stored batch. Checks the CRC and every record, corrects
// the maximum timestamp, and rejects control batches. A transactional batch gets
// kFlagTransactional, and one with a delayed record kFlagDeliverAt.
std::expected<WrappedBatch, KafkaRejection> wrap_kafka_batch(ByteSpan produced,
                                                             const KafkaRules& rules = {});

// Sets the timestamps of a wrapped batch with kFlagLogAppendTime to `header.append_time_us`, and
// updates both checksums and `header`. The caller must be the only user of the bytes.
void stamp_log_append_time(SharedBytes& batch, Header& header);

// Stores the number of a wrapped batch's transaction, and updates its checksum and `header`. The
// caller must be the only user of the bytes.
void stamp_transaction(SharedBytes& batch, Header& header, std::uint32_t number);

// Converts a Kafka timestamp to microseconds; saturates instead of overflowing.
TimeUs time_of_timestamp(std::int64_t timestamp_ms);
// Converts microseconds to a Kafka timestamp; rounds down.
std::int64_t timestamp_of_time(TimeUs time_us);

}  // namespace andyx::batch
