#include "protocol/tls/tls_connection.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>

#include "protocol/base/limits.h"
#include "protocol/tls/openssl_error.h"

namespace andyx::tls {
namespace {

constexpr std::uint8_t kHandshakeRecord = 22;
constexpr std::size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr std::size_t kRecordOverhead = 64;  // header, tag, nonce and type of any cipher
// A large frame is sent in steps, so that the socket gets each while it is in the CPU's cache.
constexpr std::size_t kEncryptStepBytes = 256 * limits::kKiB;
constexpr std::uint64_t kKeepBuffersMs = 250;
constexpr std::uint32_t kAlertLingerMs = 200;
constexpr std::uint64_t kRecordsOfKey = 1 << 23;  // under what AES-GCM allows (RFC 8446, 5.5)

// Of the loops' threads: nothing stays in them between two calls.
std::span<std::uint8_t> buffer_of_thread() {
  // An array would be part of every thread's resident memory, even if it never uses TLS.
  static thread_local std::vector<std::uint8_t> buffer(256 * limits::kKiB);
  return buffer;
}

std::span<std::uint8_t> record_of_thread() {
  static thread_local std::array<std::uint8_t, kRecordBytes> record;
  return record;
}

std::size_t size_of(const net::Pieces& pieces) {
  std::size_t size = pieces.head.size() + pieces.tail.size();
  for (const SharedBytes& piece : pieces.body) size += piece.size();
  return size;
}

}  // namespace

TlsConnection::TlsConnection(net::Loop& loop, std::unique_ptr<net::Connection> connection,
                             SslPointer ssl, Side side)
    : connection_(std::move(connection)),
      ssl_(std::move(ssl)),
      side_(side),
      state_(side == Side::kServer ? State::kFirstByte : State::kHandshake),
      buffers_timer_(loop.timer()),
      patience_(loop.timer()) {
  BIO* const bio = BIO_new(bio_method());
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);  // owns it
  SSL_set_app_data(ssl_.get(), this);
  connection_->set_handler(this);
}

TlsConnection::~TlsConnection() {
  if (destroyed_ != nullptr) *destroyed_ = true;
}

void TlsConnection::begin(std::shared_ptr<Context> context, std::string address, OnHandshake done) {
  context_ = std::move(context);
  address_ = std::move(address);
  on_handshake_ = std::move(done);
  shake_hands();
}

// ---- Between OpenSSL and the connection ----

BIO_METHOD* TlsConnection::bio_method() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "andyx");
    BIO_meth_set_read(made, bio_read);
    BIO_meth_set_write(made, bio_write);
    BIO_meth_set_ctrl(made, bio_control);
    return made;
  }();
  return method;
}

