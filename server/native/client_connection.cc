#include "server/native/client_connection.h"

#include <algorithm>
#include <array>
#include <atomic>

#include "frame_generated.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/frame/foreign_protocol.h"
#include "protocol/frame/frame_verify.h"
#include "server/base/log.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/native/handlers.h"
#include "server/native/native_door.h"
#include "server/native/requests.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kLingerMs = 1'000;
// Clients that hear nothing for a second begin to look elsewhere.
constexpr std::uint64_t kKeepAliveMs = 500;
// Produces to partitions of one other loop, with nothing under way meanwhile, before a connection
// moves there.
constexpr std::uint32_t kProducesBeforeMove = 16;
// The same for a connection whose previous run on one loop was long, so that the next will be too.
constexpr std::uint32_t kProducesBeforeNextMove = 2, kLongRun = 12;

// Who has the wrong port tries again and again: one line a minute for each protocol is enough.
bool not_said_lately(frame::ForeignProtocol protocol) {
  constexpr std::uint64_t kPauseNs = 60'000'000'000;
  static std::array<std::atomic<std::uint64_t>, frame::kForeignProtocols> say_again_ns;
  std::atomic<std::uint64_t>& again = say_again_ns[static_cast<std::size_t>(protocol)];
  const std::uint64_t now = net::monotonic_ns();
  std::uint64_t due = again.load(std::memory_order_relaxed);
  return now >= due && again.compare_exchange_strong(due, now + kPauseNs);
}

}  // namespace

ClientConnection::ClientConnection(NativeDoor& door, std::uint64_t id,
                                   std::unique_ptr<net::Connection> connection)
    : door_(door),
      loop_(door.loop()),
      connection_(std::make_unique<link::FrameConnection>(std::move(connection), *this,
                                                          limits::kMaxRequestBytesBeforeHello)),
      pushed_(std::make_shared<PushedFrames>(door, id)),
      session_(broker_of(loop_).loop_sessions(), id, connection_->peer(), pushed_),
      memory_(session_, *this),
      opened_ms_(loop_.net_loop().now_ms()) {}

ClientConnection::~ClientConnection() = default;

void ClientConnection::hello_done(std::string client_name, NodeId node_id,
                                  std::uint64_t incarnation) {
  hello_done_ = true;
  client_name_ = std::move(client_name);
  session_.speaks_for(node_id, incarnation);
  bound_frames();
}

// Where everybody has to say who he is, he gets little before.
bool ClientConnection::is_known() const {
  return !loop_.node().config.access.required || session_.identity() || session_.is_node();
}

void ClientConnection::bound_frames() {
  if (is_known()) door_.greeted(session_.id());
  if (session_.is_node()) door_.exempt(session_.id());
  connection_->set_max_frame_bytes(is_known() ? limits::kMaxFrameBytes
                                              : limits::kMaxRequestBytesBeforeProof);
}

void ClientConnection::begin_relay() { relay_ = std::make_unique<Relay>(*this, client_name_); }

// Of a relay, too: it says to the nodes behind it who speaks, once for each.
void ClientConnection::authenticate(const protocol::Frame& root, SharedBytes frame) {
  const auto before = session_.identity();
  handle(root, std::move(frame));
  bound_frames();
  if (relay_ && relay_->has_told() && session_.identity() != before)
    close_with_error(
        {.code = ErrorCode::kConnectionLost,
         .message = "the connection was closed because it authenticated as a different user",
         .specific_remedy = "Open a new connection for each user."});
}

void ClientConnection::relay_lost_node() {
  loop_.net_loop().post([&door = door_, id = session_.id()] {
    if (auto* found = door.find(id)) found->relay_->turn_ended();
  });
}

