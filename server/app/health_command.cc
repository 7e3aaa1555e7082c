#include "server/app/health_command.h"

#include <curl/curl.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>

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
constexpr long kHealthTimeoutMs = 5'000;
constexpr std::size_t kMaxHealthBodyBytes = 4'096;

std::size_t append_health_body(char* data, std::size_t, std::size_t bytes, void* target) {
  auto& body = *static_cast<std::string*>(target);
  body.append(std::string_view(data, bytes).substr(0, kMaxHealthBodyBytes - body.size()));
  return bytes;
}

// Returns why the node is not ready, or an empty string if it is.
std::string why_not_ready(const net::Address& address) {
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> curl(curl_easy_init(),
                                                                 &curl_easy_cleanup);
  if (curl == nullptr) return "cannot initialize libcurl";
  const std::string url = "http://" + address.text() + "/readyz";
  std::string body;
  curl_easy_setopt(curl.get(), CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl.get(), CURLOPT_NOPROXY, "*");
  curl_easy_setopt(curl.get(), CURLOPT_TIMEOUT_MS, kHealthTimeoutMs);
  curl_easy_setopt(curl.get(), CURLOPT_WRITEFUNCTION, &append_health_body);
  curl_easy_setopt(curl.get(), CURLOPT_WRITEDATA, &body);
  if (const CURLcode result = curl_easy_perform(curl.get()); result != CURLE_OK)
    return url + ": " + curl_easy_strerror(result);
  long status = 0;
  curl_easy_getinfo(curl.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) return {};
  return url + " returned status " + std::to_string(status) + ": " +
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