int TlsConnection::bio_read(BIO* bio, char* to, int size) {
  BIO_clear_retry_flags(bio);
  auto& received = static_cast<TlsConnection*>(BIO_get_data(bio))->received_;
  if (received.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const std::size_t part = std::min(received.size(), static_cast<std::size_t>(size));
  std::memcpy(to, received.data(), part);
  received = received.subspan(part);
  return static_cast<int>(part);
}

int TlsConnection::bio_write(BIO* bio, const char* from, int size) {
  BIO_clear_retry_flags(bio);
  auto& self = *static_cast<TlsConnection*>(BIO_get_data(bio));
  const auto bytes = static_cast<std::size_t>(size);
  if (self.encrypted_.size() - self.encrypted_bytes_ < bytes) {
    if (self.encrypted_bytes_ > 0) self.flush();
    self.encrypted_ = SharedBytes::allocate(bytes);
  }
  std::memcpy(self.encrypted_.mutable_data() + self.encrypted_bytes_, from, bytes);
  self.encrypted_bytes_ += bytes;
  return size;
}

long TlsConnection::bio_control(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

// As net::Connection::send().
bool TlsConnection::flush() {
  const SharedBytes bytes = std::exchange(encrypted_, {});
  const std::size_t size = std::exchange(encrypted_bytes_, 0);
  return connection_->send({.head = bytes.slice(0, size), .body = {}, .tail = {}});
}

// OpenSSL frees its two buffers after each record, which suits idle connections. One that carries
// large frames keeps them for a moment.
void TlsConnection::keep_buffers() {
  if ((SSL_get_mode(ssl_.get()) & SSL_MODE_RELEASE_BUFFERS) == 0) return;
  SSL_clear_mode(ssl_.get(), SSL_MODE_RELEASE_BUFFERS);
  SSL_set_mode(ssl_.get(), 0);  // From version 3.2, only this applies it, and only to reading.
  buffers_timer_->start(kKeepBuffersMs, 0, [this] {
    SSL_set_mode(ssl_.get(), SSL_MODE_RELEASE_BUFFERS);
    // Before version 3.0.14, OpenSSL would also free a record that it has not read completely.
    if (SSL_has_pending(ssl_.get()) == 0 && std::string_view(SSL_rstate_string(ssl_.get())) == "RH")
      SSL_free_buffers(ssl_.get());
  });
}

// ---- Receiving ----

std::span<std::uint8_t> TlsConnection::receive_buffer(net::Connection&) {
  return state_ == State::kPlain ? handler_->receive_buffer(*this) : buffer_of_thread();
}

void TlsConnection::on_received(net::Connection&, std::size_t n) {
  if (state_ == State::kPlain) return handler_->on_received(*this, n);
  const std::span<const std::uint8_t> bytes = buffer_of_thread().first(n);
  if (first_byte_ == 0) first_byte_ = bytes.front();
  if (state_ == State::kFirstByte) {
    if (first_byte_ != kHandshakeRecord) return pass_on(bytes);
    state_ = State::kHandshake;
    if (!last_words_)
      patience_->start(limits::kHandshakeTimeoutMs, 0, [this] {
        fail_with({ErrorCode::kTimedOut, peer() + ": the TLS handshake did not complete within " +
                                             std::to_string(limits::kHandshakeTimeoutMs) + " ms"});
      });
  }
  received_ = bytes;
  if (state_ == State::kHandshake)
    shake_hands();
  else
    decrypt();
}

// From here on there is nothing between the two.
void TlsConnection::pass_on(std::span<const std::uint8_t> bytes) {
  state_ = State::kPlain;
  ssl_.reset();
  for (net::Pieces& pieces : std::exchange(early_, {})) connection_->send(std::move(pieces));
  early_bytes_ = 0;
  if (last_words_) {
    const LastWords last = std::move(*last_words_);
    return connection_->close(last.linger_ms, last.reason);
  }
  bool destroyed = false;
  destroyed_ = &destroyed;
  // The handler's buffer may be the thread's own: `bytes` is not.
  while (!bytes.empty() && connection_->open()) {
    const auto room = handler_->receive_buffer(*this);
    const std::size_t part = std::min(room.size(), bytes.size());
    std::memcpy(room.data(), bytes.data(), part);
    bytes = bytes.subspan(part);
    handler_->on_received(*this, part);
    if (destroyed) return;
  }
  destroyed_ = nullptr;
}

void TlsConnection::shake_hands() {
  ERR_clear_error();
  const int rc = SSL_do_handshake(ssl_.get());
  const int why = SSL_get_error(ssl_.get(), rc);
  if (encrypted_bytes_ > 0) flush();
  if (rc == 1) return hands_shaken();
  if (why != SSL_ERROR_WANT_READ) fail_with(handshake_error());
}

void TlsConnection::hands_shaken() {
  state_ = State::kOpen;
  patience_->stop();
  for (const net::Pieces& pieces : std::exchange(early_, {})) encrypt(pieces);
  early_bytes_ = 0;
  if (last_words_) {
    const LastWords last = std::move(*std::exchange(last_words_, std::nullopt));
    return close(last.linger_ms, last.reason);
  }
  if (const auto done = std::exchange(on_handshake_, nullptr)) {
    bool destroyed = false;
    destroyed_ = &destroyed;
    done({});
    if (destroyed) return;
    destroyed_ = nullptr;
  }
  decrypt();
}

void TlsConnection::decrypt() {
  if (received_.size() >= kRecordBytes / 2) keep_buffers();
  bool destroyed = false;
  destroyed_ = &destroyed;
  while (handler_ != nullptr && connection_->open()) {
    const auto room = handler_->receive_buffer(*this);
    std::size_t filled = 0;
    int why = SSL_ERROR_NONE;
    while (filled < room.size() && why == SSL_ERROR_NONE) {
      ERR_clear_error();
      std::size_t part = 0;
      const int rc = SSL_read_ex(ssl_.get(), room.data() + filled, room.size() - filled, &part);
      why = SSL_get_error(ssl_.get(), rc);
      if (rc == 1) filled += part;
    }
    if (filled > 0) handler_->on_received(*this, filled);
    if (destroyed) return;
    if (why == SSL_ERROR_NONE) continue;
    if (why == SSL_ERROR_ZERO_RETURN && !std::exchange(peer_has_ended_, true)) {
      const bool stays = handler_->on_peer_ended(*this);
      if (destroyed) return;
      if (!stays)
        close(kAlertLingerMs, {ErrorCode::kConnectionLost, peer() + ": closed by the peer"});
    } else if (why != SSL_ERROR_WANT_READ && why != SSL_ERROR_ZERO_RETURN) {
      fail_with(read_error());
    }
    break;
  }
  if (encrypted_bytes_ > 0) flush();  // an answer of TLS itself
  destroyed_ = nullptr;
}

// An alert is the other side's refusal: in TLS 1.3 it may come after the handshake.
Error TlsConnection::read_error() const {
  const bool refused = ERR_GET_REASON(ERR_peek_error()) >= SSL_AD_REASON_OFFSET;
  return {refused ? ErrorCode::kNotEncrypted : ErrorCode::kConnectionLost,
          peer() + ": TLS: " + take_openssl_error()};
}

void TlsConnection::on_resumed(net::Connection&) {
  if (handler_ != nullptr) handler_->on_resumed(*this);
}

void TlsConnection::on_writable(net::Connection&) {
  if (handler_ != nullptr) handler_->on_writable(*this);
}

bool TlsConnection::on_peer_ended(net::Connection&) {
  if (std::exchange(peer_has_ended_, true)) return true;  // told before, by TLS
  const bool speaks = state_ == State::kOpen || state_ == State::kPlain;
  return speaks && handler_ != nullptr && handler_->on_peer_ended(*this);
}

void TlsConnection::on_closed(net::Connection&, const Error& reason) {
  if (const auto done = std::exchange(on_handshake_, nullptr)) {
    if (reason.code != ErrorCode::kShuttingDown) done(std::unexpected(reason));
  } else if (handler_ != nullptr) {
    handler_->on_closed(*this, reason);
  }
}

// ---- Sending ----

bool TlsConnection::send(net::Pieces pieces) {
  if (state_ == State::kPlain) return connection_->send(std::move(pieces));
  if (!open()) return false;
  if (state_ != State::kOpen) {
    early_bytes_ += size_of(pieces);
    early_.push_back(std::move(pieces));
    return early_bytes_ <= limits::kMaxQueuedSendBytesPerConnection;
  }
  encrypt(pieces);
  return flush();
}

// Small pieces share a record.
void TlsConnection::encrypt(const net::Pieces& pieces) {
  std::size_t unwritten_bytes = size_of(pieces);
  if (unwritten_bytes >= kRecordBytes / 2) keep_buffers();
  const auto write = [&](std::span<const std::uint8_t> plain) {
    if (encrypted_.size() - encrypted_bytes_ < plain.size() + kRecordOverhead) {
      if (encrypted_bytes_ > 0) flush();
      const std::size_t step = std::min(unwritten_bytes, kEncryptStepBytes);
      encrypted_ = SharedBytes::allocate(step + ((step / kRecordBytes + 2) * kRecordOverhead));
    }
    unwritten_bytes -= plain.size();
    write_record(plain);
  };
  const auto record = record_of_thread();
  std::size_t filled = 0;
  const auto add = [&](const SharedBytes& piece) {
    for (auto left = piece.span(); !left.empty();) {
      if (filled == 0 && left.size() >= kRecordBytes) {
        write(left.first(kRecordBytes));
        left = left.subspan(kRecordBytes);
        continue;
      }
      const std::size_t part = std::min(left.size(), record.size() - filled);
      std::memcpy(record.data() + filled, left.data(), part);
      left = left.subspan(part);
      filled += part;
      if (filled == record.size()) write(record.first(std::exchange(filled, 0)));
    }
  };
  add(pieces.head);
  for (const SharedBytes& piece : pieces.body) add(piece);
  add(pieces.tail);
  if (filled > 0) write(record.first(filled));
}

void TlsConnection::write_record(std::span<const std::uint8_t> plain) {
  ERR_clear_error();
  if (++records_ % kRecordsOfKey == 0 && SSL_version(ssl_.get()) == TLS1_3_VERSION)
    SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
  std::size_t written = 0;
  SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &written);  // the BIO takes everything
}

// ---- Closing ----

void TlsConnection::close(std::uint32_t linger_ms, Error reason) {
  const bool shakes = state_ == State::kFirstByte || state_ == State::kHandshake;
  if (shakes && linger_ms > 0 && !early_.empty()) {  // it is to read why
    if (!last_words_) last_words_ = LastWords{linger_ms, std::move(reason)};
    patience_->start(linger_ms, 0, [this] {
      const Error why = last_words_->reason;
      connection_->close(0, why);
    });
    return;
  }
  if (state_ == State::kOpen) {
    ERR_clear_error();
    SSL_shutdown(ssl_.get());
    if (encrypted_bytes_ > 0) flush();
  }
  connection_->close(linger_ms, std::move(reason));
}

std::optional<net::LooseConnection> TlsConnection::let_go() {
  return state_ == State::kPlain ? connection_->let_go() : std::nullopt;
}

// The other side gets the alert that says why. Who waits for the handshake is told when all is
// closed.
void TlsConnection::fail_with(Error reason) {
  patience_->stop();
  if (encrypted_bytes_ > 0) flush();
  connection_->close(kAlertLingerMs, std::move(reason));
}

Error TlsConnection::handshake_error() const {
  const long verified = SSL_get_verify_result(ssl_.get());
  const std::string what = take_openssl_error();
  if (side_ == Side::kServer)
    return {ErrorCode::kNotEncrypted, peer() + ": the TLS handshake failed: " + what};
  if (first_byte_ != 0 && first_byte_ != kHandshakeRecord && first_byte_ != SSL3_RT_ALERT)
    return {.code = ErrorCode::kNotEncrypted,
            .message = address_ + " does not use TLS",
            .specific_remedy =
                "Connect without TLS, or start the server with a certificate "
                "(--tls-cert)."};
  if (verified != X509_V_OK)
    return {.code = ErrorCode::kNotEncrypted,
            .message = address_ + ": the server's certificate was rejected: " +
                       X509_verify_cert_error_string(verified),
            .specific_remedy =
                "Configure the client with the CA that signed the server's certificate, and "
                "connect to a host name that the certificate lists. If an intermediate CA signed "
                "it, append that CA's certificate to the server's tls-cert file. If the "
                "certificate or a CA has expired, renew it."};
  return {ErrorCode::kNotEncrypted, address_ + ": the TLS handshake failed: " + what};
}

std::vector<net::CertifiedName> TlsConnection::certified_names() const {
  const X509* certificate = encrypted() ? SSL_get0_peer_certificate(ssl_.get()) : nullptr;
  if (certificate == nullptr || SSL_get_verify_mode(ssl_.get()) == SSL_VERIFY_NONE ||
      SSL_get_verify_result(ssl_.get()) != X509_V_OK)
    return {};
  std::vector<net::CertifiedName> names;
  tm end{};
  const TimeUs expires_us = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1
                                ? TimeUs{timegm(&end)} * 1'000'000
                                : 0;
  const auto add = [&names, expires_us](const ASN1_STRING* text, bool host) {
    names.push_back({.text = {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                              static_cast<std::size_t>(ASN1_STRING_length(text))},
                     .host = host,
                     .expires_us = expires_us});
  };
  auto* others = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(others); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(others, i);
    if (name->type == GEN_EMAIL || name->type == GEN_DNS || name->type == GEN_URI)
      add(name->d.ia5, name->type == GEN_DNS);
  }
  GENERAL_NAMES_free(others);
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int common = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  // RFC 6125, 6.4.4: only where nothing else names a machine.
  const bool host = std::ranges::none_of(names, &net::CertifiedName::host);
  if (common >= 0) add(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, common)), host);
  return names;
}

int TlsConnection::on_session(SSL* ssl, SSL_SESSION* session) {
  const auto* self = static_cast<const TlsConnection*>(SSL_get_app_data(ssl));
  if (self->context_ == nullptr) return 0;
  self->context_->remember(self->address_, session);
  return 1;  // taken over
}

}  // namespace andyx::tls
