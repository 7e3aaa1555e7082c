#include "protocol/link/request_link.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "protocol/base/backoff.h"
#include "protocol/base/limits.h"
#include "protocol/frame/frame_verify.h"

namespace andyx::link {
namespace {

// Under the other side's bounds for a connection, so that it never stops reading: pings and what is
// told have to pass.
constexpr std::size_t kMaxInFlight = limits::kMaxInFlightRequestsPerConnection - 64;
constexpr std::size_t kMaxInFlightBytes = limits::kMaxInFlightBytesPerConnection * 3 / 4;

}  // namespace

RequestLink::RequestLink(net::Loop& loop, net::Address address, const RequestLinkOptions& options)
    : loop_(loop),
      address_(std::move(address)),
      options_(options),
      random_(options.seed),
      timer_(loop.timer()),
      deadline_timer_(loop.timer()) {}

RequestLink::~RequestLink() = default;

// ---- Connecting ----

void RequestLink::connect() {
  timer_->stop();
  state_ = State::kConnecting;
  const auto take = [this](auto made) { connected(std::move(made)); };
  connecting_ = options_.open
                    ? net::connect_by(loop_, options_.open, take)
                    : tls::connect(loop_, address_, options_.patience_ms, options_.tls, take);
}

void RequestLink::connect_again() {
  if (state_ != State::kDown) return;
  state_ = State::kWaiting;
  const auto now_ms = loop_.now_ms();
  timer_->start(not_before_ms_ > now_ms ? not_before_ms_ - now_ms : 0, 0, [this] { connect(); });
}

void RequestLink::connected(Result<std::unique_ptr<net::Connection>> made) {
  const auto attempt = std::move(connecting_);  // until this returns
  if (!made) return lost(made.error());
  connection_ =
      std::make_unique<FrameConnection>(std::move(*made), static_cast<FrameHandler&>(*this));
  say_hello();
}

void RequestLink::say_hello() {
  state_ = State::kHello;
  proof_.reset();
  limit_handshake(options_.patience_ms);
  send(writer_.write(new_id(), [this](auto& builder) { return write_hello(builder); }));
}

void RequestLink::limit_handshake(std::uint32_t patience_ms) {
  timer_->start(patience_ms, 0, [this, patience_ms] {
    lost(fail(ErrorCode::kTimedOut,
              address_.text() + ": no response to the handshake within " +
                  std::to_string(patience_ms) + " ms",
              "Check that this is the native port of an Andy X server (6540 by default), and that "
              "the server is not paused or overloaded.")
             .error());
  });
}

void RequestLink::take_hello(ReplyFrame frame) {
  if (proof_) return take_proof(frame);
  if (const auto taken = hello_answered(std::move(frame)); !taken) return lost(taken.error());
  if (state_ != State::kHello) return;
  // At the path of a socket its owner speaks.
  if (options_.credentials == nullptr || address_.is_path() || !wants_proof()) return is_up();
  auto credentials = options_.credentials->renew ? options_.credentials->renew()
                                                 : Result<Credentials>(*options_.credentials);
  if (!credentials) return lost(credentials.error());
  if (credentials->mechanism == kBearer && !connection_->encrypted() && !address_.is_path() &&
      !net::is_loopback(address_)) {
    return lost(
        fail(ErrorCode::kNotEncrypted,
             address_.text() + ": a token from an identity provider cannot be sent without TLS",
             "Enable TLS in the client.")
            .error());
  }
  // After failed attempts, a server delays its challenge by a second. A node must outwait that, or
  // it would stay locked out after its secret has been corrected.
  constexpr std::uint32_t kChallengeDelayMs = 1'000;
  if (credentials->cluster_secrets) limit_handshake(options_.patience_ms + kChallengeDelayMs);
  proof_.emplace(*credentials);
  send(writer_.write(new_id(), [this](auto& builder) { return proof_->write_first(builder); }));
}

void RequestLink::take_proof(const ReplyFrame& frame) {
  const auto next = proof_->answered(*frame.frame);
  if (!next || !*next) proof_ended(*proof_);
  if (!next) {
    Error error = next.error();
    error.message.insert(0, address_.text() + ": ");
    return lost(std::move(error));
  }
  if (!*next) return is_up();
  send(writer_.write(new_id(), [&](auto& builder) { return Proof::write_next(builder, **next); }));
}

void RequestLink::is_up() {
  proof_.reset();
  state_ = State::kUp;
  failures_ = 0;
  came_up();
  send_waiting();
}

void RequestLink::look_every(std::uint64_t ms) {
  seen_received_ms_ = connection_->last_received_ms();
  sent_since_look_ = true;
  timer_->start(ms, ms, [this] {
    const auto received_ms = connection_->last_received_ms();
    const bool received = std::exchange(seen_received_ms_, received_ms) != received_ms;
    look(received, std::exchange(sent_since_look_, false));
  });
}

// No sign of what the link is used for: sent_since_look_ stays as it is.
std::uint64_t RequestLink::send_ping() {
  const std::uint64_t id = new_id();
  connection_->send(writer_.write(id, [](flatbuffers::FlatBufferBuilder& builder) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Ping),
                       protocol::CreatePing(builder).Union()};
  }));
  return id;
}

