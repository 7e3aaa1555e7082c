#include "server/http/listener/http_door.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/broker/assembly/broker_loop.h"
#include "server/http/admin/schemas.h"
#include "server/http/listener/credentials.h"
#include "server/http/listener/lured.h"
#include "server/http/routes.h"
#include "server/http/status/health.h"

namespace andyx::server::http {
namespace {

constexpr std::uint32_t kLingerMs = 1'000;
constexpr std::size_t kShortResponseBytes = 32 * limits::kKiB;  // can be sent within kLingerMs
constexpr std::uint64_t kRequestMs = 30'000;                    // from its first byte to its last
constexpr std::size_t kLeastBytesPerMs = 64;                    // of a large one
constexpr std::uint64_t kCongestedMs = 60'000;
constexpr std::size_t kMostUnreadBytes = 256 * limits::kKiB;
constexpr std::size_t kSendBytes = 512 * limits::kKiB;
constexpr std::size_t kMostUnsentBytes = 512 * limits::kKiB;  // then nothing more is made for it

// What reaches a connection from elsewhere. There are no consumers here.
class HttpEvents final : public SessionEvents {
 public:
  HttpEvents(HttpDoor& door, std::uint64_t connection) : door_(door), connection_(connection) {}

  void deliver(std::uint32_t, Outgoing) override {}
  void withdrawn(std::uint32_t, Withdrawal /*why*/,
                 std::span<const protocol::OffsetRange>) override {}
  void stream_ended(std::uint32_t, const Error&) override {}
  void assigned(SubscriptionId, std::uint64_t, std::span<const PartitionGrant>) override {}
  void detached(SubscriptionId, std::uint64_t, const Error&) override {}
  void end(const Error& reason) override {
    if (auto* connection = door_.find(connection_)) connection->credentials_ended(reason);
  }

