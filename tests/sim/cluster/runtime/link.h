// The state of the network, which sockets obey and network.h changes.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

class Socket;

struct Link {
  bool is_blocked = false;
  bool has_power = true;  // the sender
  Time delay = 0;
  std::vector<Socket*> senders;
  std::vector<Socket*> stalled;  // the senders that wait for the end of a block
};

// The result stays valid.
Link& link_between(const std::string& from, const std::string& to);
Rng& network_rng();

namespace network {
struct Filter;
}  // namespace network
// Returns the filter that stops a segment of the socket's connection, or null.
const network::Filter* find_filter(const Socket& sender, bool opens_connection, std::size_t bytes);

}  // namespace andyx::simulation
