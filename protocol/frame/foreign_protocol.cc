#include "protocol/frame/foreign_protocol.h"

#include <algorithm>
#include <array>
#include <string>

namespace andyx::frame {
namespace {

constexpr std::array<std::string_view, 9> kHttpBegins = {"GET ", "HEAD", "POST", "PUT ", "DELE",
                                                         "OPTI", "PATC", "CONN", "PRI "};

// Handshake, and a version of SSL 3 or TLS.
bool is_tls(ByteSpan first) { return first.size() >= 3 && first[0] == 0x16 && first[1] == 3; }

// A length of up to 64 KiB with its highest byte first, then the number of a request, of which
// there are less than a hundred.
bool is_kafka(ByteSpan first) {
  return first.size() >= 6 && first[0] == 0 && first[1] == 0 && first[4] == 0 && first[5] < 100;
}

}  // namespace

std::optional<ForeignProtocol> foreign_protocol(ByteSpan first) {
  const std::string_view word(reinterpret_cast<const char*>(first.data()),
                              std::min(first.size(), std::size_t{4}));
  if (std::ranges::find(kHttpBegins, word) != kHttpBegins.end()) return ForeignProtocol::kHttp;
  if (is_tls(first)) return ForeignProtocol::kTls;
  if (is_kafka(first)) return ForeignProtocol::kKafka;
  return std::nullopt;
}

Error mistake_of(ForeignProtocol protocol) {
  switch (protocol) {
    case ForeignProtocol::kHttp:
      return {.code = ErrorCode::kBadFrame,
              .message = "this port uses the Andy X protocol, not HTTP",
              .specific_remedy =
                  "Send HTTP requests to the server's HTTP port (by default, this port plus "
                  "2000), or connect with an Andy X client."};
    case ForeignProtocol::kTls:
      return {.code = ErrorCode::kBadFrame,
              .message = "this port does not accept TLS connections",
              .specific_remedy =
                  "Connect without TLS, or start the server with a certificate (--tls-cert)."};
    case ForeignProtocol::kKafka:
      return {
          .code = ErrorCode::kBadFrame,
          .message = "this port uses the Andy X protocol, not the Kafka protocol",
          .specific_remedy =
              "Connect Kafka clients to the node's Kafka port (--kafka-listen, by default 9092), "
              "or use an Andy X client."};
  }
  return {};
}

OutFrame http_refusal(std::string_view text) {
  const std::string response =
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\nContent-Length: " +
      std::to_string(text.size() + 1) + "\r\n\r\n" + std::string(text) + "\n";
  return {.head = SharedBytes::copy_of(
              {reinterpret_cast<const std::uint8_t*>(response.data()), response.size()})};
}

}  // namespace andyx::frame
