// librdkafka needs three workarounds when a broker leaves.
//
// Version 2.10 and later can keep waiting for a group coordinator that has left
// (https://github.com/confluentinc/librdkafka/issues/5511). For 20 minutes after a node starts or
// leaves, the server therefore closes a connection that is silent for 3 seconds after
// send_offsets_to_transaction begins. When a node leaves, the server also closes the idle
// connections of librdkafka's admin client, so that it fetches the list of brokers again.
//
// A consumer can deadlock if it learns of a broker's departure and of the new leaders at the same
// time (https://github.com/confluentinc/librdkafka/issues/5476). A Metadata response for named
// topics therefore lists an offline broker for 3 more seconds, but never as a leader.
//
// If the broker has become silent, the others close their connections with librdkafka, which makes
// it fetch the metadata. They do so again when the broker stops lingering, because only its absence
// ends the requests in flight, for which an idempotent producer waits.
#include "server/kafka/broker_departures.h"

#include <algorithm>

#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

// While a leader is unreachable, librdkafka asks for metadata about once per second.
constexpr std::uint64_t kBrokerLingerMs = 3'000;
// By default, librdkafka forgets a coordinator that it has not used for 15 minutes.
constexpr std::uint64_t kStaleCoordinatorMs = 1'200'000;

bool all_coordinators_online(const Image& image) {
  const auto topic = image.find_topic(image.group_topic_id);
  return !topic || std::ranges::none_of(topic->partitions(), [](const PartitionRecord& partition) {
    return partition.main == 0;
  });
}

// It visits the partitions only while a node is unreachable.
std::set<NodeId> fenced_nodes(const Image& image) {
  std::set<NodeId> fenced;
  for (const NodeRecord& node : image.nodes) {
    if (node.alive && node.verdict == NodeVerdict::kUnreachable) fenced.insert(node.id);
  }
  for (const Topic& topic : image.topics_by_id) {
    if (fenced.empty()) break;
    for (const PartitionRecord& partition : topic.partitions()) fenced.erase(partition.main);
  }
  return fenced;
}

}  // namespace

void BrokerDepartures::update(const Image& image, std::uint64_t now_ms) {
  for (const auto& [id, known] : known_) {
    if (known.listed_until_ms <= now_ms_ || known.listed_until_ms > now_ms) continue;
    ++count_;
    if (known.is_silent) ++silent_count_;
  }
  now_ms_ = now_ms;
  // This node does not know which brokers left before it started.
  if (!position_) stale_until_ms_ = now_ms + kStaleCoordinatorMs;
  if (std::exchange(position_, image.position) != image.position) {
    follow_brokers(image);
    coordinators_online_ = all_coordinators_online(image);
  }
  if (!coordinators_online_) stale_until_ms_ = now_ms + kStaleCoordinatorMs;
}

void BrokerDepartures::follow_brokers(const Image& image) {
  fenced_ = fenced_nodes(image);
  const auto listener_of = [&](NodeId node) {
    return is_fenced(node) ? nullptr : find_listener(image, node, listener_);
  };
  for (auto& [id, known] : known_) {
    if (known.listed_until_ms || listener_of(id) != nullptr) continue;
    departed_.insert(id);
    known.listed_until_ms = now_ms_ + kBrokerLingerMs;
    ++count_;
    stale_until_ms_ = now_ms_ + kStaleCoordinatorMs;
  }
  // The addresses of these nodes may belong to another cluster.
  std::erase_if(known_, [&](const auto& entry) {
    const auto node = image.find_node(entry.first);
    return !node || node->left_behind;
  });
  for (const NodeRecord& node : image.nodes) {
    if (const KafkaListener* listener = listener_of(node.id))
      known_[node.id] = {.broker = {node.id, *listener, node.zone}};
  }
}

void BrokerDepartures::found_silent(NodeId node) {
  const auto found = known_.find(node);
  if (found == known_.end() || !found->second.listed_until_ms) return;
  found->second.is_silent = true;
  ++silent_count_;
}

std::vector<BrokerDepartures::Broker> BrokerDepartures::lingering() const {
  std::vector<Broker> brokers;
  for (const auto& [id, known] : known_) {
    if (known.listed_until_ms > now_ms_) brokers.push_back(known.broker);
  }
  return brokers;
}

bool BrokerDepartures::may_have_stale_coordinators() const {
  return coordinators_online_ && now_ms_ < stale_until_ms_;
}

}  // namespace andyx::server::kafka
