// Tells a client the new leader of a partition, which saves it a Metadata request (KIP-951). Only
// on the connection's loop.
#pragma once

#include <algorithm>

#include "server/broker/loop/core_loop.h"
#include "server/kafka/exchange.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {

// `response` belongs to Produce or Fetch, and `result` is one of its partitions.
void name_current_leader(const Exchange& exchange, const PartitionRecord& record, auto& result,
                         auto& response) {
  const Image& image = exchange.loop().image();
  const KafkaListener* listener = find_listener(image, record.main, exchange.listener());
  if (listener == nullptr) return;
  const auto id = static_cast<std::int32_t>(record.main);
  result.current_leader = {id, static_cast<std::int32_t>(record.main_epoch)};
  auto& endpoints = response.node_endpoints;
  if (std::ranges::any_of(endpoints, [id](const auto& each) { return each.node_id == id; })) return;
  endpoints.push_back({.node_id = id, .host = listener->host, .port = listener->port});
  if (const auto node = image.find_node(record.main); !node->zone.empty())
    endpoints.back().rack = node->zone;
}

}  // namespace andyx::server::kafka