// ---- Closing ----

void RequestLink::lost_in_silence(std::uint64_t silent_ms) {
  lost({ErrorCode::kConnectionLost, address_.text() + ": the server has not responded for " +
                                        std::to_string(silent_ms) + " ms"});
}

void RequestLink::lost(Error reason) {
  connection_.reset();
  if (ended()) return;
  rest();
  not_before_ms_ = loop_.now_ms() + backoff_ms(++failures_, options_.backoff_min_ms,
                                               options_.backoff_max_ms, random_);
  answer_open(reason);
  if (!ended()) went_down(reason);
}

void RequestLink::rest() {
  connection_.reset();
  timer_->stop();
  state_ = State::kDown;
}

void RequestLink::end(const Error& reason, std::uint32_t linger_ms) {
  if (std::exchange(state_, State::kEnded) == State::kEnded) return;
  connecting_.reset();
  timer_->stop();
  if (linger_ms == 0)
    connection_.reset();
  else if (connection_ != nullptr)
    connection_->close(linger_ms, reason);
  answer_open(reason);
}

void RequestLink::answer_open(const Error& reason) {
  auto calls = std::exchange(calls_, {});
  waiting_.clear();
  deadlines_.clear();
  deadline_timer_->stop();
  waiting_bytes_ = in_flight_ = in_flight_bytes_ = 0;
  for (auto& [id, call] : calls) {
    if (call.on_reply) call.on_reply(std::unexpected(error_of_open(reason, !call.unsent)));
  }
}

// ---- Requests ----

void RequestLink::submit(std::uint64_t id, frame::OutFrame frame, std::uint32_t timeout_ms,
                         OnReply on_reply) {
  const auto size_bytes = frame.size_bytes();
  Call& call = calls_[id];
  call.on_reply = std::move(on_reply);
  call.size_bytes = size_bytes;
  if (timeout_ms > 0) {
    call.deadline_ms = loop_.now_ms() + timeout_ms;
    const auto added = deadlines_.emplace(call.deadline_ms, id).first;
    if (added == deadlines_.begin()) arm_deadline();
  }
  if (up() && waiting_.empty() && window_open(size_bytes)) return send_call(call, std::move(frame));
  call.unsent = std::move(frame);
  waiting_.push_back(id);
  waiting_bytes_ += size_bytes;
  send_waiting();
}

void RequestLink::send(frame::OutFrame frame) {
  sent_since_look_ = true;
  connection_->send(std::move(frame));
}

bool RequestLink::window_open(std::size_t size_bytes) const {
  return in_flight_ == 0 ||
         (in_flight_ < kMaxInFlight && in_flight_bytes_ + size_bytes <= kMaxInFlightBytes);
}

void RequestLink::send_call(Call& call, frame::OutFrame frame) {
  ++in_flight_;
  in_flight_bytes_ += call.size_bytes;
  send(std::move(frame));
}

