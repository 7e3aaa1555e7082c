// Socket addresses: from numbers, from what getaddrinfo finds, as text. No state.
#pragma once

#include <netdb.h>
#include <sys/socket.h>

#include <optional>
#include <string>
#include <vector>

#include "protocol/net/tcp.h"

namespace andyx::net {

inline constexpr const char* kListenRemedy =
    "Use an address of this machine, or 0.0.0.0 to listen on all of them.";

using SocketAddress = sockaddr_storage;

// A numeric IPv4 or IPv6 host; nothing when it is a name.
std::optional<SocketAddress> numeric_address(const Address& address);
// The port is that of the service that was asked for: 0 without.
std::vector<SocketAddress> to_list(const addrinfo* found);
// Blocks for names: for starting up only.
Result<SocketAddress> resolve_to_bind(const Address& address);
socklen_t length_of(const SocketAddress& address);
std::uint16_t port_of(const SocketAddress& address);
void set_port(SocketAddress& address, std::uint16_t port);
Address numbers_of(const SocketAddress& address);

}  // namespace andyx::net
