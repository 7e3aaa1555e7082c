// The metadata log of a cluster that keeps it in a database (metadata_store.h). Several nodes may
// work on one: whoever holds the claim appends, and renews it; when it was not renewed for its time
// to live, another node takes it. Each node times that by its own clock, from when it saw the last
// renewal, which is later than when the holder began it: the holder has given up by then.
//
// A store that has less than it had before, as after a failover to a replica that was behind, is
// noticed: kDataLoss.
//
// Threads: as the contract says. One thread of its own waits for the store, another one for the end
// of the claim, as the first may be held up. The destructor waits for them for a few seconds; what
// the store holds up for longer is left behind, and tells nobody any more.
#pragma once

#include <cstdint>
#include <memory>

#include "server/base/node_problems.h"
#include "server/metadata/metadata_log.h"
#include "server/stores/metadata_store.h"

namespace andyx::server {

struct StoreLogOptions {
  NodeId node = 0;
  Position known = 0;  // the log was seen to go so far
  std::uint32_t poll_ms = 25;
  std::shared_ptr<NodeProblems> problems{};  // can be null
};

// The destructor calls `on_closed`. The store can outlive that call if it hangs.
std::unique_ptr<MetadataLog> open_store_metadata_log(std::unique_ptr<MetadataStore> store,
                                                     StoreLogOptions options,
                                                     std::function<void()> on_closed = {});

}  // namespace andyx::server
