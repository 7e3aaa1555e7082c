// Claims the addresses of a node's Kafka listeners when it starts.
#pragma once

#include <vector>

#include "protocol/net/tcp.h"
#include "server/base/config.h"

namespace andyx::server::kafka {

// Claims the address of each listener, and completes `config` with the ports that were selected and
// the addresses to advertise. If the port of the default listener is in use, it logs this and
// removes the listener. Otherwise it returns kAddressInUse or kBadArgument. `node_address` is what
// the node advertises for the native protocol. Keep the claims while the loops listen.
Result<std::vector<net::AddressClaim>> claim_listeners(KafkaConfig& config,
                                                       const net::Address& node_address);

}  // namespace andyx::server::kafka
