// One Kafka listener on one loop, with the connections that it has accepted there.
//
// Thread: the loop's. Owned by the loop.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_set>
#include <vector>

#include "server/api/listening_door.h"
#include "server/kafka/broker_departures.h"
#include "server/kafka/listener/kafka_connection.h"

namespace andyx::server::kafka {

class KafkaDoor final : public ListeningDoor<KafkaConnection> {
 public:
  // Adds a door to each loop for each listener in the node's configuration. Call it before the
  // loops run.
  static std::vector<KafkaDoor*> open(Node& node);

  KafkaDoor(CoreLoop& loop, const KafkaListenerConfig& listener,
            std::shared_ptr<PasswordHasher> hasher,
            std::shared_ptr<FetchSessionCache> fetch_sessions);

  // Starts to accept connections.
  Status start();
  // Lets the connection check its quotas again at the next short tick.
  void add_throttled(std::uint64_t id) { throttled_.insert(id); }
  // Brings the departures up to date with the loop's image and time, and returns them.
  const BrokerDepartures& update_departures();
  const std::shared_ptr<FetchSessionCache>& fetch_sessions() const { return fetch_sessions_; }

  void short_tick() override;
  void every_second() override;
  void loop_ended() override;

 private:
  std::unique_ptr<KafkaConnection> make(std::uint64_t id,
                                        std::unique_ptr<net::Connection> connection) override;
  void check_silence(NodeId departed);

  const KafkaListenerConfig& listener_;
  const std::shared_ptr<PasswordHasher> hasher_;  // shared by all Kafka doors of the node
  const std::shared_ptr<FetchSessionCache> fetch_sessions_;  // likewise
  std::unordered_set<std::uint64_t> throttled_;
  BrokerDepartures departures_{listener_.name};
};

}  // namespace andyx::server::kafka
