#include "server/native/relay.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <unordered_set>
#include <utility>

#include "protocol/auth/cluster_proof.h"
#include "protocol/frame/abilities.h"
#include "protocol/frame/frame_verify.h"
#include "protocol/frame/protocol_version.h"
#include "protocol/link/frame_connection.h"
#include "protocol/link/proof.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/loop/core_loop.h"
#include "server/native/client_connection.h"
#include "server/native/native_door.h"
#include "server/native/requests.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kConnectTimeoutMs = 1'000;
constexpr std::uint32_t kUpstreamHelloMs = 2'000;  // before the client gives this node up
constexpr std::uint64_t kRespondsWithinMs = 1'000;
// Together with a consumer's lease and the time between two pings, this is less than its session.
constexpr std::uint64_t kPingTimeoutMs = 3'000;

frame::OutFrame whole(SharedBytes bytes) { return {.head = std::move(bytes)}; }

}  // namespace

// The connection to one node. What comes before its hello is done waits, within the client's own
// bound of bytes in flight: it is congested meanwhile.
class Relay::Upstream final : public link::FrameHandler {
 public:
  Upstream(Relay& relay, NodeId node, const net::Address& address)
      : relay_(relay),
        node_(node),
        address_(address),
        governor_(*relay.client_.session().loop().node().governor),
        buffer_(governor_.gate(Share::kSend).charge(0)) {
    CoreLoop& loop = relay.client_.session().loop();
    if (is_self()) {
      connect_inside(loop);
    } else {
      connecting_ = tls::connect(
          loop.net_loop(), address, kConnectTimeoutMs, loop.node().tls.client,
          [this](Result<std::unique_ptr<net::Connection>> made) { connected(std::move(made)); });
    }
    relay_.set_congested(*this, true);
  }

  NodeId node() const { return node_; }
  bool waits_for_memory() const { return waits_for_memory_; }
  bool congested = false;  // Relay's

  // `swallow`: its answer is not for the client, who gets another node's.
  void send(SharedBytes frame, std::uint64_t correlation_id, bool swallow) {
    if (swallow) swallowed_.insert(correlation_id);
    if (!up_) {
      waiting_.push_back({correlation_id, std::move(frame)});
      return;
    }
    if (!connection_->send(whole(std::move(frame)))) relay_.set_congested(*this, true);
  }

  // Records a ping. Returns false if the node has sent nothing since a ping `timeout_ms` ago.
  bool note_ping(std::uint64_t now_ms, std::uint64_t timeout_ms) {
    if (!up_ || waits_for_memory_ || !relay_.client_takes_) return true;  // it is not read from
    if (!pinged_ms_) pinged_ms_ = now_ms;
    return now_ms - *pinged_ms_ < timeout_ms;
  }

  void pause(bool paused) {
    pinged_ms_.reset();
    if (!connection_) return;
    if (paused || waits_for_memory_)
      connection_->pause_reading();
    else
      connection_->resume_reading();
  }

  void add_to(Backlog& backlog, std::uint64_t now_ms) const {
    for (const Waiting& one : waiting_) backlog.bytes += one.frame.size();
    if (!up_ || connection_->queued_bytes() == 0) return;
    backlog.bytes += connection_->queued_bytes();
    if (now_ms > connection_->last_received_ms() + kRespondsWithinMs) backlog.nodes_respond = false;
  }

  // What was not sent: correlation ids, in order.
  std::vector<std::uint64_t> take_waiting() {
    std::vector<std::uint64_t> ids;
    for (const Waiting& one : std::exchange(waiting_, {})) {
      if (!swallowed_.contains(one.correlation_id)) ids.push_back(one.correlation_id);
    }
    return ids;
  }

