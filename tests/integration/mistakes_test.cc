// What people do to a server by mistake: it goes on, and says what is wrong and what to do.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/socket.h>

#include <string>
#include <string_view>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/plain_socket.h"

namespace andyx::test::mistakes_test {
namespace {

constexpr std::uint16_t kPeerPortAbove = 1'000;

std::size_t count(const std::string& text, std::string_view part) {
  std::size_t found = 0;
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++found;
  return found;
}

// Sends bytes that are no frames, and reads what comes until the server closes.
std::string say(std::uint16_t port, const std::string& bytes) {
  const PlainSocket socket;
  const timeval patience{.tv_sec = kGenerous.count() / 1'000, .tv_usec = 0};
  ::setsockopt(socket.fd(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  REQUIRE((socket.connect(port) && socket.send(bytes)));
  std::string answer;
  char part[4'096];
  ssize_t n;
  while ((n = ::recv(socket.fd(), part, sizeof part, 0)) > 0)
    answer.append(part, static_cast<std::size_t>(n));
  CHECK(n == 0);  // not cut off
  return answer;
}

const std::string kTlsHello("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", 11);
const std::string kKafkaRequest("\x00\x00\x00\x14\x00\x12\x00\x03\x00\x00\x00\x01\x00\x05rdkaf",
                                20);

TEST_CASE("HTTP on the port of clients is answered so that curl shows what is wrong") {
  ServerProcess server;
  server.start();
  const std::string get = say(server.port(), "GET /topics HTTP/1.1\r\nHost: localhost\r\n\r\n");
  CHECK(get.starts_with("HTTP/1.1 400 "));
  CHECK(get.contains("\r\n\r\nthis port uses the Andy X protocol, not HTTP"));
  const std::string body(100'000, 'x');
  CHECK(say(server.port(), "POST / HTTP/1.1\r\nContent-Length: 100000\r\n\r\n" + body) == get);
  CHECK(count(server.log(), "not HTTP") == 1);  // a minute has not passed
  Cli(server).ok({"topic", "list"});
}

TEST_CASE("TLS and Kafka on the port of clients are named, in the log once") {
  ServerProcess server;
  server.start();
  for (int round = 0; round < 2; ++round) {
    CHECK(say(server.port(), kTlsHello).contains("does not accept TLS"));
    CHECK(say(server.port(), kKafkaRequest).contains("not the Kafka protocol"));
  }
  CHECK(count(server.log(), "does not accept TLS") == 1);
  CHECK(count(server.log(), "not the Kafka protocol") == 1);
  Cli(server).ok({"topic", "list"});
}

TEST_CASE("who takes the port of the metadata peers for that of clients is told") {
  ServerProcess server;
  server.start();
  const auto peer_port = static_cast<std::uint16_t>(server.port() + kPeerPortAbove);
  const CommandResult client =
      run_command({.argv = {cli_binary(), "--server", "127.0.0.1:" + std::to_string(peer_port),
                            "topic", "list"}});
  CHECK(client.exit_code > 0);
  CHECK(client.err.contains("use the --listen port"));
  const std::string http = say(peer_port, "GET / HTTP/1.1\r\n\r\n");
  CHECK(http.starts_with("HTTP/1.1 400 "));
  CHECK(http.contains("--listen"));
  CHECK(say(peer_port, kTlsHello).contains("--listen"));
  CHECK(count(server.log(), "is not a Raft peer") == 1);
}

TEST_CASE("a port of the metadata peers that is in use is named with its setting") {
  ServerProcess first;
  first.start();
  const std::string taken = "127.0.0.1:" + std::to_string(first.port() + kPeerPortAbove);
  const TempDir directory;
  const CommandResult second =
      run_command({.argv = {server_binary(), "--listen", "127.0.0.1:0", "--peer-listen", taken,
                            "--data-dir", directory.file("data")}});
  CHECK(second.exit_code > 0);
  check_error_text(second.err, ErrorCode::kAddressInUse);
  CHECK(second.err.contains("--peer-listen: "));
  CHECK(second.err.contains(taken));
}

TEST_CASE("SIGHUP does not end a server, and is logged") {
  ServerProcess server;
  server.start();
  server.process().send_signal(SIGHUP);
  REQUIRE(wait_until([&] { return server.log().contains("SIGHUP"); }));
  Cli(server).ok({"topic", "list"});
  CHECK(server.terminate().value_or(-1) == 0);
}

TEST_CASE("programs that are started without standard streams write into no file of theirs") {
  const auto without_streams = [](std::vector<std::string> argv) {
    argv.insert(argv.begin(), {"/bin/sh", "-c", "exec \"$0\" \"$@\" <&- >&- 2>&-"});
    return argv;
  };
  const TempDir directory;
  const std::string address = "127.0.0.1:" + std::to_string(free_server_ports());
  Process server({.argv = without_streams({server_binary(), "--listen", address, "--data-dir",
                                           directory.file("data")})});
  const std::vector<std::string> list = {cli_binary(), "--server", address, "topic", "list"};
  REQUIRE(wait_until([&] { return run_command({.argv = list}).exit_code == kDone; }));
  CHECK(read_file(directory.file("data/LOCK")).empty());
  CHECK(run_command({.argv = without_streams(list)}).exit_code == kDone);
  server.send_signal(SIGTERM);
  CHECK(server.wait().value_or(-1) == 0);
}

}  // namespace
}  // namespace andyx::test::mistakes_test
