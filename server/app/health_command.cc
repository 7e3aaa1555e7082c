#include "server/app/health_command.h"

#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

#include "protocol/http/http_client.h"
#include "protocol/net/tcp.h"

namespace andyx::server {
namespace {

constexpr const char* kHealthUsage =
    "Checks whether a running node is ready, by requesting /readyz from its HTTP port.\n"
    "\n"
    "Usage: andyx-server health [HOST:PORT]\n"
    "\n"
    "The default address is the value of ANDYX_HTTP_LISTEN, or else 127.0.0.1:8540. The exit status\n"
    "is 0 if the node is ready. Otherwise, it is 1 and the reason is printed. The check needs no\n"
    "credentials or certificates, and times out after 5 seconds.\n";
constexpr std::uint64_t kHealthTimeoutMs = 5'000;
constexpr std::size_t kMaxHealthBodyBytes = 4'096;

// Returns why the node is not ready, or an empty string if it is.
std::string why_not_ready(const net::Address& address) {
  const std::string url = "http://" + address.text() + "/readyz";
  const auto response = net::HttpClient().send({.url = url,
                                                .max_bytes = kMaxHealthBodyBytes,
                                                .max_error_bytes = kMaxHealthBodyBytes,
                                                .truncates = true,
                                                .timeout_ms = kHealthTimeoutMs,
                                                .bypass_proxy = true,
                                                .user_agent = nullptr});
  if (!response) return url + ": " + response.error().summary;
  if (response->status == 200) return {};
  const std::string body(response->text());
  return url + " returned status " + std::to_string(response->status) + ": " +
         body.substr(0, body.find('\n'));
}

}  // namespace

int run_health_command(int argc, const char* const* argv) {
  const char* variable = std::getenv("ANDYX_HTTP_LISTEN");
  std::string_view text = variable != nullptr && *variable != '\0' ? variable : "127.0.0.1:8540";
  if (argc > 1) text = argv[1];
  if (argc > 2 || text.starts_with('-')) {
    const bool help = text == "--help" || text == "-h";
    (help ? std::cout : std::cerr) << kHealthUsage;
    return help ? 0 : 1;
  }
  auto address = net::Address::parse(text);
  if (address && address->host == "0.0.0.0") address->host = "127.0.0.1";
  if (address && address->host == "::") address->host = "::1";
  const std::string problem = address ? why_not_ready(*address) : address.error().message;
  if (!problem.empty()) {
    std::cerr << "andyx-server: " << problem << "\n";
    return 1;
  }
  std::cout << "ready\n";
  return 0;
}

}  // namespace andyx::server
