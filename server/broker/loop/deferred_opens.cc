#include "server/broker/loop/deferred_opens.h"

#include <utility>

#include "server/broker/loop/core_loop.h"

namespace andyx::server {

bool DeferredOpens::defers(const PartitionRef& replica) {
  if (opens_left_ > 0) {
    --opens_left_;
    return false;
  }
  if (deferred_.empty()) continue_soon();
  if (ids_.insert(replica.id).second) deferred_.push_back({replica});
  return true;
}

void DeferredOpens::when_opened(net::Task done) {
  if (deferred_.empty()) return done();
  deferred_.back().waiting.push_back(std::move(done));
}

// A posted task would run before the loop reads its sockets again.
void DeferredOpens::continue_soon() {
  if (!timer_) timer_ = loop_.net_loop().timer();
  timer_->start(1, 0, [this] { open_some(); });
}

// The present image decides, because a replica can have been moved or deleted while it waited.
void DeferredOpens::open_some() {
  for (std::size_t count = 0; count < kOpensPerTurn && !deferred_.empty(); ++count) {
    Deferred next = std::move(deferred_.front());
    deferred_.pop_front();
    ids_.erase(next.replica.id);
    loop_.reopen(next.replica.topic, next.replica.index);
    for (net::Task& done : next.waiting) done();
  }
  if (!deferred_.empty()) continue_soon();
}

}  // namespace andyx::server
