// A producer and a group member that use librdkafka. They record the same events as the native
// workers, so the same rules judge them. Each function runs on a thread of its own until it is
// stopped.
#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>

#include "tests/fault/cluster/kafka_properties.h"
#include "tests/fault/workload/consumer_worker.h"
#include "tests/fault/workload/producer_worker.h"

namespace andyx::test::fault {

// Sends messages to all partitions at a steady rate, and finally waits for their delivery reports.
void run_kafka_producer(const std::stop_token& stop, Stage& stage,
                        const KafkaProperties& properties, std::uint64_t seed);

// Consumes the topic, commits what it has recorded, and reads the group's offsets back.
//
// librdkafka 2.0.2 updates the address of the group's coordinator only if the coordinator's node id
// changes. The member therefore restarts its client if the coordinator has been unreachable since
// `address_changes` increased. It does not restart in any other case, which could hide a fault.
void run_kafka_member(const std::stop_token& stop, Stage& stage, const KafkaProperties& properties,
                      SubscriptionIndex subscription, ConsumerId consumer, Progress& progress,
                      const std::function<std::uint32_t()>& address_changes);

}  // namespace andyx::test::fault
