// Connections within the machine, by the path of a socket: whom the file system lets in.
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "protocol/base/file_descriptor.h"
#include "protocol/net/descriptor_reserve.h"
#include "protocol/net/local.h"
#include "protocol/net/system_environment.h"
#include "protocol/net/uv_owned_handle.h"

namespace andyx::net {
namespace {

constexpr int kLocalBacklog = 64;

int new_socket() { return ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0); }

// `call` is bind() or connect(). An address has room for 108 bytes: the way goes by the open
// directory, so that a path may be as long as any. Returns errno or 0.
template <typename Call>
int at_path(const std::filesystem::path& path, Call call) {
  const std::string parent = path.has_parent_path() ? path.parent_path().string() : ".";
  const FileDescriptor directory(::open(parent.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0) return errno;
  const std::string way =
      "/proc/self/fd/" + std::to_string(directory.get()) + '/' + path.filename().string();
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (way.size() >= sizeof address.sun_path) return ENAMETOOLONG;
  std::memcpy(address.sun_path, way.c_str(), way.size() + 1);
  return call(reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? 0 : errno;
}

// The same user, or root.
bool is_owner(int fd) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         (peer.uid == geteuid() || peer.uid == 0);
}

class LocalListener;

class Watch final : public OwnedHandle<uv_poll_t> {
 public:
  Watch(UvLoop& loop, int fd, LocalListener& listener) : listener_(listener) {
    uv_poll_init(loop.uv(), &handle_, fd);
    hang_on();
    uv_poll_start(&handle_, UV_READABLE,
                  [](uv_poll_t* handle, int, int) { of<Watch>(handle->data).called(); });
  }

 private:
  void called();
  LocalListener& listener_;  // while it owns this
};

class LocalListener final : public Listener {
 public:
  LocalListener(UvLoop& loop, FileDescriptor socket, std::string path, OnAccept on_accept)
      : loop_(loop),
        socket_(std::move(socket)),
        path_(std::move(path)),
        on_accept_(std::move(on_accept)),
        watch_(new Watch(loop, socket_.get(), *this)) {}
  LocalListener(const LocalListener&) = delete;
  LocalListener& operator=(const LocalListener&) = delete;
  ~LocalListener() override {
    watch_->release();
    ::unlink(path_.c_str());
  }
  std::uint16_t port() const override { return 0; }

  // One at a time: others wait in the backlog, and are told of again.
  void accept() {
    const int fd = ::accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) return;
    LooseConnection loose(fd);
    if (!is_owner(fd)) return;
    if (auto made = take_over(loop_, std::move(loose))) on_accept_(std::move(*made));
  }

 private:
  UvLoop& loop_;
  const FileDescriptor socket_;
  const std::string path_;
  OnAccept on_accept_;
  Watch* watch_;
};

void Watch::called() {
  if (owned()) listener_.accept();
}

class LocalConnecting final : public Connecting {
 public:
  LocalConnecting(Loop& loop, OpenEnd open, OnConnected done)
      : loop_(loop), open_(std::move(open)), done_(std::move(done)) {
    loop.at_end_of_turn([alive = std::weak_ptr(alive_), this] {
      if (!alive.expired()) connect();
    });
  }

 private:
  void connect() {
    const auto done = std::exchange(done_, nullptr);  // which may destroy this
    auto end = open_();
    done(end ? take_over(loop_, std::move(*end)) : std::unexpected(end.error()));
  }

  Loop& loop_;
  const OpenEnd open_;
  OnConnected done_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

Result<LooseConnection> open_at(const std::string& path) {
  FileDescriptor socket(new_socket());
  const int error = socket.get() < 0 ? errno
                                     : at_path(
                                           path,
                                           [&](const sockaddr* address, socklen_t size) {
                                             return ::connect(socket.get(), address, size);
                                           });
  if (error == 0) return LooseConnection(socket.release());
  return fail(ErrorCode::kUnreachable, "cannot connect to " + path + ": " + std::strerror(error),
              error == EACCES ? "Connect as the operating system user that runs the server."
                              : "Check that the server is running and that the path is the "
                                "admin.sock in its data directory.");
}

}  // namespace

Result<std::unique_ptr<Listener>> SystemEnvironment::listen_to_owner(Loop& loop,
                                                                     const std::string& path,
                                                                     OnAccept on_accept) {
  const auto failed = [&](int error) {
    return fail(ErrorCode::kIo, "cannot listen on " + path + ": " + std::strerror(error));
  };
  // Nobody finds it before only its owner may use it.
  const std::string made = path + ".new";
  ::unlink(made.c_str());
  FileDescriptor socket(new_socket());
  if (socket.get() < 0) return failed(errno);
  const int error = at_path(made, [&](const sockaddr* address, socklen_t size) {
    return ::bind(socket.get(), address, size);
  });
  if (error != 0) return failed(error);
  if (::chmod(made.c_str(), S_IRUSR | S_IWUSR) != 0 || ::listen(socket.get(), kLocalBacklog) != 0 ||
      ::rename(made.c_str(), path.c_str()) != 0)
    return failed(errno);
  return std::make_unique<LocalListener>(UvLoop::of(loop), std::move(socket), path,
                                         std::move(on_accept));
}

std::unique_ptr<Connecting> connect_local(Loop& loop, const std::string& path, OnConnected done) {
  return connect_by(loop, [path] { return open_at(path); }, std::move(done));
}

std::unique_ptr<Connecting> connect_by(Loop& loop, OpenEnd open, OnConnected done) {
  return std::make_unique<LocalConnecting>(loop, std::move(open), std::move(done));
}

Result<std::pair<LooseConnection, LooseConnection>> SystemEnvironment::loose_pair() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
    return fail(ErrorCode::kIo,
                std::string("cannot create an in-process connection: ") + std::strerror(errno));
  std::pair<LooseConnection, LooseConnection> pair{LooseConnection(ends[0]),
                                                   LooseConnection(ends[1])};
  // These connections are made for clients, so they must not use the descriptors of storage.
  if (is_reserved_descriptor(ends[0]) || is_reserved_descriptor(ends[1])) {
    return fail(ErrorCode::kTooManyConnections,
                "the server is full: it has no file descriptors left for connections",
                "Close unused connections or try again later. An administrator can raise the "
                "server's limit on open files.");
  }
  return pair;
}

Result<ConnectedPair> connected_pair(Loop& loop) {
  auto ends = loose_pair();
  if (!ends) return std::unexpected(ends.error());
  auto first = take_over(loop, std::move(ends->first));
  if (!first) return std::unexpected(first.error());
  auto second = take_over(loop, std::move(ends->second));
  if (!second) return std::unexpected(second.error());
  return ConnectedPair{std::move(*first), std::move(*second)};
}

}  // namespace andyx::net
