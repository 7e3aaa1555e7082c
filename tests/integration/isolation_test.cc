// Neither a flood of connections nor a log collector that has stopped may keep a node from storing
// messages.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "tests/integration/support/cli.h"
#include "tests/integration/support/curl.h"
#include "tests/integration/support/raw_connection.h"

namespace andyx::test::isolation_test {
namespace {

// A server that is started through `launcher`, with its log going to `log_path` if that is set.
class Launched {
 public:
  Launched(std::vector<std::string> launcher, const std::string& log_path = {})
      : process_({.argv = command(std::move(launcher)), .stderr_path = log_path}) {
    REQUIRE(wait_until([this] { return process_.out().contains("ready on"); }));
  }
  ~Launched() { tear_down_server(process_); }
  Launched(const Launched&) = delete;
  Launched& operator=(const Launched&) = delete;

  Process& process() { return process_; }
  std::uint16_t port() const { return port_; }
  std::uint16_t http_port() const { return http_port_; }
  std::string address() const { return address(port_); }
  std::string metrics() const { return ask_url("http://" + address(http_port_) + "/metrics").body; }

 private:
  static std::string address(std::uint16_t port) { return "127.0.0.1:" + std::to_string(port); }
  std::vector<std::string> command(std::vector<std::string> words) const {
    words.insert(words.end(), {server_binary(), "--data-dir", directory_.file("data"), "--listen",
                               address(port_), "--http-listen", address(http_port_), "--cores", "1",
                               "--generation-bytes", "1MiB"});
    return words;
  }

  const TempDir directory_;
  const std::uint16_t port_ = free_port(), http_port_ = free_port();
  Process process_;
};

TEST_CASE("connections that say nothing leave the storage its file descriptors") {
  constexpr int kFiles = 256;
  Launched server({"prlimit", "--nofile=" + std::to_string(kFiles)});
  auto client = client::Client::connect({.servers = {server.address()}}).value();
  auto producer = client.producer({.topic = "t"}).value();

  // The flood goes on while the producer fills several generations, each of which needs new files.
  std::vector<RawConnection> silent;
  const std::string payload(500'000, 'x');
  for (int round = 0; round < 8; ++round) {
    silent.clear();
    for (int i = 0; i < kFiles; ++i) {
      silent.emplace_back(server.port());
      silent.emplace_back(server.http_port());
    }
    REQUIRE(producer.send({.payload = payload}));
    REQUIRE(producer.flush());
  }
  CHECK_FALSE(server.process().err().contains("Too many open files"));
  silent.clear();
  CHECK(wait_until(
      [&] { return Cli(server.address()).run({"produce", "t"}, "after\n").exit_code == kDone; }));
}

TEST_CASE("a log reader that has stopped costs log lines, which are counted, and nothing else") {
  const TempDir directory;
  const std::string fifo = directory.file("log");
  REQUIRE(::mkfifo(fifo.c_str(), 0600) == 0);
  const int reader = ::open(fifo.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  REQUIRE(reader >= 0);
  Launched server({}, fifo);
  REQUIRE(::unlink(fifo.c_str()) == 0);  // a crash report would block on reading this log
  CHECK(server.metrics().contains("\nandyx_log_lines_dropped_total 0\n"));

  // The server logs each connection that does not begin with a hello.
  const Bytes ping =
      make_frame<protocol::Ping>(1, [](Builder& b) { return protocol::CreatePing(b); });
  REQUIRE(wait_until([&] {
    for (int i = 0; i < 500; ++i) {
      RawConnection stray(server.port());
      stray.send(ping);
      REQUIRE(stray.receive());
    }
    return !server.metrics().contains("\nandyx_log_lines_dropped_total 0\n");
  }));
  Cli(server.address()).ok({"produce", "t"}, "during\n");

  std::string log;
  CHECK(wait_until([&] {
    std::array<char, 65'536> bytes{};
    for (ssize_t n = 0; (n = ::read(reader, bytes.data(), bytes.size())) > 0;)
      log.append(bytes.data(), static_cast<std::size_t>(n));
    return log.contains("log lines were dropped");
  }));
  for (const std::string& line : split_lines(log.substr(0, log.rfind('\n'))))
    REQUIRE_MESSAGE(line.find("Z ") == 26, "a line was cut: ", line);
  ::close(reader);
}

}  // namespace
}  // namespace andyx::test::isolation_test