  void on_frame(link::FrameConnection&, SharedBytes frame) override {
    if (ended_) return;
    reserved_bytes_ = 0;
    pinged_ms_.reset();
    const auto verified = frame::verify_frame(frame.span());
    if (!verified) return end(verified.error());
    const protocol::Frame& root = **verified;
    if (!up_) return proof_ ? proof_answered(root) : hello_answered(root);
    if (secret_ && secret_->is_revoked)
      return end({ErrorCode::kConnectionLost, "the cluster secret of this connection has expired"});
    if (root.correlation_id() != 0 && swallowed_.erase(root.correlation_id()) > 0) return;
    relay_.from_node(root.correlation_id(), std::move(frame));
  }
  std::size_t receive_allowance() const override {
    if (!governor_.limits_read_ahead()) return 0;
    return std::max(reserved_bytes_, ConnectionMemory::kSmallRequestBytes);
  }
  void on_read_end(link::FrameConnection& connection) override {
    if (ended_) return;
    pinged_ms_.reset();
    if (relay_.client_takes_ && !waits_for_memory_) reserve(connection.reader().frame_bytes());
    if (reserved_bytes_ == 0 && governor_.limits_read_ahead()) connection.shrink_buffer();
    buffer_.resize(std::max(reserved_bytes_, connection.reader().charged_bytes()));
  }
  void on_writable(link::FrameConnection&) override { relay_.set_congested(*this, false); }
  void on_stream_error(link::FrameConnection&, const Error& error) override { end(error); }
  void on_closed(link::FrameConnection&, const Error& reason) override { end(reason); }

 private:
  struct Waiting {
    std::uint64_t correlation_id = 0;
    SharedBytes frame;
  };

  bool is_self() const { return node_ == relay_.client_.session().loop().node().config.node_id; }

  // Frames from this node never wait: they are in its memory already, and reading them frees it.
  void reserve(std::size_t bytes) {
    if (bytes <= std::max(reserved_bytes_, ConnectionMemory::kSmallRequestBytes)) return;
    MemoryGate& gate = governor_.gate(Share::kSend);
    if (is_self() || gate.is_open(bytes)) {
      reserved_bytes_ = bytes;
      return;
    }
    set_waits_for_memory(true);
    net::Loop& loop = relay_.client_.session().loop().net_loop();
    gate.wait(bytes, loop.now_ms(),
              [this, &loop, alive = std::weak_ptr(alive_)](MemoryCharge room) {
                loop.post([this, alive, room = std::move(room)]() mutable {
                  if (alive.expired()) return;
                  reserved_bytes_ = room.bytes();
                  buffer_ = std::move(room);
                  set_waits_for_memory(false);
                });
              });
  }

  void set_waits_for_memory(bool waits) {
    waits_for_memory_ = waits;
    pause(!relay_.client_takes_);
    relay_.client_.relay_congestion_changed();
  }

  // This node needs no port to reach itself, and asks itself for no certificate.
  void connect_inside(CoreLoop& loop) {
    loop.net_loop().at_end_of_turn([this, &loop, alive = std::weak_ptr(alive_)] {
      if (alive.expired()) return;
      auto pair = net::connected_pair(loop.net_loop());
      if (!pair) return connected(std::unexpected(pair.error()));
      relay_.client_.door().take_inner(std::move(pair->other), relay_.client_.session().speaker());
      connected(std::move(pair->one));
    });
  }

  void connected(Result<std::unique_ptr<net::Connection>> made) {
    if (!made) return end(made.error());
    connection_ = std::make_unique<link::FrameConnection>(std::move(*made), *this);
    auto& loop = relay_.client_.session().loop();
    hello_timer_ = loop.net_loop().timer();
    hello_timer_->start(kUpstreamHelloMs, 0, [this] {
      end({ErrorCode::kUnreachable,
           "no response to Hello within " + std::to_string(kUpstreamHelloMs) + " ms"});
    });
    connection_->send(frame_writer().write(0, [&](flatbuffers::FlatBufferBuilder& builder) {
      auto name = builder.CreateString(relay_.client_name_);
      auto version = builder.CreateString(ANDYX_VERSION);
      auto cluster = builder.CreateString(loop.image().cluster_id.text());
      auto from = builder.CreateString(relay_.client_.session().peer());
      protocol::HelloBuilder hello(builder);
      hello.add_min_version(frame::kProtocolVersion);
      hello.add_max_version(frame::kProtocolVersion);
      hello.add_client_name(name);
      hello.add_client_version(version);
      hello.add_cluster_id(cluster);
      hello.add_forwarded_for(from);
      hello.add_plain(!relay_.client_.session().encrypted());
      return frame::Body{static_cast<std::uint8_t>(protocol::Body::Hello), hello.Finish().Union()};
    }));
  }

