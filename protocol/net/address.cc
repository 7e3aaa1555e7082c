#include <arpa/inet.h>

#include <string_view>

#include "protocol/net/tcp.h"
#include "protocol/text/numbers.h"

namespace andyx::net {
namespace {

Result<Address> bad(
    std::string_view text, std::string_view why,
    std::string remedy =
        "Write the address as HOST:PORT, for example localhost:6540 or [::1]:6540.") {
  return fail(ErrorCode::kBadArgument,
              "'" + std::string(text) + "' is not a valid HOST:PORT address: " + std::string(why),
              std::move(remedy));
}

}  // namespace

Result<Address> Address::parse(std::string_view text) {
  if (const auto end = text.find("://"); end != std::string_view::npos) {
    return bad(
        text, "it is a URL",
        "Remove '" + std::string(text.substr(0, end + 3)) +
            "' and any path, and write only HOST:PORT." +
            (text.starts_with("http")
                 ? " Clients connect to the native port (6540 by default), not to the HTTP port."
                 : ""));
  }
  std::string_view host, port;
  if (text.starts_with('[')) {
    const auto end = text.find("]:");
    if (end == std::string_view::npos)
      return bad(text, "an IPv6 address in brackets must be followed by a colon and a port");
    host = text.substr(1, end - 1);
    port = text.substr(end + 2);
  } else {
    const auto colon = text.rfind(':');
    if (colon == std::string_view::npos) return bad(text, "the port is missing");
    host = text.substr(0, colon);
    port = text.substr(colon + 1);
    if (host.find(':') != std::string_view::npos)
      return bad(text, "it has more than one colon, and an IPv6 address must be in brackets");
  }
  if (host.empty()) return bad(text, "the host is missing");
  if (host.find_first_of(" \t\r\n/") != std::string_view::npos || host.size() > 255) {
    return bad(text, "the host name is too long or contains a space or a slash");
  }
  const auto number = parse_number<std::uint16_t>(port);
  if (!number) return bad(text, "the port is not a number from 0 to 65535");
  return Address{.host = std::string(host), .port = *number};
}

Result<Address> Address::parse_server(std::string_view text) {
  // A URL, say, is none.
  const bool is_path =
      text.find('/') != std::string_view::npos && text.find(':') == std::string_view::npos;
  return is_path ? Address{.host = std::string(text)} : parse(text);
}

std::string Address::text() const {
  if (is_path()) return host;
  const bool v6 = host.find(':') != std::string::npos;
  return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

bool is_loopback(const Address& address) {
  if (address.host == "localhost") return true;
  in_addr v4{};
  if (inet_pton(AF_INET, address.host.c_str(), &v4) == 1) return ntohl(v4.s_addr) >> 24 == 127;
  in6_addr v6{};
  if (inet_pton(AF_INET6, address.host.c_str(), &v6) != 1) return false;
  // A listener on [::] sees a client at 127.0.0.1 as ::ffff:127.0.0.1.
  return IN6_IS_ADDR_LOOPBACK(&v6) || (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[12] == 127);
}

}  // namespace andyx::net
