// The delivery settings that are stored with a subscription. Values; usable from any thread.
#pragma once

#include <cstdint>
#include <string>

namespace andyx::server {

// Selects the messages that a subscription delivers. An empty member selects all.
struct DeliveryFilter {
  std::string where{};  // conditions as in a search
  std::string key{};

  bool empty() const { return where.empty() && key.empty(); }
  bool operator==(const DeliveryFilter&) const = default;
};

// The delay before a redelivery. It doubles with each failure.
struct Backoff {
  std::uint32_t first_ms = 0;  // 0: none
  std::uint32_t max_ms = 0;
};

inline constexpr std::int64_t kUntilResumed = INT64_MAX;
inline constexpr std::int64_t kMaxDeliveryRate = 1'000'000'000;

// 0 turns a setting off. The members are fields of metadata commands, so add new ones at the end.
struct DeliveryPolicy {
  bool queue = false;  // the subscription, which is shared and nonresilient, has the type `queue`
  std::uint32_t ack_timeout_ms = 0;
  std::uint32_t backoff_ms = 0;      // the delay after the first failed delivery; it then doubles
  std::uint32_t max_backoff_ms = 0;  // 0: the default
  std::uint32_t max_deliveries = 0;
  std::uint32_t delete_after_idle_ms = 0;
  std::string filter_where{}, filter_key{};
  std::uint32_t max_unconfirmed_acks = 0;  // 0: the default
  // The controls.
  std::uint32_t max_rate = 0;  // messages per second, over all partitions
  std::int64_t max_age_ms = 0;
  bool dead_letter_expired = false;
  std::int64_t paused_until_us = 0;  // by the wall clock, or kUntilResumed

  DeliveryFilter filter() const { return {filter_where, filter_key}; }
  bool is_filtered_or_temporary() const {
    return delete_after_idle_ms != 0 || !filter_where.empty() || !filter_key.empty();
  }
  bool has_controls() const {
    return max_rate != 0 || max_age_ms != 0 || dead_letter_expired || paused_until_us != 0;
  }

  bool operator==(const DeliveryPolicy&) const = default;
};

// The settings that a request specifies. -1 means not specified.
struct DeliveryChange {
  std::int64_t ack_timeout_ms = -1;
  std::int64_t backoff_ms = -1;
  std::int64_t max_backoff_ms = -1;
  std::int64_t max_deliveries = -1;
  std::int64_t delete_after_idle_ms = -1;
  bool set_filter_where = false, set_filter_key = false;
  std::string filter_where{}, filter_key{};
  std::int64_t max_unconfirmed_acks = -1;
  std::int64_t max_rate = -1;
  std::int64_t max_age_ms = -1;
  std::int64_t dead_letter_expired = -1;
  std::int64_t paused_until_us = -1;
};

}  // namespace andyx::server
