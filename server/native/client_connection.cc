#include "server/native/client_connection.h"

#include <algorithm>
#include <array>
#include <atomic>

#include "frame_generated.h"
#include "protocol/frame/foreign_protocol.h"
#include "protocol/frame/frame_verify.h"
#include "server/base/log.h"
#include "server/broker/core_loop.h"
#include "server/native/handlers.h"
#include "server/native/native_door.h"
#include "server/native/requests.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kLingerMs = 1'000;
// Clients that hear nothing for a second begin to look elsewhere.
constexpr std::uint64_t kTellOfQuotaMs = 500;
// Produces to partitions of one other loop, with nothing under way meanwhile, before a connection
// moves there.
constexpr std::uint32_t kProducesBeforeMove = 16;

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
      session_(loop_, id, connection_->peer(), pushed_),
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
  if (root.body_type() == protocol::Body::Authenticate) return authenticate(root, std::move(frame));
  if (relay_ && is_known()) return pass_on(root, std::move(frame));
  if (CoreLoop* owner = better_loop(root)) {
    first_elsewhere_ = std::move(frame);
    connection_->pause_reading();
    // Not from here: the connection is in the middle of a read.
    loop_.net_loop().at_end_of_turn([&door = door_, id = session_.id(), owner] {
      if (auto* connection = door.find(id)) connection->move_to(*owner);
    });
    return;
  }
  if (is_late(root, frame)) return throttle();
  handle(root, std::move(frame));
}

void ClientConnection::pass_on(const protocol::Frame& root, SharedBytes frame) {
  // The node behind this one changes a password that this session goes by, too.
  const auto* change = root.body_as_IdentityAlter();
  if (change != nullptr && session_.identity() &&
      change->name()->string_view() == session_.identity()->spec.name)
    session_.may_change_to(verifier_of(change->secret()));
  relay_->on_frame(root, std::move(frame));
}

void ClientConnection::handle(const protocol::Frame& root, SharedBytes frame) {
  std::size_t charged = frame.size();
  ++requests_in_flight_;
  bytes_in_flight_ += charged;
  throttle();
  const auto* read = root.body_as_Read();
  Reply reply(door_, session_.id(), root.correlation_id(),
              {.bytes = charged, .topic = read == nullptr ? 0 : read->topic_id()});
  if (const auto* hello = root.body_as_Hello()) return greet(*this, *hello, std::move(reply));
  handle_request(session_, root, std::move(frame), std::move(reply));
  throttle();
}

// One who sends a message after the other to one partition waits for two threads less on its loop.
// Where many are under way nobody waits, and one who goes round partitions is as well off anywhere.
CoreLoop* ClientConnection::better_loop(const protocol::Frame& root) {
  if (root.body_type() != protocol::Body::Produce || !may_move()) return nullptr;
  const auto* produce = root.body_as_Produce();
  const auto* record = loop_.image().find_partition(produce->topic_id(), produce->partition());
  CoreLoop* owner = record == nullptr ? &loop_ : &loop_.node().loop_of(record->partition_id);
  if (std::exchange(produces_to_, owner) != owner) in_a_row_ = 0;
  return owner != &loop_ && ++in_a_row_ >= kProducesBeforeMove ? owner : nullptr;
}

// Nothing here or elsewhere knows it by its id.
bool ClientConnection::may_move() const {
  return requests_in_flight_ == 0 && connection_->queued_bytes() == 0 && session_.node_id() == 0 &&
         session_.has_nothing_open() && !paused_ && late_.empty() && !loop_.draining();
}

void ClientConnection::move_to(CoreLoop& owner) {
  if (closing_) return;
  SharedBytes frame = std::exchange(first_elsewhere_, {});
  if (auto socket = connection_->let_go()) {
    return door_.give_away(
        session_.id(), owner,
        {std::move(*socket), std::move(client_name_), session_.speaker(), std::move(frame)});
  }
  in_a_row_ = 0;
  connection_->resume_reading();
  on_frame(*connection_, std::move(frame));
}