void ClientConnection::on_frame(link::FrameConnection&, SharedBytes frame) {
  if (closing_) return;
  auto verified = frame::verify_frame(frame.span());
  if (!verified) return close_with_error(verified.error());
  const protocol::Frame& root = **verified;
  if (session_.requires_encryption() && !connection_->encrypted()) {
    return close_with_error({.code = ErrorCode::kNotEncrypted,
                             .message = "this port accepts only TLS connections",
                             .specific_remedy = "Enable TLS in the client."});
  }
  if (!hello_done_ && root.body_type() != protocol::Body::Hello) {
    return close_with_error(
        {ErrorCode::kHelloRequired, "the first frame on a connection must be Hello"});
  }
  if (door_.in_reserve(session_.id())) {
    const auto* hello = root.body_as_Hello();
    const bool may_be_node =
        hello != nullptr ? hello->node_id() != 0 : root.body_type() == protocol::Body::Authenticate;
    if (!may_be_node) return close_with_error(door_.full_error());
  }
  if (CoreLoop* owner = relay_ ? nullptr : better_loop(root)) {
    first_elsewhere_ = std::move(frame);
    connection_->pause_reading();
    // Not from here: the connection is in the middle of a read.
    loop_.net_loop().at_end_of_turn([&door = door_, id = session_.id(), owner] {
      if (auto* connection = door.find(id)) connection->move_to(*owner);
    });
    return;
  }
  dispatch(root, std::move(frame));
}

void ClientConnection::dispatch(const protocol::Frame& root, SharedBytes frame) {
  const bool authenticates = root.body_type() == protocol::Body::Authenticate;
  const bool proxied = relay_ && is_known();
  if (!authenticates && !proxied && is_late(root, frame)) {
    late_keeps_reservation_ = frame.size() > ConnectionMemory::kSmallRequestBytes &&
                              loop_.node().governor->limits_throttled_requests();
    if (!late_keeps_reservation_) memory_.started();
    return throttle();
  }
  if (must_hold(root, frame.size())) {
    held_ = std::move(frame);
    held_root_ = &root;
    return throttle();
  }
  memory_.started();
  if (authenticates) return authenticate(root, std::move(frame));
  if (proxied) return pass_on(root, std::move(frame));
  handle(root, std::move(frame));
}

// A congested consumer may still acknowledge and ping, because those responses are small.
bool ClientConnection::must_hold(const protocol::Frame& root, std::size_t bytes) {
  using enum protocol::Body;
  const protocol::Body body = root.body_type();
  const bool writes = body == Produce || body == MirrorAppend;
  if (!writes && body != Answer && body != Credit && body != Ping && memory_.congested())
    return true;
  if (!writes && bytes <= ConnectionMemory::kSmallRequestBytes) return false;
  return !memory_.may_start(relay_ ? Share::kProxy : Share::kWrite,
                            {.bytes = bytes,
                             .buffered_bytes = connection_->reader().buffered_bytes(),
                             .in_flight_bytes = bytes_in_flight_});
}

void ClientConnection::pass_on(const protocol::Frame& root, SharedBytes frame) {
  // The node behind this one changes a password that this session goes by, too.
  const auto* change = root.body_as_IdentityAlter();
  if (change != nullptr && session_.identity() &&
      change->name()->string_view() == session_.identity()->spec.name)
    session_.may_change_to(verifier_of(change->secret()));
  relay_->on_frame(root, std::move(frame));
  report_proxied();
}

