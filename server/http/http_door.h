// The way in by HTTP, on a loop that has no partitions: what is slow here holds up no messages.
//
// Thread: the loop's.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/api/listening_door.h"
#include "server/http/gateway.h"
#include "server/http/message.h"
#include "server/http/password_hasher.h"
#include "server/http/request_parser.h"
#include "server/http/routes.h"

namespace andyx::server::http {

class HttpDoor;

// Answers one request after the other.
class HttpConnection final : public net::ConnectionHandler, private LiveBody::Out {
 public:
  HttpConnection(HttpDoor& door, std::uint64_t id, std::unique_ptr<net::Connection> connection);

  ~HttpConnection() override;

  Session& session() { return session_; }
  bool congested() const { return congested_; }
  void look_at_queue();  // the client may have read some of it
  void close(const Error& why);
  void close_with_error(const Error& why);
  // Handles the expiry or revocation of the credentials that this connection last used.
  void credentials_ended(const Error& why);
  void respond(Response told);
  void check_idle(std::uint64_t now_ms, std::uint32_t idle_timeout_ms);

  std::span<std::uint8_t> receive_buffer(net::Connection&) override;
  void on_received(net::Connection&, std::size_t n) override;
  void on_resumed(net::Connection&) override { turn(); }
  void on_writable(net::Connection&) override {}
  void on_closed(net::Connection&, const Error&) override;

 private:
  void turn();
  void take(Request request);
  void check_who_asks();
  void answer();
  bool hold(std::size_t bytes);
  bool send(const std::string& text, const std::string& more = {});
  bool write(const std::string& text) override { return send(text); }
  void end() override;

  HttpDoor& door_;
  std::unique_ptr<net::Connection> connection_;
  Session session_;
  std::string unread_;
  RequestParser parser_{most_body_bytes};
  Request request_;                 // that is being answered
  std::string signed_in_as_;        // the credentials that were good
  std::shared_ptr<LiveBody> live_;  // what is being sent until the client leaves; else null
  std::uint64_t begun_ms_ = 0;
  bool answering_ = false, closing_ = false;
  bool asked_by_console_ = false;
  bool must_sign_in_again_ = false;
  bool congested_ = false;  // the client does not read what it gets
  std::uint64_t congested_ms_ = 0, answered_ms_ = 0;
  std::size_t held_bytes_ = 0, queued_bytes_ = 0;
};

class HttpDoor final : public ListeningDoor<HttpConnection> {
 public:
  // `only_local`: names of other machines in a request come from a page that somebody was lured to.
  HttpDoor(CoreLoop& loop, Gateway& gateway, bool only_local)
      : ListeningDoor(loop), gateway_(gateway), only_local_(only_local), hasher_(loop.net_loop()) {
    max_reserve_ = kMaxHealthChecksWhenFull;
  }

  bool only_local() const { return only_local_; }
  Gateway& gateway() const { return gateway_; }
  PasswordHasher& hasher() { return hasher_; }
  void loop_ended() override {
    ListeningDoor::loop_ended();
    hasher_.stop();
  }
  void every_second() override {
    check_idle();
    gateway_.every_second();
  }
  // Once, at the next short tick.
  void look_at(std::uint64_t id) { congested_.push_back(id); }
  void short_tick() override {
    for (const std::uint64_t id : std::exchange(congested_, {})) {
      auto* const connection = find(id);
      if (connection == nullptr) continue;
      connection->look_at_queue();
      if (connection->congested()) look_at(id);
    }
  }
  std::size_t unfinished_bytes = 0;  // of all requests that are not answered
  // What comes is copied from there at once.
  std::span<std::uint8_t> room() { return room_; }

 private:
  std::unique_ptr<HttpConnection> make(std::uint64_t id,
                                       std::unique_ptr<net::Connection> connection) override {
    return std::make_unique<HttpConnection>(*this, id, std::move(connection));
  }

  static constexpr std::size_t kMaxHealthChecksWhenFull = 16;

  Gateway& gateway_;
  const bool only_local_;
  PasswordHasher hasher_;
  std::vector<std::uint64_t> congested_;  // connections
  std::array<std::uint8_t, 16'384> room_;
};

}  // namespace andyx::server::http
