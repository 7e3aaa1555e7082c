#include "clients/cpp/src/out_batch.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/client_errors.h"
#include "clients/cpp/src/sealed_batch.h"
#include "protocol/base/expiry_header.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/batch/key_hash.h"

namespace andyx::client {

Status ExpiringHeaders::assign(const OutMessage& message, const ClusterClock& clock) {
  if (std::cmp_greater(message.ttl_ms, limits::kMaxRetentionMs)) {
    return option_out_of_range("ttl_ms", message.ttl_ms,
                               "at most " + std::to_string(limits::kMaxRetentionMs));
  }
  expires_ = expiry_header_value(message.ttl_ms, message.deliver_at_us, clock.now_us());
  headers_.clear();
  headers_.reserve(message.headers.size() + 1);
  for (const Header& header : message.headers)
    if (header.name != kExpiresHeader) headers_.push_back(header);
  headers_.push_back({kExpiresHeader, expires_});
  return {};
}

Result<OutMessage> with_absolute_delay(OutMessage message, const ClusterClock& clock) {
  if (message.deliver_at_us != 0)
    return fail(ErrorCode::kBadArgument, "a message has both delay_ms and deliver_at_us",
                "Set only one of them.");
  if (message.delay_ms > limits::kMaxDeliverAheadMs) {
    return option_out_of_range("delay_ms", message.delay_ms,
                               "at most " + std::to_string(limits::kMaxDeliverAheadMs));
  }
  message.deliver_at_us =
      clock.now_us() + static_cast<TimeUs>(std::exchange(message.delay_ms, 0)) * 1'000;
  return message;
}

Warning ids_are_ignored(const std::string& topic) {
  return {.code = "message_id_ignored",
          .topic = topic,
          .message = "message ids have no effect on topic " + topic +
                     ", because it has no deduplication window; to discard duplicates, give the "
                     "topic the setting dedup-window-ms"};
}

Status MessageNeeds::check(const TopicMetadata& topic) const {
  if (topic.max_message_bytes == 0) return {};
  return check_size(largest_bytes, topic.max_message_bytes);
}

Status OutBatch::add(const OutMessage& message, const ClusterClock& clock) {
  if (message.delay_ms != 0) {
    const Result<OutMessage> delayed = with_absolute_delay(message, clock);
    ANDYX_TRY(delayed);
    return add(*delayed, clock);
  }
  ExpiringHeaders expiring;
  if (message.ttl_ms != 0) ANDYX_TRY(expiring.assign(message, clock));
  const batch::RecordInput record{
      .key = message.key,
      .payload = message.payload,
      .headers = message.ttl_ms != 0 ? expiring.view() : message.headers,
      .time_us = message.time_us != 0 ? message.time_us : net::wall_time_us(),
      .deliver_at_us = message.deliver_at_us,
      .message_id_hash = message.message_id ? batch::hash_message_id(*message.message_id) : 0,
  };
  needs_.largest_bytes = std::max(needs_.largest_bytes, size_of_message(record));
  needs_.has_ids |= message.message_id.has_value();
  Status added = builder_.add(record);
  if (added || added.error().code != ErrorCode::kLimitReached) return added;
  return fail(ErrorCode::kMessageTooLarge,
              "only the first " + count_of(builder_.count(), "message") + " fit into one batch",
              "Write fewer or smaller messages at a time.");
}

}  // namespace andyx::client
