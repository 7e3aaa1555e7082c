#include "tests/integration/support/server_process.h"

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <random>
#include <utility>

#include "tests/integration/support/failure_watch.h"

namespace andyx::test {
namespace {

bool port_is_free(std::uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int on = 1;  // else the TIME_WAIT of an earlier test would count as taken
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool ok = bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  close(fd);
  return ok;
}

// For this process, as long as it lives: no test beside it takes the port of a server that is down
// for a moment. By a name that only tests use, and that goes with the process.
bool reserve(std::uint32_t port) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string name = "andyx-test-port-" + std::to_string(port);
  std::memcpy(address.sun_path + 1, name.data(), name.size());
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  if (bind(fd, reinterpret_cast<const sockaddr*>(&address), size) == 0) return true;
  close(fd);
  return false;
}

constexpr std::size_t kLogTailBytes = 4'000;

// Where servers listen, and how much higher their metadata peers do.
struct PortRange {
  std::uint32_t first = 10'000, count = 21'000, to_peer = 1'000;
  bool given = false;
};
// ANDYX_TEST_PORTS=FIRST-LAST keeps both in a range, on machines that several people share.
PortRange port_range() {
  const char* const text = std::getenv("ANDYX_TEST_PORTS");
  std::uint32_t first = 0, last = 0;
  if (text == nullptr || std::sscanf(text, "%u-%u", &first, &last) != 2 || last <= first) return {};
  const std::uint32_t half = (last - first + 1) / 2;
  return {first, half, half, true};
}

}  // namespace

std::uint16_t free_port() {
  const PortRange range = port_range();
  std::random_device random;
  for (int attempt = 0; attempt < 1'000; ++attempt) {
    const auto port = static_cast<std::uint16_t>(range.first + random() % range.count);
    const std::uint32_t peer = port + range.to_peer;
    if (port_is_free(port) && port_is_free(static_cast<std::uint16_t>(peer)) && reserve(port) &&
        reserve(peer))
      return port;
  }
  FAIL("no free port from ", range.first, " on");
  return 0;
}

ServerProcess::ServerProcess(ServerOptions options)
    : options_(std::move(options)),
      data_dir_(options_.data_dir.empty() ? directory_.file("data") : options_.data_dir),
      log_path_(directory_.file("server.log")),
      port_(options_.port == 0 ? free_port() : options_.port) {}

ServerProcess::~ServerProcess() {
  if (process_) process_->kill_now();
  if (!any_failure()) return;
  const std::string text = log();
  const std::size_t from = text.size() > kLogTailBytes ? text.size() - kLogTailBytes : 0;
  std::fprintf(stderr, "--- end of the server's log (%s)\n%s\n---\n", log_path_.c_str(),
               text.c_str() + from);
}

void ServerProcess::launch() {
  // Its default port may be that of another server which is down just now.
  std::vector<std::string> environment = options_.environment;
  environment.emplace_back("ANDYX_HTTP_LISTEN=off");
  Launch launch{
      .argv = {options_.program.empty() ? server_binary() : options_.program, "--data-dir",
               data_dir_, "--listen", address()},
      .environment = environment,
      .stderr_path = log_path_,
      .directory = directory_.path(),  // where a core would be
  };
  launch.argv.insert(launch.argv.end(), options_.flags.begin(), options_.flags.end());
  const PortRange range = port_range();
  if (range.given && std::ranges::find(options_.flags, "--peer-listen") == options_.flags.end()) {
    launch.argv.insert(launch.argv.end(),
                       {"--peer-listen", "127.0.0.1:" + std::to_string(port_ + range.to_peer)});
  }
  process_ = std::make_unique<Process>(std::move(launch));
}

bool ServerProcess::ready() {
  return process_->out().find("andyx-server ready on " + address() + "\n") != std::string::npos;
}

void ServerProcess::wait_ready() {
  wait_until([&] { return ready() || !process_->running(); });
  REQUIRE_MESSAGE(ready(), "the server is not ready; stdout: ", process_->out(), " log: ", log());
}

void ServerProcess::start() {
  launch();
  wait_ready();
}

std::optional<int> ServerProcess::terminate(Millis deadline) {
  process_->send_signal(SIGTERM);
  return process_->wait(deadline);
}

}  // namespace andyx::test
