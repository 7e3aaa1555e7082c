// The rule that a node with other members needs a join list. Without one, it could not find them
// after losing its disk, and would create a second cluster. Pure; any thread.
#pragma once

#include <algorithm>

#include "protocol/net/tcp.h"
#include "server/base/config.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns whether a node with this configuration must be the only member of its cluster. Nodes on
// loopback are exempt, because they are a trial on one machine.
inline bool must_stay_alone(const Config& config) {
  const net::Address& own = config.advertise.host.empty() ? config.listen : config.advertise;
  const auto is_own = [&](const net::Address& address) {
    return address.text() == own.text() || address.text() == config.listen.text();
  };
  return config.metadata_store.is_raft() && (config.roles & kMetadataRole) != 0 &&
         !net::is_loopback(own) && std::ranges::all_of(config.join, is_own);
}

}  // namespace andyx::server