void RequestLink::send_waiting() {
  while (up() && !waiting_.empty()) {
    const auto found = calls_.find(waiting_.front());
    if (found != calls_.end()) {  // else its time was up
      Call& call = found->second;
      if (!window_open(call.size_bytes)) return;
      waiting_bytes_ -= call.size_bytes;
      send_call(call, *std::exchange(call.unsent, std::nullopt));
    }
    waiting_.pop_front();
  }
}

RequestLink::Call RequestLink::take_unsent(Calls::iterator at) {
  Call call = std::move(at->second);
  waiting_bytes_ -= call.size_bytes;
  calls_.erase(at);
  return call;
}

void RequestLink::arm_deadline() {
  if (deadlines_.empty()) return deadline_timer_->stop();
  const auto now_ms = loop_.now_ms(), when_ms = deadlines_.begin()->first;
  deadline_timer_->start(when_ms > now_ms ? when_ms - now_ms : 0, 0, [this] { expire(); });
}

void RequestLink::expire() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= loop_.now_ms()) {
    const auto found = calls_.find(deadlines_.begin()->second);
    deadlines_.erase(deadlines_.begin());
    if (found->second.unsent) {
      take_unsent(found).on_reply(
          fail(ErrorCode::kUnreachable,
               address_.text() + ": the request timed out before it could be sent"));
    } else {
      std::exchange(found->second.on_reply, nullptr)(fail(
          ErrorCode::kTimedOut, address_.text() + ": the request timed out without a response"));
    }
  }
  arm_deadline();
}

// ---- Receiving ----

void RequestLink::on_frame(FrameConnection&, SharedBytes bytes) {
  const auto verified = frame::verify_frame(bytes.span());
  if (!verified)
    return lost({verified.error().code, address_.text() + ": " + verified.error().message});
  ReplyFrame frame{std::move(bytes), *verified};
  if (state_ == State::kHello) return take_hello(std::move(frame));
  if (frame.frame->correlation_id() != 0) return answered(std::move(frame));
  if (const auto* error = frame.frame->body_as_ErrorReply()) {
    return lost(error_of(*error));  // the last word of a node that closes
  }
  pushed(std::move(frame));
}

// Bytes that are not a frame in response to the handshake mean that the address is wrong.
void RequestLink::on_stream_error(FrameConnection& connection, const Error& error) {
  const SharedBytes unread = connection.take_unread();
  const bool http = std::string_view(reinterpret_cast<const char*>(unread.data()), unread.size())
                        .starts_with("HTTP");
  if (state_ != State::kHello) {
    lost(fail(error.code, address_.text() + ": " + error.message,
              "Check for a proxy or a network fault that corrupts the connection.")
             .error());
  } else if (http) {
    lost(fail(ErrorCode::kBadFrame, address_.text() + " is an HTTP port",
              "Connect to the server's native port (6540 by default), not to its HTTP port (8540 "
              "by default).")
             .error());
  } else {
    lost(fail(ErrorCode::kBadFrame, address_.text() + " does not use the Andy X protocol",
              "Check the host and the port. The native port of Andy X is 6540 by default.")
             .error());
  }
}

void RequestLink::answered(ReplyFrame frame) {
  const auto found = calls_.find(frame.frame->correlation_id());
  if (found == calls_.end() || found->second.unsent) {
    if (const auto* pong = frame.frame->body_as_Pong())
      ponged(frame.frame->correlation_id(), *pong);
    return;
  }
  auto on_reply = std::move(found->second.on_reply);
  if (found->second.deadline_ms != 0) deadlines_.erase({found->second.deadline_ms, found->first});
  --in_flight_;
  in_flight_bytes_ -= found->second.size_bytes;
  calls_.erase(found);
  if (on_reply) {
    if (const auto* refused = frame.frame->body_as_ErrorReply()) {
      on_reply(std::unexpected(error_of(*refused)));
    } else {
      frame.link = this;
      on_reply(std::move(frame));
    }
  }
  send_waiting();
}

}  // namespace andyx::link
