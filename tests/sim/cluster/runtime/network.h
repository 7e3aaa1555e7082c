// Faults of the network. Each direction between two hosts is a link, with a delay of 50 to 300
// microseconds. As with TCP, bytes that cannot pass a link arrive later and in order, unless their
// connection has been given up. Connecting needs both directions.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation::network {

// Stands for all other hosts, including those that do not exist yet.
inline constexpr const char* kEveryHost = "*";

// Blocks can overlap. Each needs its own unblock(), with the same arguments.
void block(const std::string& from, const std::string& to);
void unblock(const std::string& from, const std::string& to);
// A rule of a host's firewall, or a defect of its network that affects only some traffic.
struct Filter {
  std::string host;
  std::vector<std::string> peers{};       // empty: every other host
  std::uint16_t port = 0;                 // that is connected to; 0: every port
  bool incoming = true, outgoing = true;  // which side has opened the connection
  bool spares_established = false;
  std::size_t max_bytes = 0;  // If set, smaller segments pass.
  bool rejects = false;       // The sender gets a reset instead of silence.
};
// Replaces the filters.
void set_filters(std::vector<Filter> filters);
// Sets an additional delay, which varies by up to a tenth below it. Zero removes it.
void set_delay(const std::string& from, const std::string& to, Time delay);
// Resets each connection between `host` and another host with the given probability.
void reset_connections(const std::string& host, std::uint32_t permille);
// Resets only the ends on `host` of its connections with `peer`. If the link is blocked next, the
// peer does not notice.
void reset_ends(const std::string& host, const std::string& peer);
// A host without power neither sends nor responds, so its peers do not notice that its processes
// are killed afterwards. Once it has power again, it resets the old connections that they use.
void set_power(const std::string& host, bool is_on);

}  // namespace andyx::simulation::network
