#include "server/http/http_door.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/http/credentials.h"
#include "server/http/health.h"
#include "server/http/lured.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint32_t kLingerMs = 1'000;
constexpr std::uint64_t kRequestMs = 30'000;  // from its first byte to its last
constexpr std::size_t kLeastBytesPerMs = 64;  // of a large one
constexpr std::uint64_t kCongestedMs = 60'000;
constexpr std::size_t kMostUnreadBytes = 256 * limits::kKiB;
constexpr std::size_t kMostUnsentBytes = 512 * limits::kKiB;  // then nothing more is made for it
constexpr std::size_t kMostUnfinishedBytes = 256 * limits::kMiB;  // of all requests together

// What reaches a connection from elsewhere. There are no consumers here.
class HttpEvents final : public SessionEvents {
 public:
  HttpEvents(HttpDoor& door, std::uint64_t connection) : door_(door), connection_(connection) {}

  void deliver(std::uint32_t, Outgoing) override {}
  void taken_back(std::uint32_t, std::span<const protocol::OffsetRange>) override {}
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
      session_(door.loop(), id, connection_->peer(), std::make_shared<HttpEvents>(door, id)) {
  connection_->set_handler(this);
  session_.usage().exempt_from_connection_quota();
}

void HttpConnection::close(const Error& why) {
  closing_ = true;
  connection_->close(kLingerMs, why);
}

HttpConnection::~HttpConnection() { hold(0); }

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

void HttpConnection::look_at_queue() {
  const std::size_t queued = connection_->queued_bytes();
  if (std::exchange(queued_bytes_, queued) != queued)
    congested_ms_ = door_.loop().net_loop().now_ms();  // it reads, if slowly
  if (!congested_ || queued > kMostUnsentBytes / 2) return;
  congested_ = false;
  if (live_) return live_->writable();
  turn();
}

// What of a request has come and is not answered yet counts for all of them.
bool HttpConnection::hold(std::size_t bytes) {
  door_.unfinished_bytes += bytes - std::exchange(held_bytes_, bytes);
  return door_.unfinished_bytes <= kMostUnfinishedBytes || bytes <= kMostUnreadBytes;
}

void HttpConnection::on_received(net::Connection&, std::size_t n) {
  unread_.append(reinterpret_cast<const char*>(door_.room().data()), n);
  if (unread_.size() > kMostUnreadBytes) connection_->pause_reading();
  turn();
}

// Requests are taken one at a time, and none while the client does not read what it gets.
void HttpConnection::turn() {
  while (!answering_ && !closing_ && !congested_ && !unread_.empty()) {
    if (!parser_.begun()) begun_ms_ = door_.loop().net_loop().now_ms();
    auto used = parser_.take(unread_);
    if (!used) {
      request_ = {.keep_alive = false};
      return respond(used.error());
    }
    unread_.erase(0, *used);
    if (!hold(parser_.body_bytes())) {
      request_ = {.keep_alive = false};
      return respond(problem({ErrorCode::kOverloaded, "too many large requests are in progress"}));
    }
    if (parser_.wants_go_ahead()) {
      constexpr std::string_view kGoAhead = "HTTP/1.1 100 Continue\r\n\r\n";
      connection_->send(
          {.head = SharedBytes::copy_of(
               {reinterpret_cast<const std::uint8_t*>(kGoAhead.data()), kGoAhead.size()}),
           .body = {},
           .tail = {}});
    }
    if (parser_.done())
      take(parser_.release());
    else if (*used == 0)
      break;
  }
  if (!closing_ && unread_.size() < kMostUnreadBytes) connection_->resume_reading();
}

void HttpConnection::take(Request request) {
  answering_ = true;
  request_ = std::move(request);
  door_.greeted(session_.id());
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
  if (in_reserve) return respond(problem(door_.full_error()));
  if (lacks_tls)
    return respond(problem({.code = ErrorCode::kNotEncrypted,
                            .message = "this node accepts only HTTPS",
                            .specific_remedy = "Use an https:// URL."}));
  const std::string credentials(request_.field("authorization"));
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
  handle({session_, door_.gateway()}, std::move(request),
         [&door = door_, id = session_.id()](Response response) {
           door.loop().run_or_post([&door, id, response = std::move(response)]() mutable {
             if (auto* found = door.find(id))
               found->respond(std::move(response));
             else if (response.not_taken)
               response.not_taken();
           });
         });
}

bool HttpConnection::send(const std::string& text, const std::string& more) {
  const auto bytes = [](const std::string& piece) {
    return SharedBytes::copy_of(
        {reinterpret_cast<const std::uint8_t*>(piece.data()), piece.size()});
  };
  connection_->send({.head = bytes(text), .body = {}, .tail = bytes(more)});
  if (connection_->queued_bytes() <= kMostUnsentBytes) return true;
  if (!std::exchange(congested_, true)) congested_ms_ = door_.loop().net_loop().now_ms();
  door_.look_at(session_.id());
  return false;
}

void HttpConnection::end() { close({ErrorCode::kConnectionLost, "the event stream has ended"}); }

void HttpConnection::respond(Response told) {
  if (closing_) return told.not_taken ? told.not_taken() : void();
  if (told.status == 401 && session_.identity()) told = forbidden(std::move(told));
  if (told.status == 401) {  // at "Basic" a browser asks in a window of its own
    told.fields.emplace_back("WWW-Authenticate",
                             asked_by_console_ ? "Bearer" : "Basic realm=\"Andy X\", Bearer");
  }
  if (told.status == 503 || told.status == 429) told.fields.emplace_back("Retry-After", "1");
  const bool head_only = request_.method == "HEAD";
  const bool goes_on = told.live && !head_only;
  const bool stays = request_.keep_alive && !told.live && !door_.loop().draining();
  send(head_of(told, stays), head_only || goes_on ? std::string() : told.body);
  if (goes_on) {
    live_ = told.live;
    return live_->begin(*this);
  }
  answering_ = false;
  answered_ms_ = door_.loop().net_loop().now_ms();
  hold(0);
  if (!stays) return close({ErrorCode::kConnectionLost, "the last response was sent"});
  door_.loop().net_loop().post([&door = door_, id = session_.id()] {
    if (auto* found = door.find(id)) found->turn();
  });
}

void HttpConnection::check_idle(std::uint64_t now_ms, std::uint32_t idle_timeout_ms) {
  if (closing_) return;
  if (congested_ && now_ms >= congested_ms_ + kCongestedMs)
    return close({ErrorCode::kTimedOut, "the client did not read the response"});
  if (live_) return live_->every_second();
  if (answering_) return;
  if (parser_.begun() &&
      now_ms >= begun_ms_ + kRequestMs + parser_.body_bytes() / kLeastBytesPerMs) {
    request_ = {.keep_alive = false};
    return respond(
        problem(408, "request_timeout", "the request was not received completely in time",
                "Send the request within 30 seconds, plus 1 second for every 64 KB of its body. "
                "Check that Content-Length matches the body."));
  }
  if (!parser_.begun() &&
      now_ms >= std::max(connection_->last_received_ms(), answered_ms_) + idle_timeout_ms)
    close({ErrorCode::kTimedOut, "the connection was idle for too long"});
}

}  // namespace andyx::server::http
