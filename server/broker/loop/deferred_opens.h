// Spreads the opening of many new replicas over several turns of the loop. Each one reads storage,
// so a topic with thousands of partitions would otherwise stall all other requests for seconds.
//
// Thread: its loop. Owned by CoreLoop.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <unordered_set>
#include <vector>

#include "protocol/net/loop.h"
#include "server/core/metadata/replica_set.h"

namespace andyx::server {

class CoreLoop;

class DeferredOpens {
 public:
  static constexpr std::size_t kOpensPerTurn = 128;

  explicit DeferredOpens(CoreLoop& loop) : loop_(loop) {}

  void image_moved() { opens_left_ = kOpensPerTurn; }
  // Returns true if the image has opened its share. A later turn then calls CoreLoop::reopen().
  bool defers(const PartitionRef& replica);
  bool contains(PartitionId id) const { return ids_.contains(id); }
  // Calls `done` after the replicas that are deferred now, possibly immediately.
  void when_opened(net::Task done);
  // Drops the calls that wait, after all loops have stopped.
  void release() { deferred_.clear(); }

 private:
  struct Deferred {
    PartitionRef replica;
    std::vector<net::Task> waiting{};  // Each one belongs to an admitted request.
  };

  void continue_soon();
  void open_some();

  CoreLoop& loop_;
  std::deque<Deferred> deferred_;  // the oldest first
  std::unordered_set<PartitionId> ids_;
  std::size_t opens_left_ = 0;
  std::unique_ptr<net::Loop::Timer> timer_;
};

}  // namespace andyx::server
