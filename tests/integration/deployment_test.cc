// What packages and images need from andyx-server: systemd notifications, --dev, the health
// command, a mapped port, and the host's CA certificates.
#include <doctest/doctest.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "protocol/base/system_ca.h"
#include "tests/integration/support/cli.h"
#include "tests/skip.h"

namespace andyx::test::deployment_test {
namespace {

namespace fs = std::filesystem;
using Strings = std::vector<std::string>;

std::string free_address() { return "127.0.0.1:" + std::to_string(free_server_ports()); }

// The socket on which systemd receives notifications.
class NotifySocket {
 public:
  NotifySocket() {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    name_.copy(address.sun_path + 1, name_.size());
    const auto length = static_cast<socklen_t>(sizeof(address.sun_family) + 1 + name_.size());
    REQUIRE(::bind(fd_, reinterpret_cast<const sockaddr*>(&address), length) == 0);
  }
  ~NotifySocket() { ::close(fd_); }

  Strings environment() const { return {"NOTIFY_SOCKET=@" + name_, "WATCHDOG_USEC=80000"}; }

  // Returns whether a message that contains `text` arrives in time.
  bool receives(const std::string& text, Millis deadline = kGenerous) {
    return wait_until(
        [&] {
          std::array<char, 512> buffer{};
          if (::recv(fd_, buffer.data(), buffer.size() - 1, MSG_DONTWAIT) < 0) return false;
          const std::string message = buffer.data();
          history += message + "\n";
          return message.contains(text);
        },
        deadline);
  }

  std::string history;

