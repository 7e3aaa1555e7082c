// Decides which Kafka batches a new main rejects because an earlier one may still arrive.
//
// librdkafka can send a batch to the new main before it has requeued an earlier one that the old
// main rejected. A sequence error would make it raise its epoch, which defeats deduplication, and
// storing the batch of an unknown producer would lock the earlier one out.
//
// Pure; the partition's loop. Lives for a few seconds from the first Kafka batch of a main epoch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "server/core/partition/producer_table.h"

namespace andyx::server {

class ReorderedRetries {
 public:
  explicit ReorderedRetries(std::uint64_t now_ms) : until_ms_(now_ms + kPeriodMs) {}

  bool has_ended(std::uint64_t now_ms) const { return now_ms >= until_ms_; }

  // Returns whether the batch must get a retriable error, and remembers that.
  bool rejects(const batch::Header& header, const ProducerTable& producers) {
    const auto verdict = producers.check(header);
    if (!verdict) return verdict.error().code == ErrorCode::kOutOfSequence;
    return producers.begins_midway(header) && !repeats_oldest(header);
  }

 private:
  static constexpr std::uint64_t kPeriodMs = 5'000;
  static constexpr std::size_t kMaxProducers = 1'000;  // any others wait for the whole period

  // After an error, a client continues with its oldest unacknowledged batch. If that is the one
  // that was rejected, nothing precedes it: the producer's state has expired.
  bool repeats_oldest(const batch::Header& header) {
    const auto found = oldest_rejected_.find(header.producer_id);
    if (found == oldest_rejected_.end()) {
      if (oldest_rejected_.size() < kMaxProducers)
        oldest_rejected_.emplace(header.producer_id, header.sequence);
      return false;
    }
    const std::uint64_t ahead = (header.sequence - found->second) % batch::kKafkaSequences;
    if (ahead > batch::kKafkaSequences / 2) found->second = header.sequence;  // it is behind
    return ahead == 0;
  }

  std::uint64_t until_ms_;
  std::map<ProducerId, std::uint64_t> oldest_rejected_;  // sequences
};

}  // namespace andyx::server
