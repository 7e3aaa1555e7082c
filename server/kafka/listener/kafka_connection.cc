#include "server/kafka/listener/kafka_connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "kafka_messages_generated.h"
#include "protocol/frame/foreign_protocol.h"
#include "protocol/frame/frame_prefix.h"
#include "server/base/log.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/core/group/group_limits.h"
#include "server/encoding/error_frame.h"
#include "server/kafka/listener/kafka_door.h"
#include "server/kafka/listener/sasl.h"
#include "server/kafka/wire/writer.h"

namespace andyx::server::kafka {
namespace {

constexpr std::uint32_t kKafkaLingerMs = 1'000;
constexpr std::uint64_t kStalledOffsetsMs = 2'000;
constexpr std::uint64_t kIdleAdminMs = 500;
// Producers and consumers fetch metadata again by themselves if a broker that they need is gone.
constexpr std::array kStreamingApis{wire::ProduceRequest::kApi.key,
                                    wire::FetchRequest::kApi.key,
                                    wire::ShareFetchRequest::kApi.key,
                                    wire::InitProducerIdRequest::kApi.key,
                                    wire::JoinGroupRequest::kApi.key,
                                    wire::HeartbeatRequest::kApi.key,
                                    wire::ConsumerGroupHeartbeatRequest::kApi.key,
                                    wire::ShareGroupHeartbeatRequest::kApi.key};

// franz-go and Sarama fill a request with the batches of many partitions, up to Kafka's default for
// socket.request.max.bytes. A node with little memory accepts less.
std::size_t max_request_bytes(const Node& node) {
  return std::clamp(node.memory.capacity_bytes() / 4, limits::kMaxFrameBytes, 100 * limits::kMiB);
}

// A native frame starts with two small little-endian numbers. No Kafka API has a key above 255.
bool is_native_frame(ByteSpan first) {
  return first.size() >= 8 && first[2] == 0 && first[3] == 0 && first[4] != 0 && first[7] == 0;
}

// A Kafka client has no subscriptions, so the only event that reaches it is the end of its session.
class KafkaSessionEvents final : public SessionEvents {
 public:
  KafkaSessionEvents(KafkaDoor& door, std::uint64_t id) : door_(door), id_(id) {}

  void deliver(std::uint32_t, Outgoing) override {}
  void withdrawn(std::uint32_t, Withdrawal /*why*/,
                 std::span<const protocol::OffsetRange>) override {}
  void stream_ended(std::uint32_t, const Error&) override {}
  void assigned(SubscriptionId, std::uint64_t, std::span<const PartitionGrant>) override {}
  void detached(SubscriptionId, std::uint64_t, const Error&) override {}
  void end(const Error& reason) override {
    if (KafkaConnection* connection = door_.find(id_)) connection->close_with_error(reason);
  }