void ClientConnection::arrived(std::string client_name, Speaker speaker, SharedBytes frame) {
  hello_done(std::move(client_name), 0, 0);
  session_.set_speaker(std::move(speaker));
  session_.access_changed();  // of which it has heard nothing on its way
  if (closing_) return;
  on_frame(*connection_, std::move(frame));
}

void ClientConnection::on_read_end(link::FrameConnection&) {}

// What clients have in flight holds no node back: a write that waits for its replicas would then
// keep out what it waits for.
bool ClientConnection::over_budget() const {
  return requests_in_flight_ >= limits::kMaxInFlightRequestsPerConnection ||
         bytes_in_flight_ >= limits::kMaxInFlightBytesPerConnection ||
         pushed_->gate.congested.load(std::memory_order_relaxed) ||
         late_.size() >= limits::kMaxInFlightRequestsPerConnection ||
         (!late_.empty() &&
          loop_.node().memory.used_bytes(MemoryKind::kThrottled) > limits::kMaxLateBytesPerNode) ||
         (!session_.is_node() && loop_.node().memory.used_bytes(MemoryKind::kRequests) >
                                     limits::kMaxInFlightBytesPerNode) ||
         (relay_ && relay_->congested());
}

void ClientConnection::throttle() {
  if (closing_) return;
  const bool waits = session_.usage().waits();
  if (pushed_->gate.over_quota.exchange(waits) && !waits) session_.wake_streams();
  pushed_->gate.counted.store(session_.usage().counts(), std::memory_order_relaxed);
  const bool pause = over_budget();
  if (pause || waits || !late_.empty()) door_.add_throttled(session_.id());
  if (std::exchange(paused_, pause) == pause) return;
  if (pause)
    connection_->pause_reading();
  else
    connection_->resume_reading();
}

void ClientConnection::try_resume() {
  if (session_.usage().waits())
    tell_of_quota();
  else
    begin_late();
  throttle();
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
  if (told_of_quota_ms_ != 0 && now_ms - told_of_quota_ms_ < kTellOfQuotaMs) return;
  told_of_quota_ms_ = now_ms;
  push(frame_writer().write(0, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto why = builder.CreateString(session_.usage().why());
    const auto wait_ms = static_cast<std::uint32_t>(session_.usage().wait_ms());
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Pong),
                       protocol::CreatePong(builder, net::wall_time_us(), wait_ms, why).Union()};
  }));
}

void ClientConnection::answer(std::optional<frame::OutFrame> frame, const Charge& charge) {
  --requests_in_flight_;
  bytes_in_flight_ -= charge.bytes;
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
  if (!connection_->send(std::move(frame))) {
    pushed_->gate.congested.store(true, std::memory_order_relaxed);
    if (relay_) relay_->client_takes(false);
    throttle();
  }
}

void ClientConnection::on_writable(link::FrameConnection&) {
  pushed_->gate.congested.store(false, std::memory_order_relaxed);
  if (relay_) relay_->client_takes(true);
  throttle();
  session_.wake_streams();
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
  if (paused_ ? session_.has_claims() && stuck && silent_ms > allowed_ms : silent_ms > allowed_ms) {
    close_with_error({ErrorCode::kIdleTimeout, "nothing was received from the client for " +
                                                   std::to_string(silent_ms) + " ms"});
  }
}

void ClientConnection::on_stream_error(link::FrameConnection& connection, const Error& error) {
  const auto foreign =
      hello_done_ ? std::nullopt : frame::foreign_protocol(connection.take_unread().span());
  if (!foreign) return close_with_error(error);
  Error reason = frame::mistake_of(*foreign);
  if (not_said_lately(*foreign))
    log::warn("connection rejected", {{"peer", session_.peer()}, {"message", reason.message}});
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
  return requests_in_flight_ > 0 || !late_.empty() || (relay_ && relay_->owes_answers());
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