 private:
  const std::string name_ = "andyx-test-" + std::to_string(::getpid());
  const int fd_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
};

pid_t thread_named(pid_t process, const std::string& name) {
  for (const auto& task : fs::directory_iterator("/proc/" + std::to_string(process) + "/task")) {
    if (read_file(task.path() / "comm") == name + "\n") return std::stoi(task.path().filename());
  }
  FAIL("no thread is named " << name);
  return 0;
}

TEST_CASE_FIXTURE(NotifySocket, "systemd is notified of readiness and of the shutdown") {
  ServerProcess server({.environment = environment()});
  server.launch();
  REQUIRE(receives("READY=1"));
  Cli(server).ok({"produce", "orders"}, "one\n");
  REQUIRE(receives("WATCHDOG=1"));
  server.process().send_signal(SIGTERM);
  CHECK(receives("STOPPING=1"));
  CHECK(server.process().wait() == 0);
}

TEST_CASE_FIXTURE(NotifySocket, "a node that waits for its cluster is neither ready nor killed") {
  const std::string http = free_address();
  ServerProcess server(
      {.flags = {"--join", free_address(), "--http-listen", http}, .environment = environment()});
  server.launch();
  for (int i = 0; i < 10; ++i) REQUIRE(receives("WATCHDOG=1\nEXTEND_TIMEOUT_USEC="));
  CommandResult health;
  CHECK(wait_until([&] {
    health = run_command({.argv = {server_binary(), "health", http}});
    return health.err.contains("503");
  }));
  CHECK(health.exit_code == 1);
  CHECK_FALSE(history.contains("READY=1"));
}

TEST_CASE_FIXTURE(NotifySocket, "the watchdog is not fed while an event loop is stuck") {
  ServerProcess server({.flags = {"--cores", "2"}, .environment = environment()});
  server.launch();
  REQUIRE(receives("READY=1"));
  for (const std::string name : {"andyx-loop-1", "andyx-control"}) {
    CAPTURE(name);
    const pid_t thread = thread_named(server.process().pid(), name);
    if (::ptrace(PTRACE_SEIZE, thread, nullptr, nullptr) != 0) {
      andyx::test::skip_case("ptrace is not permitted");
      return;
    }
    REQUIRE(::ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr) == 0);
    REQUIRE(::waitpid(thread, nullptr, __WALL) == thread);
    CHECK(wait_until([&] { return !receives("WATCHDOG=1", Millis(1'000)); }));
    REQUIRE(::ptrace(PTRACE_DETACH, thread, nullptr, nullptr) == 0);
    CHECK(receives("WATCHDOG=1"));
  }
}

TEST_CASE("the health command needs no credentials, and fails without a server") {
  const TempDir certs;
  REQUIRE(run_command({.argv = {server_binary(), "certs", certs.path()}}).exit_code == 0);
  const Strings environment{"ANDYX_HTTP_LISTEN=" + free_address()};
  const Launch health{.argv = {server_binary(), "health"}, .environment = environment};
  CHECK(run_command(health).exit_code == 1);
  ServerProcess server({.flags = {"--require-auth", "--require-tls", "--tls-cert",
                                  certs.file("node.pem"), "--tls-key", certs.file("node.key")},
                        .environment = environment});
  server.start();
  CHECK(wait_until([&] { return run_command(health).exit_code == 0; }));
  CHECK(run_command({.argv = {server_binary(), "health", "no-port"}}).exit_code == 1);
}

TEST_CASE("--dev deletes its temporary data directory") {
  const TempDir parent;
  const std::string address = free_address();
  const Launch launch{.argv = {server_binary(), "--dev", "--listen", address},
                      .environment = {"TMPDIR=" + parent.path()}};
  Process server(launch);
  SUBCASE("after it has served") {
    REQUIRE(wait_until([&] { return server.out().contains("ready on"); }));
    Cli(address).ok({"produce", "orders"}, "one\n");
    CHECK(Cli(address).ok({"read", "orders"}) == "one\n");
    const fs::path reserve = fs::directory_iterator(parent.path())->path() / "reserve";
    REQUIRE(wait_until([&] { return fs::exists(reserve) && fs::file_size(reserve) > 0; }));
    CHECK(fs::file_size(reserve) == 1 << 20);
    CHECK(run_command(launch).exit_code == 1);  // the port is in use
  }
  SUBCASE("if it is stopped while it starts") {
    REQUIRE(wait_until([&] { return !fs::is_empty(parent.path()); }));
  }
  server.send_signal(SIGTERM);
  CHECK(server.wait() == 0);
  CHECK(fs::is_empty(parent.path()));
}

TEST_CASE("--dev keeps a data directory that was specified") {
  ServerProcess server({.flags = {"--dev"}});
  server.start();
  Cli(server).ok({"produce", "orders"}, "one\n");
  CHECK(server.terminate() == 0);
  server.start();
  CHECK(Cli(server).ok({"read", "orders"}) == "one\n");
}

TEST_CASE("--dev changes only defaults, and does not join a cluster") {
  const std::string printed =
      run_command({.argv = {server_binary(), "--dev", "--cores", "3", "--print-config"}}).out;
  for (const char* line : {"\ncores=3\n", "\nbusy-poll-us=0\n", "\nfsync=true\n"})
    CHECK_MESSAGE(printed.contains(line), line);
  CHECK_FALSE(printed.contains("data-dir"));
  CHECK(run_command({.argv = {server_binary(), "--dev", "--join", free_address()}}).exit_code == 1);
}

TEST_CASE("clients reach a node with a wildcard address through the port that they were given") {
  // To a client, this is a node that listens on 0.0.0.0 behind a mapped port.
  ServerProcess server({.flags = {"--advertise", "0.0.0.0:" + std::to_string(free_port())}});
  server.start();
  Cli(server).ok({"produce", "orders"}, "one\n");
  CHECK(Cli(server).ok({"consume", "orders", "-s", "billing", "--from", "earliest", "--count",
                        "1"}) == "one\n");
}

TEST_CASE("the CA bundle of another distribution is found") {
  REQUIRE(::unsetenv("SSL_CERT_FILE") == 0);
  const TempDir root;
  CHECK(system_ca_file(root.path()).empty());
  fs::create_directories(root.file("etc/pki/tls/certs"));
  write_file(root.file("etc/pki/tls/certs/ca-bundle.crt"), "");
  CHECK(system_ca_file(root.path()) == root.file("etc/pki/tls/certs/ca-bundle.crt"));
}

}  // namespace
}  // namespace andyx::test::deployment_test
