// The delivery settings that are stored with a subscription. Values; usable from any thread.
#pragma once

#include <cstdint>

namespace andyx::server {

// 0 turns a setting off. The members are fields of metadata commands, so add new ones at the end.
struct DeliveryPolicy {
  bool queue = false;  // the subscription, which is shared and nonresilient, has the type `queue`
  std::uint32_t ack_timeout_ms = 0;
  std::uint32_t backoff_ms = 0;      // the delay after the first failed delivery; it then doubles
  std::uint32_t max_backoff_ms = 0;  // 0: the default
  std::uint32_t max_deliveries = 0;

  bool operator==(const DeliveryPolicy&) const = default;
};

// The settings that a request specifies. -1 means not specified.
struct DeliveryChange {
  std::int64_t ack_timeout_ms = -1;
  std::int64_t backoff_ms = -1;
  std::int64_t max_backoff_ms = -1;
  std::int64_t max_deliveries = -1;
};

}  // namespace andyx::server