  void hello_answered(const protocol::Frame& root) {
    if (const auto* refused = root.body_as_ErrorReply()) {
      const std::string why = refused->message() ? refused->message()->str() : "no reason given";
      return end({.code = ErrorCode::kUnreachable,
                  .message = "the connection was rejected: " + why,
                  .specific_remedy = refused->remedy() ? refused->remedy()->str() : ""});
    }
    const auto* hello = root.body_as_HelloReply();
    if (hello == nullptr) return end({ErrorCode::kUnreachable, "unexpected response to Hello"});
    const Session& session = relay_.client_.session();
    const Node& node = session.loop().node();
    const bool takes_it = (hello->abilities() & kTakesSecret) != 0;
    if (!session.identity() || !takes_it || is_self()) return is_up();
    proof_.emplace(link::Credentials{.mechanism = std::string(mechanism::kCluster),
                                     .name = "relay",
                                     .secret = {},
                                     .acting_for = session.acting_for(),
                                     .cluster_secrets = node.cluster_secrets});
    connection_->send(frame_writer().write(0, [this](flatbuffers::FlatBufferBuilder& builder) {
      return proof_->write_first(builder);
    }));
  }

  void proof_answered(const protocol::Frame& root) {
    const auto next = proof_->answered(root);
    if (!next) return end(next.error());
    secret_ = proof_->cluster()->shared();
    if (!*next) return is_up();
    connection_->send(frame_writer().write(0, [&](flatbuffers::FlatBufferBuilder& builder) {
      return link::Proof::write_next(builder, **next);
    }));
  }

  void is_up() {
    up_ = true;
    hello_timer_->stop();
    bool takes = true;
    for (Waiting& one : std::exchange(waiting_, {}))
      takes = connection_->send(whole(std::move(one.frame)));
    relay_.set_congested(*this, !takes);
    if (!relay_.client_takes_) connection_->pause_reading();
  }

  void end(const Error& reason) {
    if (std::exchange(ended_, true)) return;
    const Error told{.code = reason.code,
                     .message = "node " + std::to_string(node_) + " at " + address_.text() + ": " +
                                reason.message,
                     .specific_remedy = reason.specific_remedy,
                     .cause = reason.cause};
    if (up_)
      relay_.lost(*this, told);
    else
      relay_.unreachable(*this, told);
  }

  Relay& relay_;
  const NodeId node_;
  const net::Address address_;
  MemoryGovernor& governor_;
  MemoryCharge buffer_;
  std::size_t reserved_bytes_ = 0;  // for the frame that is arriving
  bool waits_for_memory_ = false;
  std::unique_ptr<net::Connecting> connecting_;
  std::unique_ptr<link::FrameConnection> connection_;
  std::unique_ptr<net::Loop::Timer> hello_timer_;
  std::deque<Waiting> waiting_;
  std::unordered_set<std::uint64_t> swallowed_;
  std::optional<std::uint64_t> pinged_ms_;  // the first ping since the node was last heard
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::optional<link::Proof> proof_;  // of whom this node speaks for
  bool up_ = false;                   // hello done
  bool ended_ = false;
  std::shared_ptr<const auth::ClusterSecret> secret_;  // that the node has proved; null: none
};

Relay::Relay(ClientConnection& client, std::string client_name)
    : client_(client), client_name_(std::move(client_name)) {}

Relay::~Relay() = default;

// ---- From the client ----

void Relay::on_frame(const protocol::Frame& root, SharedBytes frame) {
  // A Credit is never answered.
  if (root.body_type() != protocol::Body::Credit) unanswered_.insert(root.correlation_id());
  const RelayRoute route = relay_route(client_.session().image(), root);
  switch (route.kind) {
    case RelayRoute::Kind::kNode:
      if (route.opens_stream && route.node != 0) streams_[route.stream] = route.node;
      return to_node(route.node, root, std::move(frame));
    case RelayRoute::Kind::kStream: {
      const auto found = streams_.find(route.stream);
      const NodeId node = found == streams_.end() ? any_broker() : found->second;
      if (route.closes_stream && found != streams_.end()) streams_.erase(found);
      return to_node(node, root, std::move(frame));
    }
    case RelayRoute::Kind::kAny:
      return to_node(any_broker(), root, std::move(frame));
    case RelayRoute::Kind::kAll:
      return to_all(root, std::move(frame));
    case RelayRoute::Kind::kRefused:
      return client_.close_with_error(
          {.code = ErrorCode::kUnknownBody,
           .message = "Hello was sent twice on this connection",
           .specific_remedy = "Send Hello only as the first frame of a connection."});
  }
}

NodeId Relay::any_broker() {
  const CoreLoop& loop = client_.session().loop();
  const NodeId self = loop.node().config.node_id;
  const auto known = loop.image().find_node(control_);
  // Outdated metadata does not show which nodes are online, and may list this one as stopped.
  if (!known || !known->alive)
    control_ = check_caught_up_since_start(loop)
                   ? relay_broker(loop.image(), self, client_.session().id())
                   : self;
  return control_;
}