void ClientConnection::handle(const protocol::Frame& root, SharedBytes frame) {
  std::size_t charged = frame.size();
  ++requests_in_flight_;
  bytes_in_flight_ += charged;
  throttle();
  TopicId topic = 0;
  if (const auto* read = root.body_as_Read()) topic = read->topic_id();
  if (const auto* read = root.body_as_KeyRead()) topic = read->topic_id();
  const auto* produce = root.body_as_Produce();
  if (produce != nullptr) {
    const auto header = batch::read_header({produce->batch()->data(), produce->batch()->size()});
    session_.send_pattern().received(header ? header->count : 1, net::monotonic_ns() / 1'000);
  }
  Reply reply(door_, session_.id(), root.correlation_id(),
              {.bytes = charged, .topic = topic, .is_produce = produce != nullptr});
  if (const auto* hello = root.body_as_Hello()) return greet(*this, *hello, std::move(reply));
  handle_request(session_, root, std::move(frame), std::move(reply));
  throttle();
}

// One who sends a message after the other to one partition waits for two threads less on its loop.
// Where many are under way nobody waits, and one who goes round partitions is as well off anywhere.
CoreLoop* ClientConnection::better_loop(const protocol::Frame& root) {
  if (const auto* fetch = root.body_as_ReplicaFetch()) return loop_of_first_fetch(*fetch);
  if (root.body_type() != protocol::Body::Produce || !may_move() || session_.node_id() != 0 ||
      connection_->queued_bytes() != 0)
    return nullptr;
  const auto* produce = root.body_as_Produce();
  const auto* record = loop_.image().find_partition(produce->topic_id(), produce->partition());
  CoreLoop* owner = record == nullptr ? &loop_ : &loop_.node().loop_of(record->partition_id);
  if (std::exchange(produces_to_, owner) != owner)
    had_long_run_ = std::exchange(in_a_row_, 0) >= kLongRun;
  in_a_row_ = std::min(in_a_row_ + 1, kProducesBeforeMove);
  const bool moves = in_a_row_ >= (had_long_run_ ? kProducesBeforeNextMove : kProducesBeforeMove);
  return owner != &loop_ && moves ? owner : nullptr;
}

// Each loop of a follower has its own connection, whose partitions share a loop here too if both
// nodes have the same number of loops. After the first fetch, partitions refer to the connection.
CoreLoop* ClientConnection::loop_of_first_fetch(const protocol::ReplicaFetch& fetch) {
  if (std::exchange(has_fetched_, true) || !may_move() || !session_.is_node()) return nullptr;
  CoreLoop* owner = nullptr;
  for (const auto* entry : *fetch.entries()) {
    CoreLoop* const loop = &loop_.node().loop_of(entry->partition_id());
    if (loop == &loop_ || (owner != nullptr && loop != owner)) return nullptr;
    owner = loop;
  }
  return owner;
}

// Nothing here or elsewhere knows it by its id.
bool ClientConnection::may_move() const {
  return requests_in_flight_ == 0 && session_.has_nothing_open() && !paused_ && late_.empty() &&
         !loop_.draining();
}

void ClientConnection::move_to(CoreLoop& owner) {
  if (closing_) return;
  SharedBytes frame = std::exchange(first_elsewhere_, {});
  if (auto socket = connection_->let_go()) {
    return door_.give_away(session_.id(), owner,
                           {std::move(*socket), std::move(client_name_), session_.speaker(),
                            std::move(frame), session_.node_id(), session_.node_incarnation(),
                            session_.has_proved_node(), std::move(session_.reported())});
  }
  in_a_row_ = 0;
  had_long_run_ = false;
  connection_->resume_reading();
  on_frame(*connection_, std::move(frame));
}

void ClientConnection::arrived(MovingConnection moved) {
  if (moved.has_proved_node) session_.proved_node();
  hello_done(std::move(moved.client_name), moved.node_id, moved.incarnation);
  session_.set_speaker(std::move(moved.speaker));
  session_.reported() = std::move(moved.reported);
  session_.access_changed();  // of which it has heard nothing on its way
  if (closing_) return;
  on_frame(*connection_, std::move(moved.frame));
}

void ClientConnection::on_read_end(link::FrameConnection& connection) {
  if (closing_ || !first_elsewhere_.empty()) return;
  memory_.end_turn();
  if (!paused_) {
    if (std::exchange(late_keeps_reservation_, false)) memory_.started();
    const Share share = relay_ ? Share::kProxy : Share::kReceive;
    if (!memory_.reserve(connection.reader().frame_bytes(), share)) throttle();
  }
  report_input();
}

void ClientConnection::report_input() {
  const frame::FrameReader& reader = connection_->reader();
  // A throttled request that keeps its reservation blocks others as an incomplete one does.
  const std::size_t incomplete = late_keeps_reservation_ ? 1
                                 : paused_               ? 0
                                                         : reader.buffered_bytes();
  memory_.set_received(std::max(reader.charged_bytes(), held_.charged_bytes()), incomplete);
  if (!held_.empty() || !memory_.should_shrink_buffer()) return;
  connection_->shrink_buffer();
  memory_.set_received(reader.charged_bytes(), incomplete);
}

void ClientConnection::report_proxied() {
  const Relay::Backlog backlog = relay_->backlog();
  memory_.set_proxied(backlog.bytes, backlog.nodes_respond);
}

void ClientConnection::check_memory() {
  memory_.set_queued(connection_->queued_bytes());
  if (closing_ || !first_elsewhere_.empty()) return;
  if (relay_) report_proxied();
  set_congested(send_queue_full_ || memory_.congested());
  if (!held_.empty() && !memory_.waits()) dispatch(*held_root_, std::exchange(held_, {}));
  throttle();
  if (paused_) memory_.end_turn();
  report_input();
}

void ClientConnection::evict(const Error& reason, bool can_send) {
  connection_->take_unread();
  held_ = {};
  late_.clear();
  closing_ = true;
  if (can_send) connection_->send(error_frame(0, reason));
  connection_->close(can_send ? kLingerMs : 0, reason);
}

bool ClientConnection::over_budget() const {
  return requests_in_flight_ >= limits::kMaxInFlightRequestsPerConnection ||
         bytes_in_flight_ >= limits::kMaxInFlightBytesPerConnection || send_queue_full_ ||
         late_.size() >= limits::kMaxInFlightRequestsPerConnection || !held_.empty() ||
         memory_.waits() || (relay_ && relay_->congested());
}

void ClientConnection::throttle() {
  if (closing_) return;
  const bool waits = session_.usage().waits();
  if (pushed_->gate.over_quota.exchange(waits) && !waits) session_.wake_streams();
  pushed_->gate.counted.store(session_.usage().counts(), std::memory_order_relaxed);
  const bool adds_throttled = !late_.empty() || (waits && connection_->reader().frame_bytes() >
                                                              ConnectionMemory::kSmallRequestBytes);
  const bool pause =
      over_budget() || (adds_throttled && loop_.node().governor->limits_throttled_requests());
  const bool changed = std::exchange(paused_, pause) != pause;
  if (pause || waits || !late_.empty() || is_held_up()) door_.add_throttled(session_.id());
  if (!is_held_up()) keep_alive_ms_ = 0;
  if (!changed) return;
  if (pause) {
    connection_->pause_reading();
    if (!late_keeps_reservation_) memory_.pause_receiving();
  } else {
    resumed_ms_ = loop_.net_loop().now_ms();
    connection_->resume_reading();
  }
}

void ClientConnection::try_resume() {
  if (session_.usage().waits()) {
    tell_of_quota();
  } else {
    begin_late();
    keep_alive();
  }
  throttle();
}

// Returns whether this node is the reason that the client's pings get no response. If a proxy is
// congested, the node behind it has to show that it is alive.
bool ClientConnection::is_held_up() const {
  return relay_ ? !relay_->congested() && (paused_ || relay_->waits_for_memory()) : paused_;
}

// Without this, the client would reconnect and send everything again. A reason in the pong also
// extends the delivery timeout of producers, so it is given only while the queue moves.
void ClientConnection::keep_alive() {
  if (!is_held_up() || !hello_done_ || session_.node_id() != 0 || send_queue_full_) return;
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (keep_alive_ms_ == 0) keep_alive_ms_ = now_ms + kKeepAliveMs;
  if (now_ms < keep_alive_ms_) return;
  keep_alive_ms_ = now_ms + kKeepAliveMs;
  if (memory_.waits_for_its_turn())
    push_pong(kKeepAliveMs, "overload of node " + std::to_string(loop_.node().config.node_id));
  else
    push_pong(0, {});
}

bool ClientConnection::is_late(const protocol::Frame& root, const SharedBytes& frame) {
  const RequestKind* kind = find_request(root.body_type());
  const bool follows_others = !late_.empty() && kind != nullptr && rule_of(kind->action).waits;
  if (!follows_others && !has_to_wait(session_, root)) return false;
  late_.push_back({frame, &root, loop_.node().memory.charge(MemoryKind::kThrottled, frame.size())});
  return true;
}

void ClientConnection::begin_late() {
  while (!late_.empty() && !closing_ && !has_to_wait(session_, *late_.front().root)) {
    Late late = std::move(late_.front());
    late_.pop_front();
    handle(*late.root, std::move(late.frame));
  }
}

// Also a sign of life, where nothing is read any more.
void ClientConnection::tell_of_quota() {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (told_of_quota_ms_ != 0 && now_ms - told_of_quota_ms_ < kKeepAliveMs) return;
  told_of_quota_ms_ = now_ms;
  push_pong(session_.usage().wait_ms(), session_.usage().why());
}

void ClientConnection::push_pong(std::uint64_t slowed_ms, const std::string& slowed_by) {
  push(frame_writer().write(0, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto why = slowed_by.empty() ? flatbuffers::Offset<flatbuffers::String>()
                                       : builder.CreateString(slowed_by);
    const auto wait_ms = static_cast<std::uint32_t>(slowed_ms);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Pong),
                       protocol::CreatePong(builder, net::wall_time_us(), wait_ms, why).Union()};
  }));
}

