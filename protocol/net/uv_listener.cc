#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

#include "protocol/base/file_descriptor.h"
#include "protocol/net/descriptor_reserve.h"
#include "protocol/net/duplicate_descriptor.h"
#include "protocol/net/system_environment.h"
#include "protocol/net/uv_address.h"
#include "protocol/net/uv_connection.h"
#include "protocol/net/uv_owned_handle.h"

namespace andyx::net {
namespace {

constexpr int kBacklog = 1'024;

std::unexpected<Error> cannot_listen(const Address& address, int error) {
  const auto code = error == EADDRINUSE                         ? ErrorCode::kAddressInUse
                    : error == EACCES || error == EADDRNOTAVAIL ? ErrorCode::kBadArgument
                                                                : ErrorCode::kIo;
  return fail(code, "cannot listen on " + address.text() + ": " + std::strerror(error),
              error == EACCES
                  ? "Use a port above 1023, or grant the capability CAP_NET_BIND_SERVICE."
              : error == EADDRNOTAVAIL ? kListenRemedy
                                       : "");
}

// Binds a new socket; returns errno or 0.
int bind_socket(const FileDescriptor& socket, const SocketAddress& address, bool share_port) {
  const int on = 1;
  if (socket.get() < 0) return errno;
  if (setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0) return errno;
  if (share_port && setsockopt(socket.get(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof on) != 0)
    return errno;
  if (bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), length_of(address)) != 0)
    return errno;
  return 0;
}

int new_socket(const SocketAddress& address) {
  return ::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

std::uint16_t bound_port(int fd) {
  SocketAddress bound{};
  socklen_t length = sizeof bound;
  getsockname(fd, reinterpret_cast<sockaddr*>(&bound), &length);
  return port_of(bound);
}

constexpr int kProbeAttempts = 8;

struct Probed {
  int fd = -1;  // bound, does not listen
  int error = 0;
  bool may_be_another_probe = false;  // which goes within microseconds, or stays as a claim
};

Probed probe(const SocketAddress& address) {
  const FileDescriptor alone(new_socket(address));
  if (const int error = bind_socket(alone, address, false); error != 0) return {.error = error};
  // Sockets that are bound, but do not listen (yet), are only found by listening. Two probes at
  // once refuse each other.
  if (::listen(alone.get(), 1) != 0) {
    const int error = errno;
    return {.error = error, .may_be_another_probe = error == EADDRINUSE};
  }
  // The claim takes its place before it goes: other probes meet one of the two at every instant.
  const int on = 1;
  if (setsockopt(alone.get(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof on) != 0)
    return {.error = errno};
  SocketAddress same{};
  socklen_t length = sizeof same;
  if (getsockname(alone.get(), reinterpret_cast<sockaddr*>(&same), &length) != 0)
    return {.error = errno};
  FileDescriptor claim(new_socket(same));
  if (const int error = bind_socket(claim, same, true); error != 0) return {.error = error};
  // With SO_REUSEADDR it would stand in nobody's way.
  const int off = 0;
  if (setsockopt(claim.get(), SOL_SOCKET, SO_REUSEADDR, &off, sizeof off) != 0)
    return {.error = errno};
  return {.fd = claim.release()};
}

class UvListener;

class ListenerState final : public OwnedHandle<uv_tcp_t> {
 public:
  ListenerState(UvLoop& loop, UvListener& listener) : loop_(loop), listener_(listener) {
    uv_tcp_init(loop.uv(), &handle_);
    hang_on();
  }

  // Takes the descriptor over; a libuv error or 0.
  int listen(FileDescriptor& socket) {
    const int rc = uv_tcp_open(&handle_, socket.get());
    if (rc != 0) return rc;
    socket.release();
    return uv_listen(
        reinterpret_cast<uv_stream_t*>(&handle_), kBacklog,
        [](uv_stream_t* stream, int status) { of<ListenerState>(stream->data).called(status); });
  }

 private:
  void called(int status);

  UvLoop& loop_;
  UvListener& listener_;  // while it owns this
};

// Keeps a descriptor of the socket beside libuv's. Where no more are to be had, libuv 1.44 calls
// back for ever without returning to its loop, unless the handle is closed: then connections wait
// in the socket's backlog for a while.
class UvListener final : public Listener {
 public:
  UvListener(UvLoop& loop, FileDescriptor socket, OnAccept on_accept)
      : loop_(loop),
        socket_(std::move(socket)),
        on_accept_(std::move(on_accept)),
        port_(bound_port(socket_.get())),
        pause_(loop.timer()) {}
  UvListener(const UvListener&) = delete;
  UvListener& operator=(const UvListener&) = delete;
  ~UvListener() override { close(); }
  std::uint16_t port() const override { return port_; }

  int start() {
    FileDescriptor own(duplicate_descriptor(socket_.get()));
    if (own.get() < 0) return -errno;
    state_ = new ListenerState(loop_, *this);
    const int rc = state_->listen(own);
    if (rc != 0) close();
    return rc;
  }

  void accepted(std::unique_ptr<Connection> connection) { on_accept_(std::move(connection)); }

  void pause() {
    close();
    pause_->start(kPauseMs, 0, [this] {
      if (start() != 0) pause();
    });
  }

 private:
  static constexpr std::uint64_t kPauseMs = 100;

  void close() {
    if (state_ != nullptr) std::exchange(state_, nullptr)->release();
  }

  UvLoop& loop_;
  FileDescriptor socket_;
  OnAccept on_accept_;
  std::uint16_t port_;
  std::unique_ptr<Loop::Timer> pause_;
  ListenerState* state_ = nullptr;  // null: pauses
};

void ListenerState::called(int status) {
  if (status == UV_EMFILE || status == UV_ENFILE) {
    if (owned()) listener_.pause();
    return;
  }
  if (status != 0) return;
  auto core = UvConnection::make(loop_);
  if (core == nullptr) return;
  if (uv_accept(reinterpret_cast<uv_stream_t*>(&handle_), core->stream()) != 0) {
    core->abort(Error{ErrorCode::kConnectionLost, "the connection closed before it was accepted"});
    return;
  }
  if (uv_os_fd_t fd = -1; uv_fileno(reinterpret_cast<uv_handle_t*>(core->tcp()), &fd) == 0 &&
                          is_reserved_descriptor(fd)) {
    core->abort(
        Error{ErrorCode::kTooManyConnections, "the remaining file descriptors are reserved"});
    return;
  }
  auto connection = core->established();
  if (owned()) listener_.accepted(std::move(connection));
}

}  // namespace

AddressClaim::AddressClaim(AddressClaim&& other) noexcept
    : address_(std::move(other.address_)), fd_(std::exchange(other.fd_, -1)) {}

AddressClaim& AddressClaim::operator=(AddressClaim&& other) noexcept {
  std::swap(address_, other.address_);
  std::swap(fd_, other.fd_);
  return *this;
}

AddressClaim::~AddressClaim() {
  if (fd_ >= 0) ::close(fd_);
}

Result<AddressClaim> SystemEnvironment::claim_address(const Address& address) {
  const auto target = resolve_to_bind(address);
  if (!target) return std::unexpected(target.error());
  for (int attempt = 0;; ++attempt) {
    const Probed probed = probe(*target);
    if (probed.fd >= 0)
      return AddressClaim({.host = address.host, .port = bound_port(probed.fd)}, probed.fd);
    if (!probed.may_be_another_probe || attempt == kProbeAttempts)
      return cannot_listen(address, probed.error);
    // Different in every process that started together with this one.
    const auto apart = std::chrono::microseconds(997) * (getpid() % 16);
    std::this_thread::sleep_for(std::chrono::milliseconds(1 + attempt) + apart);
  }
}

Result<std::unique_ptr<Listener>> SystemEnvironment::listen(Loop& loop, const Address& address,
                                                            OnAccept on_accept) {
  auto& uv_loop = UvLoop::of(loop);
  if (uv_loop.closing()) return fail(ErrorCode::kShuttingDown, "the event loop has stopped");
  const auto target = resolve_to_bind(address);
  if (!target) return std::unexpected(target.error());
  FileDescriptor socket(new_socket(*target));
  if (const int error = bind_socket(socket, *target, true); error != 0)
    return cannot_listen(address, error);
  auto listener = std::make_unique<UvListener>(uv_loop, std::move(socket), std::move(on_accept));
  if (const int rc = listener->start(); rc != 0) return cannot_listen(address, -rc);
  return listener;
}

}  // namespace andyx::net
