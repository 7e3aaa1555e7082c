// How a Kafka consumer group is recognized among the subscriptions of a topic. Any thread.
#pragma once

#include <string_view>

namespace andyx {

// The name of a native subscription cannot contain a colon.
inline constexpr std::string_view kKafkaGroupPrefix = "kafka:";

constexpr bool is_kafka_group(std::string_view subscription) {
  return subscription.starts_with(kKafkaGroupPrefix);
}

}  // namespace andyx