 private:
  HttpDoor& door_;
  const std::uint64_t connection_;
};

}  // namespace

HttpConnection::HttpConnection(HttpDoor& door, std::uint64_t id,
                               std::unique_ptr<net::Connection> connection)
    : door_(door),
      connection_(std::move(connection)),
      session_(broker_of(door.loop()).loop_sessions(), id, connection_->peer(),
               std::make_shared<HttpEvents>(door, id)) {
  connection_->set_handler(this);
  session_.usage().exempt_from_connection_quota();
}

void HttpConnection::close(const Error& why) {
  closing_ = true;
  closes_when_sent_ = false;
  connection_->close(kLingerMs, why);
}

// close() discards whatever is still queued after kLingerMs, which would truncate a large response.
void HttpConnection::close_when_sent() {
  if (connection_->queued_bytes() <= (closes_when_sent_ ? 0 : kShortResponseBytes))
    return close({ErrorCode::kConnectionLost, "the last response was sent"});
  closing_ = true;
  if (!std::exchange(closes_when_sent_, true)) congested_ms_ = door_.loop().net_loop().now_ms();
  door_.look_at(session_.id());
}

void HttpConnection::close_with_error(const Error& why) {
  if (closing_) return;
  session_.set_speaker({.encrypted = session_.encrypted()});
  if (live_) return end();
  // Between requests, the client would mistake a response for the one to its next request.
  if (!answering_ && !parser_.begun() && answered_ms_ != 0) return close(why);
  request_.keep_alive = false;
  respond(problem(why));
}

void HttpConnection::credentials_ended(const Error& why) {
  // The next request has its own Authorization header, so the connection can stay open.
  if (!answering_ && !signed_in_as_.empty()) {
    must_sign_in_again_ = true;
    return;
  }
  request_.keep_alive = false;
  door_.loop().net_loop().post([&door = door_, id = session_.id(), why] {
    if (auto* found = door.find(id)) found->close_with_error(why);
  });
}

void HttpConnection::on_closed(net::Connection&, const Error&) { door_.remove(session_.id()); }

std::span<std::uint8_t> HttpConnection::receive_buffer(net::Connection&) { return door_.room(); }

void HttpConnection::check_memory() {
  const std::size_t queued = connection_->queued_bytes();
  memory_.set_queued(queued);
  if (std::exchange(queued_bytes_, queued) != queued)
    congested_ms_ = door_.loop().net_loop().now_ms();  // it reads, if slowly
  if (closes_when_sent_) return close_when_sent();
  if (congested_ && queued > kMostUnsentBytes / 2) return door_.look_at(session_.id());
  if (std::exchange(congested_, false) && live_) return live_->writable();
  turn();
}

void HttpConnection::evict(const Error& reason, bool can_send) {
  static_cast<void>(parser_.release());
  unread_.clear();
  unread_.shrink_to_fit();
  request_.keep_alive = false;
  if (can_send && !answering_) return respond(problem(reason));
  closing_ = true;
  connection_->close(0, reason);
}

// A large body needs a reservation while it arrives. It must not keep that reservation while it
// waits for earlier requests, because the embedded client needs one to produce their messages.
bool HttpConnection::may_receive_body() {
  constexpr std::size_t kSmallBytes = ConnectionMemory::kSmallRequestBytes;
  const std::size_t bytes = parser_.expected_body_bytes(kSmallBytes);
  if (bytes <= kSmallBytes || body_reserved_) return true;
  if (door_.gateway().memory().limits_bodies()) {
    memory_.started();
    door_.look_at(session_.id());
  } else {
    body_reserved_ = memory_.reserve(bytes);
  }
  body_waits_ = !body_reserved_;
  begun_ms_ = door_.loop().net_loop().now_ms();  // the client is not to blame for the wait
  return body_reserved_;
}

void HttpConnection::release_body() {
  if (std::exchange(body_reserved_, false)) memory_.started();
}

// Reports the buffers, and stops reading if they are full of what cannot be served yet.
void HttpConnection::report_input() {
  if (unread_.empty() && unread_.capacity() > ConnectionMemory::kSmallRequestBytes)
    unread_.shrink_to_fit();
  const bool busy = answering_ || congested_ || body_waits_;
  const std::size_t received = unread_.size() + parser_.body_bytes();
  memory_.set_received(unread_.capacity() + parser_.body_bytes() + request_.body.size(),
                       busy ? 0 : received);
  const std::size_t allowance = busy ? memory_.receive_allowance() : 0;
  if (body_waits_ || unread_.size() >= (allowance == 0 ? kMostUnreadBytes : allowance))
    connection_->pause_reading();
  else
    connection_->resume_reading();
}

void HttpConnection::on_received(net::Connection&, std::size_t n) {
  if (closing_) return;
  unread_.append(reinterpret_cast<const char*>(door_.room().data()), n);
  turn();
}

// Requests are taken one at a time, and none while the client does not read what it gets.
void HttpConnection::turn() {
  while (!answering_ && !closing_ && !congested_ && may_receive_body()) {
    if (parser_.wants_go_ahead()) send("HTTP/1.1 100 Continue\r\n\r\n");
    if (unread_.empty()) break;
    if (!parser_.begun()) begun_ms_ = door_.loop().net_loop().now_ms();
    auto used = parser_.take(unread_);
    if (!used) {
      request_ = {.keep_alive = false};
      return respond(used.error());
    }
    unread_.erase(0, *used);
    if (parser_.done())
      take(parser_.release());
    else if (*used == 0)
      break;
  }
  if (!closing_) report_input();
}

void HttpConnection::take(Request request) {
  answering_ = true;
  request_ = std::move(request);
  door_.greeted(session_.id());
  asks_registry_ = registry::is_registry_path(request_.path);
  asked_by_console_ = request_.field("x-requested-with") == "console";
  if (auto refused = refuse_lured(session_, request_, door_.only_local()))
    return respond(std::move(*refused));
  check_who_asks();
}

void HttpConnection::check_who_asks() {
  if (connection_->encrypted() && !session_.encrypted()) session_.set_speaker({.encrypted = true});
  const bool lacks_tls = session_.requires_encryption() && !session_.encrypted();
  const bool in_reserve = door_.in_reserve(session_.id());
  if (in_reserve) request_.keep_alive = false;
  if ((lacks_tls || in_reserve) && is_health_check(request_)) return answer();
  if (in_reserve && request_.path != "/metrics") return respond(problem(door_.full_error()));
  if (lacks_tls)
    return respond(problem({.code = ErrorCode::kNotEncrypted,
                            .message = "this node accepts only HTTPS",
                            .specific_remedy = "Use an https:// URL."}));
  const ServiceHold& hold = door_.loop().node().hold;
  if (hold.suspended() && !is_health_check(request_) && request_.path != "/metrics") {
    // On a new connection, a load balancer can choose another node.
    request_.keep_alive = false;
    if (const auto reason = hold.reason())
      return respond(respond_while_unavailable(request_, reason->message, true));
  }
  const std::string credentials(credentials_of(request_));
  if (std::exchange(must_sign_in_again_, false) || credentials != signed_in_as_) {
    session_.set_speaker({.encrypted = session_.encrypted()});
    signed_in_as_.clear();
  }
  if (credentials.empty() && !session_.identity()) {
    Speaker speaker = session_.speaker();
    know_by_certificate(session_, connection_->certified_names(), speaker);
    if (speaker.identity) session_.set_speaker(std::move(speaker));
  }
  if (credentials == signed_in_as_) return answer();
  sign_in(session_, door_.hasher(), credentials,
          [&door = door_, id = session_.id(), credentials](const Status& known) {
            HttpConnection* const found = door.find(id);
            if (found == nullptr || found->closing_) return;
            if (!known) return found->respond(problem(known.error()));
            found->signed_in_as_ = credentials;
            found->answer();
          });
}

void HttpConnection::answer() {
  const bool head_only = request_.method == "HEAD";
  const bool keep_alive = request_.keep_alive;
  Request request = std::exchange(request_, {.keep_alive = keep_alive});
  if (head_only) request_.method = "HEAD";
  release_body();
  handle({session_, door_.gateway(), door_.hasher()}, std::move(request),
         [&door = door_, id = session_.id()](Response response) {
           MemoryCharge memory =
               door.loop().node().memory.charge(MemoryKind::kResponses, response.body.size());
           door.loop().run_or_post(
               [&door, id, response = std::move(response), memory = std::move(memory)]() mutable {
                 if (auto* found = door.find(id))
                   found->respond(std::move(response));
                 else if (response.not_taken)
                   response.not_taken();
               });
         });
}

bool HttpConnection::send(const std::string& text, std::string_view more) {
  const auto bytes = [](std::string_view piece) {
    return SharedBytes::copy_of(
        {reinterpret_cast<const std::uint8_t*>(piece.data()), piece.size()});
  };
  memory_.set_queued(connection_->queued_bytes());
  // A buffer is freed only when all of it has been sent, so a large one would exceed its charge.
  connection_->send({.head = bytes(text), .body = {}, .tail = bytes(more.substr(0, kSendBytes))});
  for (std::size_t at = kSendBytes; at < more.size(); at += kSendBytes)
    connection_->send({.head = bytes(more.substr(at, kSendBytes)), .body = {}, .tail = {}});
  memory_.set_queued(connection_->queued_bytes());
  if (connection_->queued_bytes() <= kMostUnsentBytes) return true;
  if (!std::exchange(congested_, true)) congested_ms_ = door_.loop().net_loop().now_ms();
  door_.look_at(session_.id());
  return false;
}

void HttpConnection::end() { close({ErrorCode::kConnectionLost, "the event stream has ended"}); }

void HttpConnection::respond(Response told) {
  if (closing_) return told.not_taken ? told.not_taken() : void();
  if (told.status == 401 && session_.identity()) told = forbidden(std::move(told));
  if (std::exchange(asks_registry_, false) || registry::is_registry_path(parser_.path()))
    convert_to_registry_error(told);
  if (told.status == 401) {  // at "Basic" a browser asks in a window of its own
    told.fields.emplace_back("WWW-Authenticate",
                             asked_by_console_ ? "Bearer" : "Basic realm=\"Andy X\", Bearer");
  }
  if (told.status == 503 || told.status == 429) told.fields.emplace_back("Retry-After", "1");
  const bool head_only = request_.method == "HEAD";
  const bool goes_on = told.live && !head_only;
  const bool stays = request_.keep_alive && !told.live && !door_.loop().draining();
  send(head_of(told, stays), head_only || goes_on ? std::string_view() : told.body);
  if (goes_on) {
    live_ = told.live;
    return live_->begin(*this);
  }
  answering_ = false;
  answered_ms_ = door_.loop().net_loop().now_ms();
  std::string().swap(request_.body);
  release_body();
  if (!stays) return close_when_sent();
  door_.loop().net_loop().post([&door = door_, id = session_.id()] {
    if (auto* found = door.find(id)) found->turn();
  });
}

void HttpConnection::check_idle(std::uint64_t now_ms, std::uint32_t idle_timeout_ms) {
  if (closing_ && !closes_when_sent_) return;
  if ((congested_ || closes_when_sent_) && now_ms >= congested_ms_ + kCongestedMs)
    return close({ErrorCode::kTimedOut, "the client did not read the response"});
  if (live_) return live_->every_second();
  if (answering_ || body_waits_ || closes_when_sent_) return;
  if (parser_.begun() &&
      now_ms >= begun_ms_ + kRequestMs + parser_.body_bytes() / kLeastBytesPerMs) {
    request_ = {.keep_alive = false};
    return respond(
        problem(408, "request_timeout", "the request was not received completely in time",
                "Send the request within 30 seconds, plus 1 second for every 64 KB of its body. "
                "Check that Content-Length matches the body."));
  }
  // A client that is still reading a response is not idle.
  const std::uint64_t active_ms =
      std::max({connection_->last_received_ms(), answered_ms_, congested_ms_});
  if (!parser_.begun() && now_ms >= active_ms + idle_timeout_ms)
    close({ErrorCode::kTimedOut, "the connection was idle for too long"});
}

}  // namespace andyx::server::http
