// How Kafka's groups are recognized among the subscriptions of a topic. The group's id follows the
// prefix, and percent_decoded() restores its bytes. Any thread.
#pragma once

#include <string_view>

#include "protocol/text/encodings.h"

namespace andyx {

// The name of a native subscription cannot contain a colon.
inline constexpr std::string_view kKafkaGroupPrefix = "kafka:";

constexpr bool is_kafka_group(std::string_view subscription) {
  return subscription.starts_with(kKafkaGroupPrefix);
}

// Unlike a consumer group, a share group is stored and served as a subscription.
inline constexpr std::string_view kShareGroupPrefix = "share:";

constexpr bool is_share_group(std::string_view subscription) {
  return subscription.starts_with(kShareGroupPrefix);
}

}  // namespace andyx
