// What this node tells other nodes about itself, and what it knows about their addresses. It makes
// Whereabouts usable from any thread. Owned by the server; outlives the event loops.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/net/threads.h"
#include "server/cluster/recent_pings.h"
#include "server/core/cluster/voter_wait.h"
#include "server/core/cluster/whereabouts.h"

namespace andyx::server {

class Introductions {
 public:
  struct Hooks {
    // Stores the join list of a promise durably. It is called only before the node has a cluster.
    std::function<Status(const std::string& list)> store_promise;
    // An authenticated node of another cluster expects a member with this node's id and address.
    std::function<void(const NodeCard& caller)> claimed;
  };

  Introductions(Whereabouts whereabouts, std::string promised_list, Hooks hooks)
      : whereabouts_(std::move(whereabouts)),
        promised_list_(std::move(promised_list)),
        hooks_(std::move(hooks)) {}

  // Returns the encoded ProbeAnswer to an encoded Probe, or kBadArgument.
  Result<std::vector<std::uint8_t>> answer(ByteSpan probe);
  // Promises to join the cluster of `founder`, which may be this node. Blocks until it is durable.
  bool promise(const NodeCard& founder);
  bool has_promised() {
    const auto lock = lock_when_stored();
    return !promised_list_.empty();
  }

  // Calls `use(Whereabouts&)` under the lock, and returns its result.
  template <typename Use>
  auto with(Use use) {
    const auto lock = lock_when_stored();
    return use(whereabouts_);
  }
  NodeCard card() {
    return with([](Whereabouts& whereabouts) { return whereabouts.card(); });
  }
  RecentPings& pings() { return pings_; }

  // Calls `use(VoterWait&)` under the lock, and returns its result.
  template <typename Use>
  auto with_voter_wait(Use use) {
    const auto lock = lock_when_stored();
    return use(voter_wait_);
  }
  // Returns the nodes for which the voters wait before they elect a controller.
  std::vector<NodeId> awaited_voters();
  // Ends that wait for a node that has shown that its Raft store is lost or outdated.
  void note_lost_store(NodeId node);

 private:
  // Waits while a promise is being stored, so that it takes effect atomically.
  net::Condition::Lock lock_when_stored();

  std::mutex mutex_;
  net::Condition stored_;
  bool storing_ = false;
  Whereabouts whereabouts_;
  VoterWait voter_wait_;
  std::string promised_list_;
  const Hooks hooks_;
  RecentPings pings_;
};

}  // namespace andyx::server
