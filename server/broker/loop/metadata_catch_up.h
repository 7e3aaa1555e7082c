// Makes sure that a loop has all metadata changes that were confirmed before a call. Concurrent
// calls share one request to the controller.
//
// Thread: its loop, which owns it.
#pragma once

#include <memory>
#include <vector>
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

class MetadataCatchUp {
 public:
  explicit MetadataCatchUp(CoreLoop& loop) : loop_(loop) {}

  // Calls `done` on the loop, with kOverloaded if no controller responds within a few seconds.
  void request(StatusDone done);
  // Drops the calls that wait, after all loops have stopped.
  void release() {
    in_flight_.clear();
    waiting_.clear();
    round_.reset();
  }

 private:
  void start();
  void finish(bool is_current);

  CoreLoop& loop_;
  // A call cannot join the round in flight, which the controller may have answered already. Each
  // entry belongs to an admitted request or to a subscription.
  std::vector<StatusDone> in_flight_, waiting_;
  std::shared_ptr<bool> round_;  // null between rounds
};

}  // namespace andyx::server
