#include "tests/integration/support/server_process.h"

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
#include <iostream>
#include <random>
#include <utility>

#include "tests/integration/support/environment.h"
#include "tests/integration/support/failure_watch.h"
#include "tests/plain_socket.h"

namespace andyx::test {
namespace {

bool port_is_free(std::uint16_t port) {
  const PlainSocket probe;
  probe.set_option(SO_REUSEADDR);  // else the TIME_WAIT of an earlier test would count as taken
  return probe.bind(port);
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
  std::uint32_t first = 10'000, count = 20'000, to_peer = 1'000;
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

// Returns a port in `range`, after reserving the ports at each of `offsets` from it.
std::uint16_t reserve_ports(const PortRange& range, const std::vector<std::uint32_t>& offsets) {
  std::random_device random;
  for (int attempt = 0; attempt < 1'000; ++attempt) {
    const auto port = static_cast<std::uint16_t>(range.first + (random() % range.count));
    // The reservation comes first, because the probe binds the port, which its owner may need.
    const auto acquire = [port](std::uint32_t offset) {
      return reserve(port + offset) && port_is_free(static_cast<std::uint16_t>(port + offset));
    };
    if (std::ranges::all_of(offsets, acquire)) return port;
  }
  FAIL("no free port from ", range.first, " on");
  return 0;
}

void report_server_failure(const Process& server, const std::string& problem) {
  const std::string log = server.err();
  const std::string report = "the server " + problem + "; its log ends with\n" +
                             log.substr(log.size() - std::min(log.size(), kLogTailBytes));
  if (doctest::is_running_in_test) {
    FAIL_CHECK(report);
    return;
  }
  // shared_server() is destroyed after main() has returned.
  std::cout << report << '\n' << std::flush;
  std::_Exit(EXIT_FAILURE);
}

}  // namespace

std::uint16_t free_port() {
  const PortRange range = port_range();
  return reserve_ports(range, {0, range.to_peer});
}

std::uint16_t free_server_ports(std::uint32_t count) {
  constexpr std::uint32_t kPeerOffset = 1'000, kHttpOffset = 2'000;
  std::vector<std::uint32_t> offsets;
  for (std::uint32_t node = 0; node < count; ++node) {
    for (const std::uint32_t offset : {0U, kPeerOffset, kHttpOffset})
      offsets.push_back(node + offset);
  }
  return reserve_ports(port_range(), offsets);
}

std::string unexpected_end(Process& server) {
  const std::optional<int> status = server.wait(Millis(0));
  if (!status) return {};
  if (const int number = *status - 128; number > 0)
    return server.was_sent(number) ? "" : "died of signal " + std::to_string(number);
  const bool told_to_stop = server.was_sent(SIGTERM) || server.was_sent(SIGINT);
  const bool rejected_start = *status == 1 && !server.out().contains("andyx-server ready on ");
  if (told_to_stop || rejected_start) return {};
  return "exited unexpectedly with status " + std::to_string(*status);
}

void check_not_crashed(Process& server) {
  const std::string problem = unexpected_end(server);
  if (!problem.empty()) report_server_failure(server, problem);
}

void tear_down_server(Process& server) {
  if (server_is_sanitized() && !any_failure() && !server.wait(Millis(0))) {
    const bool was_ready = server.out().contains("andyx-server ready on ");
    server.send_signal(SIGTERM);
    server.send_signal(SIGCONT);  // the test may have paused it
    const std::optional<int> status = server.wait(2 * kGenerous);
    if (!status) report_server_failure(server, "did not stop after SIGTERM");
    // A server reports a failure if the test has broken its disk.
    if (was_ready && status == 1 && !server.err().contains("storage_failed"))
      report_server_failure(server, "failed to shut down");
  }
  server.kill_now();
  check_not_crashed(server);
}

ServerProcess::ServerProcess(ServerOptions options)
    : options_(std::move(options)),
      data_dir_(options_.data_dir.empty() ? directory_.file("data") : options_.data_dir),
      log_path_(directory_.file("server.log")),
      port_(options_.port == 0 ? free_port() : options_.port) {}

ServerProcess::~ServerProcess() {
  if (process_) tear_down_server(*process_);
  if (!any_failure()) return;
  const std::string text = log();
  const std::size_t from = text.size() > kLogTailBytes ? text.size() - kLogTailBytes : 0;
  std::fprintf(stderr, "--- end of the server's log (%s)\n%s\n---\n", log_path_.c_str(),
               text.c_str() + from);
}

void ServerProcess::launch() {
  if (process_) check_not_crashed(*process_);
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
  CHECK(wait_until([&] { return ready() || !process_->running(); }));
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
