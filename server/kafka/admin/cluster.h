// The cluster as a Kafka client sees it through one listener. Only on the connection's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/core/metadata/image.h"
#include "server/kafka/exchange.h"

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

// These return a bit for each ACL operation that the session may perform.
std::int32_t cluster_operations(Session& session, const std::string& name_space);
std::int32_t topic_operations(Session& session, std::shared_ptr<const Topic> topic);

}  // namespace andyx::server::kafka