void ClientConnection::answer(std::optional<frame::OutFrame> frame, const Charge& charge) {
  --requests_in_flight_;
  bytes_in_flight_ -= charge.bytes;
  if (charge.is_produce) session_.send_pattern().responded(net::monotonic_ns() / 1'000);
  memory_.answered();
  if (closing_) return;
  if (frame) session_.usage().take_answer(charge.topic, frame->size_bytes());
  if (frame) send(std::move(*frame));
  throttle();
  end_when_answered();
}

void ClientConnection::push(frame::OutFrame frame) {
  if (!closing_) send(std::move(frame));
}

void ClientConnection::deliver(std::uint32_t stream, frame::OutFrame frame) {
  const Session::Stream* open = session_.find_stream(stream);
  session_.usage().take_answer(open == nullptr ? 0 : open->topic, frame.size_bytes());
  push(std::move(frame));
  throttle();
}

void ClientConnection::send(frame::OutFrame frame) {
  memory_.set_queued(connection_->queued_bytes());
  if (!connection_->send(std::move(frame))) send_queue_full_ = true;
  memory_.set_queued(connection_->queued_bytes());
  if (!send_queue_full_ && !memory_.congested()) return;
  set_congested(true);
  throttle();
}

void ClientConnection::on_writable(link::FrameConnection&) {
  send_queue_full_ = false;
  check_memory();
}

void ClientConnection::set_congested(bool congested) {
  if (pushed_->gate.congested.exchange(congested) == congested) return;
  if (relay_) relay_->client_takes(!congested);
  if (!congested) session_.wake_streams();
}

void ClientConnection::close(Error reason) {
  if (std::exchange(closing_, true)) return;
  connection_->close(kLingerMs, std::move(reason));
}

void ClientConnection::close_with_error(Error reason) {
  if (closing_) return;
  log::info("connection rejected",
            {{"peer", session_.peer()}, {"error", reason.name()}, {"message", reason.message}});
  connection_->send(error_frame(0, reason));
  close(std::move(reason));
}

// Its socket has not taken a byte of what is queued for so long that its consumers count as silent.
// It is the only sign of life there is while we do not read from it.
bool ClientConnection::takes_nothing(std::uint64_t now_ms) {
  const std::size_t queued_bytes = connection_->queued_bytes();
  if (queued_bytes == 0 || queued_bytes < queued_bytes_ || stuck_since_ms_ == 0)
    stuck_since_ms_ = now_ms;
  queued_bytes_ = queued_bytes;
  return now_ms - stuck_since_ms_ > limits::kConsumerSessionMs;
}

void ClientConnection::check_idle(std::uint64_t now_ms, std::uint32_t idle_timeout_ms) {
  if (closing_) return;
  if (ended_ms_ != 0) {
    if (!late_.empty()) ended_ms_ = now_ms;  // it waits for a quota, not we for it
    if (now_ms - ended_ms_ > limits::kHalfClosedMs)
      close({ErrorCode::kTimedOut,
             "the client closed its side of the connection, and the remaining "
             "responses were not ready in time"});
    return;
  }
  if (!hello_done_) {
    if (now_ms - opened_ms_ <= limits::kHandshakeTimeoutMs) return;
    return close_with_error({.code = ErrorCode::kIdleTimeout,
                             .message = "the client did not send Hello within " +
                                        std::to_string(limits::kHandshakeTimeoutMs) + " ms",
                             .specific_remedy = "Send Hello immediately after connecting."});
  }
  if (!is_known() && now_ms - opened_ms_ > limits::kHandshakeTimeoutMs) {
    return close_with_error(
        {.code = ErrorCode::kUnauthorized,
         .message = "authentication required: the client did not authenticate within " +
                    std::to_string(limits::kHandshakeTimeoutMs) + " ms",
         .specific_remedy =
             "Connect with a user name and password, a token or a client certificate."});
  }
  const bool stuck = takes_nothing(now_ms);
  const std::uint64_t allowed_ms = session_.has_claims()
                                       ? std::min(idle_timeout_ms, limits::kConsumerSessionMs)
                                       : idle_timeout_ms;
  const std::uint64_t silent_ms = now_ms - std::max(connection_->last_received_ms(), opened_ms_);
  // What the client sent during a pause may not have been read yet.
  const bool unread = paused_ || now_ms - resumed_ms_ < kKeepAliveMs;
  if (silent_ms > allowed_ms && (!unread || (session_.has_claims() && stuck))) {
    close_with_error({ErrorCode::kIdleTimeout, "nothing was received from the client for " +
                                                   std::to_string(silent_ms) + " ms"});
  }
}

void ClientConnection::on_stream_error(link::FrameConnection& connection, const Error& error) {
  const auto foreign =
      hello_done_ ? std::nullopt : frame::foreign_protocol(connection.take_unread().span());
  if (!foreign) return close_with_error(error);
  Error reason = frame::mistake_of(*foreign);
  if (not_said_lately(*foreign)) {
    log::warn("connection rejected", {{"peer", session_.peer()},
                                      {"message", reason.message},
                                      {"remedy", reason.specific_remedy}});
  }
  connection.send(*foreign == frame::ForeignProtocol::kHttp
                      ? frame::http_refusal(reason.message + ". " + reason.specific_remedy)
                      : error_frame(0, reason));
  close(std::move(reason));
}

// It may only have said all that it wants to know, and reads on.
bool ClientConnection::on_peer_ended(link::FrameConnection&) {
  // A node that ends its side has gone, and others wait to hear of that.
  if (session_.node_id() != 0 || (!owes_answers() && connection_->queued_bytes() == 0))
    return false;
  ended_ms_ = loop_.net_loop().now_ms();
  // Others wait for these, and it cannot use them any more.
  session_.release();
  end_when_answered();
  return true;
}

bool ClientConnection::owes_answers() const {
  return requests_in_flight_ > 0 || !late_.empty() || !held_.empty() ||
         (relay_ && relay_->owes_answers());
}

void ClientConnection::end_when_answered() {
  if (ended_ms_ == 0 || owes_answers() || std::exchange(closing_, true)) return;
  connection_->close(limits::kHalfClosedMs,
                     {ErrorCode::kConnectionLost,
                      session_.peer() + ": closed by the peer; all responses were sent"});
}

void ClientConnection::on_closed(link::FrameConnection& connection, const Error& reason) {
  pushed_->gate.congested.store(false, std::memory_order_relaxed);  // nobody is to wait for it
  pushed_->gate.over_quota.store(false, std::memory_order_relaxed);
  if (!hello_done_ && !closing_ && reason.code == ErrorCode::kNotEncrypted) {
    log::info("connection rejected", {{"peer", connection.peer()}, {"message", reason.message}});
  } else {
    log::debug("connection closed",
               {{"peer", connection.peer()}, {"client", client_name_}, {"reason", reason.message}});
  }
  door_.remove(session_.id());  // destroys this
}

}  // namespace andyx::server