 private:
  KafkaDoor& door_;
  const std::uint64_t id_;
};

}  // namespace

KafkaConnection::KafkaConnection(KafkaDoor& door, std::uint64_t id,
                                 std::unique_ptr<net::Connection> connection,
                                 const KafkaListenerConfig& listener, PasswordHasher& hasher)
    : door_(door),
      loop_(door.loop()),
      connection_(std::move(connection), *this,
                  loop_.node().config.access.required || listener.requires_auth
                      ? limits::kMaxRequestBytesBeforeProof
                      : max_request_bytes(loop_.node()),
                  frame::Framing::kKafka),
      session_(broker_of(loop_).loop_sessions(), id, connection_.peer(),
               std::make_shared<KafkaSessionEvents>(door, id)),
      memory_(session_, *this),
      link_(new ClientLink{.loop = loop_,
                           .listener = listener,
                           .hasher = hasher,
                           .host = peer_host(session_),
                           .connection = this}),
      opened_ms_(loop_.net_loop().now_ms()),
      busy_ms_(opened_ms_) {
  session_.usage().throttle_in_frontend();
  if (listener.requires_auth) session_.require_authentication();
}

KafkaConnection::~KafkaConnection() {
  link_->connection = nullptr;
  link_->ended = true;
  for (InFlight& request : in_flight_) {
    if (request.on_closed) request.on_closed();
  }
}

// ---- The start of a connection

Status KafkaConnection::greet() {
  greeted_ = true;
  if (session_.requires_encryption() && !connection_.encrypted()) {
    return fail(ErrorCode::kNotEncrypted, "this Kafka listener accepts only TLS connections",
                "Set the client's security.protocol to SSL or SASL_SSL.");
  }
  // The client tries its other addresses while this node is starting.
  if (auto held = loop_.node().hold.reason(); held && held->retriable())
    return std::unexpected(std::move(*held));
  Speaker speaker{.encrypted = connection_.encrypted()};
  know_by_certificate(session_, connection_.certified_names(), speaker);
  session_.set_speaker(std::move(speaker));
  update_known();
  return {};
}

// Returns whether the client has mistaken this port for that of another protocol.
bool KafkaConnection::reject_other_protocol() {
  if (greeted_) return false;
  const ByteSpan first = connection_.reader().buffered();
  const auto foreign = frame::foreign_protocol(first);
  Error reason{.code = ErrorCode::kBadFrame};
  if (foreign == frame::ForeignProtocol::kTls) {
    reason = frame::mistake_of(*foreign);
  } else if (foreign == frame::ForeignProtocol::kHttp) {
    reason.message = "this port uses the Kafka protocol, not HTTP";
    reason.specific_remedy = "Send HTTP requests to the node's HTTP port (--http-listen).";
  } else if (is_native_frame(first)) {
    reason.message = "this port uses the Kafka protocol, not the Andy X protocol";
    reason.specific_remedy =
        fmt::format("Connect Andy X clients to {}.", loop_.node().advertise.text());
  } else {
    return false;
  }
  connection_.send(foreign == frame::ForeignProtocol::kHttp
                       ? frame::http_refusal(reason.message + ". " + reason.specific_remedy)
                       : error_frame(0, reason));
  close_with_error(std::move(reason));
  return true;
}

void KafkaConnection::update_known() {
  if (known_ || (session_.access().requires_authentication() && !session_.identity())) return;
  known_ = true;
  door_.greeted(session_.id());
  connection_.set_max_frame_bytes(max_request_bytes(loop_.node()));
}

// ---- Starting requests

void KafkaConnection::on_frame(link::FrameConnection&, SharedBytes frame) {
  if (closing_ || rejected_) return;
  if (!greeted_) {
    if (auto accepted = greet(); !accepted) return close_with_error(accepted.error());
    client_id_ = wire::Reader(frame).header().client_id.substr(0, limits::kMaxNameBytes);
  }
  next_ = std::move(frame);
  start_next();
  if (!next_.empty()) update_reading();
}

void KafkaConnection::start_next() {
  const SharedBytes frame = next_;
  wire::Reader reader(frame);
  const bool is_token = link_->sasl.stage == SaslState::Stage::kRawTokens;
  const wire::RequestHeader header = is_token ? wire::RequestHeader{} : reader.header();
  const Status readable = reader.status();
  const ServedApi* api = is_token || !readable ? nullptr : find_api(header.key);
  if (api != nullptr)
    session_.usage().set_kafka_client(header.client_id.substr(0, limits::kMaxGroupIdBytes),
                                      link_->listener.name_space);
  if (!may_start(api)) return;
  memory_.started();
  receiving_large_ = false;
  const auto pending = std::make_shared<PendingRequest>(link_, first_number_ + in_flight_.size(),
                                                        std::exchange(next_, {}), header);
  in_flight_.push_back({.api = api, .bytes = frame.size()});
  bytes_in_flight_ += frame.size();

  if (is_token) {
    const std::string_view bytes(reinterpret_cast<const char*>(frame.data()), frame.size());
    return sasl_raw_token(pending, bytes.substr(frame::kPrefixBytes));
  }
  if (!readable) {
    return pending->close(
        {.code = ErrorCode::kBadFrame,
         .message = "the request header is malformed: " + readable.error().message,
         .specific_remedy = kMalformedRemedy});
  }
  if (api == nullptr) {
    return pending->close(
        {.code = ErrorCode::kUnsupportedVersion,
         .message = fmt::format("the request with API key {} is not supported", header.key),
         .specific_remedy = "Send only the requests that ApiVersions lists."});
  }
  ++loop_.counters().kafka_requests[api->api.name];
  note_request(*pending, header.key);
  Status started = check_allowed(*api);
  if (started) started = start_request(*api, pending, reader);
  if (!started) pending->close(std::move(started.error()));
}

bool KafkaConnection::may_start(const ServedApi* api) {
  const bool produces = api != nullptr && api->request_class == RequestClass::kProduce;
  if (!in_flight_.empty() && (!produces || runs_alone())) return false;
  if (send_queue_full_ || in_flight_.size() >= limits::kMaxInFlightRequestsPerConnection ||
      bytes_in_flight_ >= limits::kMaxInFlightBytesPerConnection)
    return false;
  // The quotas were checked before a large request was received, because it must not wait for them
  // while it holds memory that others need.
  if (api != nullptr && api->waits_for_quotas() && !receiving_large_ && is_throttled())
    return false;
  if (!produces && memory_.congested()) return false;
  if (!produces && next_.size() <= ConnectionMemory::kSmallRequestBytes) return true;
  return memory_.may_start(Share::kWrite, {.bytes = next_.size(),
                                           .buffered_bytes = connection_.reader().buffered_bytes(),
                                           .in_flight_bytes = bytes_in_flight_});
}

Status KafkaConnection::check_allowed(const ServedApi& api) {
  if (api.request_class == RequestClass::kHandshake) return {};
  SaslState::Stage& stage = link_->sasl.stage;
  if (known_ && stage != SaslState::Stage::kAuthenticate) {
    if (stage == SaslState::Stage::kUnused) stage = SaslState::Stage::kSkipped;
    return {};
  }
  return fail(ErrorCode::kUnauthorized,
              fmt::format("authentication required: the client sent {} first", api.api.name),
              "Set the client's security.protocol to SASL_SSL or SASL_PLAINTEXT and give it "
              "credentials, or use a client certificate.");
}

bool KafkaConnection::runs_alone() const {
  if (in_flight_.empty()) return false;
  const ServedApi* api = in_flight_.front().api;
  return api == nullptr || api->request_class != RequestClass::kProduce;
}

bool KafkaConnection::is_throttled() {
  Usage& usage = session_.usage();
  if (!usage.counts()) return false;
  // A new connection waits for what its user has used on others. If it is one connection too many,
  // admit() reports that.
  static_cast<void>(usage.enter(Place{}));
  if (!usage.exceeded()) return false;
  door_.add_throttled(session_.id());
  return true;
}

// ---- Back-pressure

void KafkaConnection::advance() {
  if (closing_) return;
  if (!next_.empty() && !rejected_) start_next();
  update_reading();
  if (paused_) memory_.end_turn();
  report_input();
  close_if_finished();
}

void KafkaConnection::on_read_end(link::FrameConnection&) {
  if (closing_ || reject_other_protocol()) return;
  memory_.end_turn();
  update_reading();
  report_input();
  close_if_finished();
}

// Memory for a large request is reserved only if the request can start soon after it has arrived.
bool KafkaConnection::may_receive() {
  if (!next_.empty() || memory_.waits()) return false;
  const std::size_t bytes = connection_.reader().frame_bytes();
  if (bytes <=
      std::max(ConnectionMemory::kSmallRequestBytes, connection_.reader().buffered_bytes()))
    return true;
  if (!receiving_large_ && (runs_alone() || send_queue_full_ || is_throttled())) return false;
  receiving_large_ = true;
  return memory_.reserve(bytes);
}

void KafkaConnection::update_reading() {
  if (closing_) return;
  const bool pause = !may_receive();
  if (std::exchange(paused_, pause) == pause) return;
  if (!pause) return connection_.resume_reading();
  connection_.pause_reading();
  memory_.pause_receiving();
}

void KafkaConnection::report_input() {
  const frame::FrameReader& reader = connection_.reader();
  const std::size_t incomplete = paused_ ? 0 : reader.buffered_bytes();
  memory_.set_received(std::max(reader.charged_bytes(), next_.charged_bytes()), incomplete);
  if (!next_.empty() || !memory_.should_shrink_buffer()) return;
  connection_.shrink_buffer();
  memory_.set_received(reader.charged_bytes(), incomplete);
}

void KafkaConnection::check_memory() {
  memory_.set_queued(connection_.queued_bytes());
  advance();
}

void KafkaConnection::on_writable(link::FrameConnection&) {
  send_queue_full_ = false;
  check_memory();
}

// ---- Responses

void KafkaConnection::call_if_closed(std::uint64_t number,
                                     std::move_only_function<void()> callback) {
  in_flight_.at(number - first_number_).on_closed = std::move(callback);
}

void KafkaConnection::finished(std::uint64_t number, RequestOutcome outcome) {
  InFlight& request = in_flight_.at(number - first_number_);
  // The callback may own the object that is calling this.
  if (request.on_closed)
    loop_.net_loop().at_end_of_turn([kept = std::exchange(request.on_closed, nullptr)] {});
  if (outcome.close)
    rejected_ = true;
  else
    update_known();
  request.outcome = std::move(outcome);
  while (!in_flight_.empty() && in_flight_.front().outcome) {
    InFlight oldest = std::move(in_flight_.front());
    in_flight_.pop_front();
    ++first_number_;
    bytes_in_flight_ -= oldest.bytes;
    send(oldest.api, std::move(oldest.outcome->response));
    if (oldest.outcome->close) close_with_error(std::move(*oldest.outcome->close));
  }
  memory_.answered();
  busy_ms_ = loop_.net_loop().now_ms();
  if (!paused_ && peer_ended_ms_ == 0) return;
  loop_.net_loop().at_end_of_turn([link = link_] {
    if (link->connection != nullptr) link->connection->advance();
  });
}

void KafkaConnection::send(const ServedApi* api, wire::Encoded response) {
  if (closing_ || response.fields.empty()) return;
  Usage& usage = session_.usage();
  usage.take_answer(0, response.size_bytes() - response.records_bytes);
  if (api != nullptr) {
    for (const wire::ErrorCode code : response.errors)
      ++loop_.counters().kafka_errors[{api->api.name, name_of(code)}];
    if (response.throttle_position != 0 && api->waits_for_quotas() && usage.exceeded()) {
      wire::store(response.fields.mutable_data() + response.throttle_position,
                  static_cast<std::int32_t>(usage.wait_ms()));
    }
  }
  frame::OutFrame pieces;
  std::size_t position = 0;
  if (!response.records.empty()) pieces.payload.reserve(2 * response.records.size() + 1);
  for (auto& [at, records] : response.records) {
    if (at > position) pieces.payload.push_back(response.fields.slice(position, at - position));
    pieces.payload.push_back(std::move(records));
    position = at;
  }
  if (position == 0)
    pieces.head = std::move(response.fields);
  else
    pieces.payload.push_back(response.fields.slice(position, response.fields.size() - position));

  memory_.set_queued(connection_.queued_bytes());
  if (!connection_.send(std::move(pieces))) send_queue_full_ = true;
  memory_.set_queued(connection_.queued_bytes());
}

// ---- The end of a connection

void KafkaConnection::close(Error reason) {
  if (!std::exchange(closing_, true)) connection_.close(kKafkaLingerMs, std::move(reason));
}

void KafkaConnection::close_with_error(Error reason) {
  if (closing_) return;
  ++loop_.counters().kafka_rejected_connections[reason.name()];
  if (reason.code == ErrorCode::kConnectionLost) {
    log::info("closed a Kafka connection to make the client reconnect",
              {{"peer", session_.peer()}, {"client", client_id_}, {"message", reason.message}});
    return close(std::move(reason));
  }
  log::info("Kafka connection rejected", {{"peer", session_.peer()},
                                          {"client", client_id_},
                                          {"error", reason.name()},
                                          {"message", reason.message},
                                          {"remedy", reason.remedy()}});
  close(std::move(reason));
}

void KafkaConnection::evict(const Error& reason, bool) {
  connection_.take_unread();
  next_ = {};
  closing_ = true;
  connection_.close(0, reason);
}

void KafkaConnection::on_stream_error(link::FrameConnection&, const Error& error) {
  if (reject_other_protocol()) return;
  close_with_error(
      {.code = error.code,
       .message = error.message,
       .specific_remedy = session_.access().requires_authentication() && !known_
                              ? "Authenticate before you send other requests."
                              : "Lower the client's maximum request size (max.request.size)."});
}

void KafkaConnection::check_idle(std::uint64_t now_ms, std::uint32_t) {
  const Config& config = loop_.node().config;
  if (peer_ended_ms_ != 0 && !paused_ && now_ms - peer_ended_ms_ > limits::kHalfClosedMs)
    return close({ErrorCode::kTimedOut, "the client has closed its side of the connection"});
  if (session_.access().requires_authentication() && !known_ &&
      now_ms - opened_ms_ > limits::kHandshakeTimeoutMs) {
    return close_with_error(
        {.code = ErrorCode::kUnauthorized,
         .message =
             fmt::format("authentication required: the client did not authenticate within {} ms",
                         limits::kHandshakeTimeoutMs),
         .specific_remedy = "Configure the client with SASL credentials or a client certificate."});
  }
  // A client that does not read its responses is idle even if its next request is waiting.
  if (!in_flight_.empty() || (paused_ && connection_.queued_bytes() == 0)) busy_ms_ = now_ms;
  const std::uint64_t idle_ms = now_ms - std::max(connection_.last_received_ms(), busy_ms_);
  wake_stalled_client(idle_ms);
  if (idle_ms > config.kafka.idle_timeout_ms && now_ms > session_.busy_until_ms())
    close({ErrorCode::kIdleTimeout,
           "the connection was idle for longer than --kafka-idle-timeout-ms"});
}

void KafkaConnection::note_request(PendingRequest& request, std::int16_t key) {
  // The client may have fetched its metadata over another connection, which can fail with its
  // broker.
  const bool is_metadata = key == wire::MetadataRequest::kApi.key;
  if ((is_metadata || (!known_departures_ && only_administers_)) &&
      request.state<ClientSoftware>().is_librdkafka)
    known_departures_ = door_.update_departures().count();
  if (is_metadata) return;
  if (only_administers_ && std::ranges::contains(kStreamingApis, key)) {
    only_administers_ = false;
    if (request.state<ClientSoftware>().is_librdkafka)
      known_silences_ = door_.update_departures().silent_count();
  }
  holds_locks_ = holds_locks_ || key == wire::ShareFetchRequest::kApi.key;
  awaits_fetch_ = key == wire::FetchRequest::kApi.key;
  // librdkafka adds the partitions of the preceding records a moment after it adds the offsets.
  if (key != wire::AddPartitionsToTxnRequest::kApi.key)
    adds_offsets_ = key == wire::AddOffsetsToTxnRequest::kApi.key;
}

// After AddOffsetsToTxn, librdkafka waits for its cached group coordinator, even if that broker is
// gone. Any closed connection makes it look for the new one. A producer that was merely slow
// reconnects and continues its transaction. Likewise, an admin client fetches the brokers again,
// and so does a client that may be waiting for a silent broker.
void KafkaConnection::wake_stalled_client(std::uint64_t idle_ms) {
  if (adds_offsets_ && idle_ms >= kStalledOffsetsMs &&
      door_.update_departures().may_have_stale_coordinators()) {
    close_with_error({ErrorCode::kConnectionLost,
                      "the transactional producer may be waiting for a former group coordinator"});
  } else if (only_administers_ && known_departures_ && idle_ms >= kIdleAdminMs &&
             *known_departures_ != door_.update_departures().count()) {
    close({ErrorCode::kConnectionLost, "the client has metadata that lists an offline broker"});
  } else if (known_silences_ && !holds_locks_ && (in_flight_.empty() || awaits_fetch_) &&
             *known_silences_ != door_.update_departures().silent_count()) {
    close({ErrorCode::kConnectionLost, "the client may be waiting for a silent broker"});
  }
}

// A producer with acks=0 may close its side as soon as it has sent its last request.
bool KafkaConnection::on_peer_ended(link::FrameConnection&) {
  if (runs_alone() && next_.empty()) return false;
  peer_ended_ms_ = loop_.net_loop().now_ms();
  close_if_finished();
  return true;
}

void KafkaConnection::close_if_finished() {
  const frame::FrameReader& reader = connection_.reader();
  if (peer_ended_ms_ != 0 && in_flight_.empty() && next_.empty() &&
      reader.buffered_bytes() < reader.frame_bytes())
    close({ErrorCode::kConnectionLost, session_.peer() + ": closed by the peer"});
}

void KafkaConnection::on_closed(link::FrameConnection&, const Error& reason) {
  // Otherwise nothing would explain a failed TLS handshake.
  const bool unexplained = !closing_ && reason.code == ErrorCode::kNotEncrypted;
  (unexplained ? log::info : log::debug)(
      "Kafka connection closed",
      {{"peer", session_.peer()}, {"client", client_id_}, {"reason", reason.message}});
  door_.remove(session_.id());  // destroys this
}

}  // namespace andyx::server::kafka
