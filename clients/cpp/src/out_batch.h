// Encodes messages into one batch without a Producer, for writes of keys and for outputs. A value,
// used by one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "andyx/producer.h"
#include "clients/cpp/src/cluster.h"
#include "protocol/batch/batch_builder.h"

namespace andyx::client {

// The headers of a message that has a time to live.
class ExpiringHeaders {
 public:
  // Fails if the time is out of range.
  Status assign(const OutMessage& message, const ClusterClock& clock);
  // The views are valid while this object, unmoved, and the message's headers are.
  std::span<const Header> view() const { return headers_; }

 private:
  std::string expires_;
  std::vector<Header> headers_;
};

// Returns the message with its `delay_ms` converted to `deliver_at_us`. Fails if both are set, or
// if the delay is too long.
Result<OutMessage> with_absolute_delay(OutMessage message, const ClusterClock& clock);

Warning ids_are_ignored(const std::string& topic);

// What a topic has to support to accept some messages.
struct MessageNeeds {
  std::uint64_t largest_bytes = 0;
  bool has_ids = false;

  Status check(const TopicMetadata& topic) const;
};

class OutBatch {
 public:
  // Ignores the message's partition. Fails with kMessageTooLarge if the batch is full.
  Status add(const OutMessage& message, const ClusterClock& clock);
  const MessageNeeds& needs() const { return needs_; }
  SharedBytes build() { return builder_.build({}); }  // without a producer id

 private:
  batch::BatchBuilder builder_;
  MessageNeeds needs_;
};

}  // namespace andyx::client
