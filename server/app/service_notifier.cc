#include "server/app/service_notifier.h"

#include <pthread.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "server/base/log.h"

namespace andyx::server {
namespace {

std::string environment_variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// Several messages fit into one watchdog period, so that a single late one does no harm.
std::chrono::microseconds notification_interval() {
  constexpr long long kMinUs = 1'000;
  constexpr long long kMaxUs = 1'000'000;
  const long long watchdog_us =
      std::strtoll(environment_variable("WATCHDOG_USEC").c_str(), nullptr, 10);
  return std::chrono::microseconds(watchdog_us > 0 ? std::clamp(watchdog_us / 4, kMinUs, kMaxUs)
                                                   : kMaxUs);
}

// Returns 0 or an errno value. A leading @ selects the abstract namespace.
int send_datagram(int fd, const std::string& path, const std::string& message) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof(address.sun_path)) return ENAMETOOLONG;
  path.copy(address.sun_path, path.size());
  if (path.starts_with('@')) address.sun_path[0] = '\0';
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  const bool sent = ::sendto(fd, message.data(), message.size(), MSG_NOSIGNAL,
                             reinterpret_cast<const sockaddr*>(&address), length) >= 0;
  return sent ? 0 : errno;
}

}  // namespace

ServiceNotifier::ServiceNotifier()
    : socket_path_(environment_variable("NOTIFY_SOCKET")), interval_(notification_interval()) {
  if (socket_path_.empty()) return;
  fd_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const timeval timeout{.tv_sec = 5, .tv_usec = 0};
  ::setsockopt(fd_, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
  send("STATUS=Starting");
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "andyx-notify");
}

ServiceNotifier::~ServiceNotifier() {
  stop_thread();
  if (fd_ >= 0) ::close(fd_);
}

void ServiceNotifier::ready(const std::string& address, std::function<bool()> is_responsive) {
  const std::lock_guard lock(mutex_);
  is_responsive_ = std::move(is_responsive);
  send("READY=1\nSTATUS=Serving on " + address);
}

void ServiceNotifier::stopping(bool restarting) {
  stop_thread();
  send(restarting ? "WATCHDOG=1\nSTATUS=Restarting" : "STOPPING=1\nSTATUS=Stopping");
}

void ServiceNotifier::send(const std::string& message) const {
  if (socket_path_.empty()) return;
  if (const int error = send_datagram(fd_, socket_path_, message); error != 0) {
    log::warn("could not notify the service manager",
              {{"socket", socket_path_}, {"message", std::strerror(error)}});
  }
}

void ServiceNotifier::run() {
  std::unique_lock lock(mutex_);
  do {
    // A periodic message that is lost is replaced by the next one, so failures are not logged.
    if (!is_responsive_)
      send_datagram(fd_, socket_path_, "WATCHDOG=1\nEXTEND_TIMEOUT_USEC=60000000");
    else if (is_responsive_())
      send_datagram(fd_, socket_path_, "WATCHDOG=1");
  } while (!wake_.wait_for(lock, interval_, [this] { return stopped_; }));
}

void ServiceNotifier::stop_thread() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

}  // namespace andyx::server