Relay::Upstream* Relay::upstream(NodeId node) {
  const auto found = upstreams_.find(node);
  if (found != upstreams_.end()) return found->second.get();
  const auto record = client_.session().loop().image().find_node(node);
  if (!record) return nullptr;
  auto made = std::make_unique<Upstream>(*this, node, net::Address{record->host, record->port});
  return upstreams_.emplace(node, std::move(made)).first->second.get();
}

void Relay::to_node(NodeId node, const protocol::Frame& root, SharedBytes frame) {
  auto* there = node == 0 ? nullptr : upstream(node);
  if (there == nullptr) {
    return refuse(root, {ErrorCode::kNotMain,
                         node == 0 ? "no node is currently available for this request"
                                   : "node " + std::to_string(node) + " is unknown to this proxy"});
  }
  there->send(std::move(frame), root.correlation_id(), false);
}

// The answer is that of the node which any frame goes to.
void Relay::to_all(const protocol::Frame& root, SharedBytes frame) {
  // A consumer renews its lease with the response to a ping, so one node must not go on responding
  // for another that has become silent.
  if (root.body_type() == protocol::Body::Ping && !streams_.empty()) {
    const std::uint64_t now_ms = client_.session().loop().net_loop().now_ms();
    for (const auto& [node, there] : upstreams_) {
      const auto known = client_.session().loop().image().find_node(node);
      const bool replaced = !known || !known->alive;  // its partitions may have other consumers
      if (there->note_ping(now_ms, replaced ? kRespondsWithinMs : kPingTimeoutMs)) continue;
      return lost(*there, {ErrorCode::kConnectionLost,
                           "node " + std::to_string(node) + " does not respond to the proxy"});
    }
  }
  const NodeId control = any_broker();
  for (const auto& [node, there] : upstreams_) {
    if (node != control) there->send(frame, root.correlation_id(), true);
  }
  to_node(control, root, std::move(frame));
}

void Relay::refuse(const protocol::Frame& root, const Error& error) {
  // Nobody waits for an answer to these.
  if (root.body_type() == protocol::Body::Credit) return;
  client_.push(error_frame(root.correlation_id(), error));
  answered(root.correlation_id());
}

Relay::Backlog Relay::backlog() const {
  Backlog backlog;
  const std::uint64_t now_ms = client_.session().loop().net_loop().now_ms();
  for (const auto& [node, there] : upstreams_) there->add_to(backlog, now_ms);
  return backlog;
}

bool Relay::waits_for_memory() const {
  return std::ranges::any_of(upstreams_,
                             [](const auto& entry) { return entry.second->waits_for_memory(); });
}

void Relay::client_takes(bool takes) {
  if (client_takes_ == takes) return;
  client_takes_ = takes;
  for (const auto& [node, there] : upstreams_) there->pause(!takes);
}

// ---- From the nodes ----

void Relay::from_node(std::uint64_t correlation_id, SharedBytes frame) {
  client_.push(whole(std::move(frame)));
  answered(correlation_id);
}

void Relay::answered(std::uint64_t correlation_id) {
  if (unanswered_.erase(correlation_id) > 0) client_.relay_answered();
}

// What was sent there may have been carried out, and streams have ended: the client has to begin
// anew, as after any lost connection.
void Relay::lost(Upstream&, const Error& reason) {
  client_.close_with_error({ErrorCode::kConnectionLost, reason.message});
}

// Nothing was sent there.
void Relay::unreachable(Upstream& upstream, const Error& reason) {
  const Error error{ErrorCode::kNotMain, reason.message};
  for (const std::uint64_t id : upstream.take_waiting()) {
    client_.push(error_frame(id, error));
    answered(id);
  }
  set_congested(upstream, false);
  const NodeId node = upstream.node();
  std::erase_if(streams_, [node](const auto& entry) { return entry.second == node; });
  if (control_ == node) control_ = 0;
  auto taken = upstreams_.extract(node);
  // This is called from within it.
  ended_.push_back(std::move(taken.mapped()));
  client_.relay_lost_node();
}

void Relay::turn_ended() { ended_.clear(); }

void Relay::set_congested(Upstream& upstream, bool congested) {
  if (upstream.congested == congested) return;
  upstream.congested = congested;
  congested_ += congested ? 1u : ~0u;
  client_.relay_congestion_changed();
}

}  // namespace andyx::server
