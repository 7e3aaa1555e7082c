// The idempotent producers that a connection has recently told to retry a batch, by partition.
//
// The batches that were pipelined after such a batch arrive with a gap in their sequence. If
// librdkafka gets OUT_OF_ORDER_SEQUENCE_NUMBER for one, it raises its epoch and sends all its
// unacknowledged batches again, including those that were stored. It must get a retriable error
// instead. Entries expire, so that a gap that retries do not close is still reported.
//
// Pure; the connection's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "server/kafka/data/unconfirmed_batches.h"

namespace andyx::server::kafka {

class RecentRetries {
 public:
  using Stream = UnconfirmedBatches::Stream;

  void add(const Stream& stream, std::uint64_t now_ms) {
    if (until_ms_.size() >= kMaxStreams) {
      until_ms_.clear();
      all_until_ms_ = now_ms + kKeptMs;
    }
    until_ms_[stream] = now_ms + kKeptMs;
  }

  bool contains(const Stream& stream, std::uint64_t now_ms) const {
    const auto found = until_ms_.find(stream);
    return now_ms < (found == until_ms_.end() ? all_until_ms_ : found->second);
  }

 private:
  static constexpr std::size_t kMaxStreams = 20'000;
  static constexpr std::uint64_t kKeptMs = 10'000;

  std::map<Stream, std::uint64_t> until_ms_;
  std::uint64_t all_until_ms_ = 0;  // stands for the entries that were dropped at the limit
};

}  // namespace andyx::server::kafka
