// TLS between a connection of bytes and the protocol above: handler of the one, Connection for the
// other. A server looks at the first byte: what is no handshake goes through as it is. Owned by one
// loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "protocol/net/tcp.h"
#include "protocol/tls/context.h"

namespace andyx::tls {

class TlsConnection final : public net::Connection, private net::ConnectionHandler {
 public:
  enum class Side : std::uint8_t { kServer, kClient };

  TlsConnection(net::Loop& loop, std::unique_ptr<net::Connection> connection, SslPointer ssl,
                Side side);
  ~TlsConnection() override;
  TlsConnection(const TlsConnection&) = delete;
  TlsConnection& operator=(const TlsConnection&) = delete;

  // Of a client: shakes hands. `done` is called once, and may take this over or destroy it.
  using OnHandshake = std::function<void(Status)>;
  void begin(std::shared_ptr<Context> context, std::string address, OnHandshake done);
  static int on_session(SSL* ssl, SSL_SESSION* session);  // OpenSSL's callback: one to be resumed

  void set_handler(net::ConnectionHandler* handler) override { handler_ = handler; }
  bool send(net::Pieces pieces) override;
  std::size_t queued_bytes() const override { return connection_->queued_bytes() + early_bytes_; }
  void pause_reading() override { connection_->pause_reading(); }
  void resume_reading() override { connection_->resume_reading(); }
  bool open() const override { return connection_->open() && !last_words_; }
  void close(std::uint32_t linger_ms, Error reason) override;
  std::optional<net::LooseConnection> let_go() override;
  std::uint64_t last_received_ms() const override { return connection_->last_received_ms(); }
  const std::string& peer() const override { return connection_->peer(); }
  std::uint32_t retransmissions() const override { return connection_->retransmissions(); }
  bool encrypted() const override { return state_ == State::kOpen; }
  std::vector<net::CertifiedName> certified_names() const override;

 private:
  enum class State : std::uint8_t { kFirstByte, kHandshake, kOpen, kPlain };
  struct LastWords {
    std::uint32_t linger_ms = 0;
    Error reason;
  };

  std::span<std::uint8_t> receive_buffer(net::Connection&) override;
  void on_received(net::Connection&, std::size_t n) override;
  void on_resumed(net::Connection&) override;
  void on_writable(net::Connection&) override;
  bool on_peer_ended(net::Connection&) override;
  void on_closed(net::Connection&, const Error& reason) override;

  void pass_on(std::span<const std::uint8_t> bytes);
  void shake_hands();
  void hands_shaken();
  Error handshake_error() const;
  Error read_error() const;
  void decrypt();
  void encrypt(const net::Pieces& pieces);
  void write_record(std::span<const std::uint8_t> plain);
  void keep_buffers();
  bool flush();
  void fail_with(Error reason);

  static BIO_METHOD* bio_method();
  static int bio_read(BIO* bio, char* to, int size);
  static int bio_write(BIO* bio, const char* from, int size);
  static long bio_control(BIO* bio, int command, long, void*);

  std::unique_ptr<net::Connection> connection_;
  SslPointer ssl_;
  const Side side_;
  State state_;
  net::ConnectionHandler* handler_ = nullptr;
  bool* destroyed_ = nullptr;  // of the callback under way

  std::span<const std::uint8_t> received_;  // not read by OpenSSL yet; within on_received()
  SharedBytes encrypted_;                   // to be sent, up to encrypted_bytes_
  std::size_t encrypted_bytes_ = 0;
  std::uint64_t records_ = 0;  // sent
  bool peer_has_ended_ = false;
  std::unique_ptr<net::Loop::Timer> buffers_timer_;

  // Until the handshake is done.
  std::vector<net::Pieces> early_;
  std::size_t early_bytes_ = 0;
  std::optional<LastWords> last_words_;
  std::unique_ptr<net::Loop::Timer> patience_;
  OnHandshake on_handshake_;
  std::shared_ptr<Context> context_;  // of a client
  std::string address_;
  std::uint8_t first_byte_ = 0;
};

}  // namespace andyx::tls
