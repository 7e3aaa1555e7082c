#include "server/kafka/listener/kafka_door.h"

#include <utility>

#include "frame_generated.h"
#include "server/api/password_hasher.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/memory/memory_governor.h"
#include "server/cluster/node_links.h"
#include "server/kafka/data/fetch_session_cache.h"

namespace andyx::server::kafka {

std::vector<KafkaDoor*> KafkaDoor::open(Node& node) {
  std::vector<KafkaDoor*> doors;
  if (node.config.kafka.listeners.empty()) return doors;
  const auto hasher = std::make_shared<PasswordHasher>();
  const auto fetch_sessions = std::make_shared<FetchSessionCache>(node.governor->limit_bytes());
  for (const KafkaListenerConfig& listener : node.config.kafka.listeners) {
    for (auto& loop : node.loops) {
      auto door = std::make_unique<KafkaDoor>(*loop, listener, hasher, fetch_sessions);
      doors.push_back(door.get());
      broker_of(*loop).add_door(std::move(door));
    }
  }
  return doors;
}

KafkaDoor::KafkaDoor(CoreLoop& loop, const KafkaListenerConfig& listener,
                     std::shared_ptr<PasswordHasher> hasher,
                     std::shared_ptr<FetchSessionCache> fetch_sessions)
    : ListeningDoor(loop),
      listener_(listener),
      hasher_(std::move(hasher)),
      fetch_sessions_(std::move(fetch_sessions)) {
  const auto& certificates = loop.node().kafka_tls;
  if (const auto own = certificates.find(listener.name); own != certificates.end())
    own_tls_ = own->second;
}

Status KafkaDoor::start() {
  return listen(listener_.listen, listener_.requires_tls || loop_.node().tls.required);
}

const BrokerDepartures& KafkaDoor::update_departures() {
  departures_.update(loop_.image(), loop_.net_loop().now_ms());
  return departures_;
}

void KafkaDoor::every_second() {
  check_idle();
  fetch_sessions_->expire();
}

// If the node has stopped or crashed, its host refuses connections, and its clients know that too.
void KafkaDoor::check_silence(NodeId departed) {
  constexpr std::uint32_t kSilentAfterMs = 1'000;
  const auto node = loop_.image().find_node(departed);
  if (!node || node->left_behind || loop_.links() == nullptr ||
      departed == loop_.node().config.node_id)
    return;
  loop_.links()->call(
      net::Address{node->host, node->port},
      [](flatbuffers::FlatBufferBuilder& builder) {
        return frame::Body{static_cast<std::uint8_t>(protocol::Body::Ping),
                           protocol::CreatePing(builder).Union()};
      },
      kSilentAfterMs,
      [this, departed](const Result<NodeFrame>& pong) {
        if (pong || pong.error().refused) return;
        const ErrorCode code = pong.error().code;
        if (code == ErrorCode::kTimedOut || code == ErrorCode::kUnreachable)
          departures_.found_silent(departed);
      });
}

void KafkaDoor::short_tick() {
  update_departures();
  for (const NodeId departed : departures_.take_departed()) check_silence(departed);
  for (const std::uint64_t id : std::exchange(throttled_, {})) {
    if (KafkaConnection* connection = find(id)) connection->advance();
  }
}

void KafkaDoor::loop_ended() {
  ListeningDoor::loop_ended();
  // The hasher's thread posts to the loops, so it must end while all of them still exist.
  if (loop_.index() == 0) hasher_->stop();
}

std::unique_ptr<KafkaConnection> KafkaDoor::make(std::uint64_t id,
                                                 std::unique_ptr<net::Connection> connection) {
  return std::make_unique<KafkaConnection>(*this, id, std::move(connection), listener_, *hasher_);
}

}  // namespace andyx::server::kafka
