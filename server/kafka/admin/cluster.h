// The cluster as a Kafka client sees it through one listener. Only on the connection's loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/core/metadata/image.h"
#include "server/kafka/exchange.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {

struct ListedBroker {
  std::int32_t id = 0;
  std::string host;
  std::int32_t port = 0;
  std::optional<std::string> rack;
};

// Returns the brokers that are online and have the exchange's listener, in the order of their ids.
std::vector<ListedBroker> listed_brokers(const Exchange& exchange);

// Returns the controller if it is among `brokers`, and otherwise another of them, because every
// node accepts administrative requests. Returns -1 if there are none.
std::int32_t listed_controller(const Exchange& exchange, const std::vector<ListedBroker>& brokers);

// Calls `then` as soon as this node's own listeners are in the metadata, which takes a moment after
// it has started. If they do not appear, it closes the connection instead. It drops `then` if the
// connection has ended.
void when_announced(const ExchangePtr& exchange, std::move_only_function<void()> then);

// Returns the group topic if the session's list of topics includes __consumer_offsets, or null.
std::shared_ptr<const Topic> listed_offsets_topic(const Exchange& exchange);

// Fills in a partition of Metadata or DescribeTopicPartitions.
void describe_partition(const PartitionRecord& record, const std::vector<ListedBroker>& brokers,
                        auto& partition) {
  const auto is_listed = [&](std::int32_t id) {
    return std::ranges::binary_search(brokers, id, {}, &ListedBroker::id);
  };
  const bool led = is_listed(static_cast<std::int32_t>(record.main));
  if (!led) partition.error_code = wire::ErrorCode::kLeaderNotAvailable;
  partition.partition_index = static_cast<std::int32_t>(record.index);
  partition.leader_id = led ? static_cast<std::int32_t>(record.main) : -1;
  partition.leader_epoch = static_cast<std::int32_t>(record.main_epoch);
  partition.replica_nodes = listed_replicas(record);
  partition.isr_nodes.assign(record.in_sync.begin(), record.in_sync.end());
  for (const std::int32_t replica : partition.replica_nodes) {
    if (!is_listed(replica)) partition.offline_replicas.push_back(replica);
  }
}

// These return a bit for each ACL operation that the session may perform.
std::int32_t cluster_operations(Session& session, const std::string& name_space);
std::int32_t topic_operations(Session& session, std::shared_ptr<const Topic> topic);

}  // namespace andyx::server::kafka
