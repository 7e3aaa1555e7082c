// Writes the outputs of a partition's acknowledgements to their targets: the shell around Outbox.
// An acknowledgement is confirmed when its outputs are committed there.
//
// Thread: the partition's loop. Owned by SubscribedLog, from the first output until it stops
// serving.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "server/base/memory_budget.h"
#include "server/broker/loop/watched_work.h"
#include "server/broker/subscription/cursor_log.h"
#include "server/core/subscription/outbox.h"
#include "server/runtime/done.h"

namespace andyx::server {

class PartitionOutputs {
 public:
  explicit PartitionOutputs(SubscribedLog& partition);

  Outbox& core() { return core_; }
  // Replays the internal log, after the subscriptions are restored.
  void restore(const CursorLog::Content& cursors);
  // Sends what the internal log has just committed.
  void committed();
  // Writes the outputs of a failed record again later, even if no consumer repeats its request.
  void change_lost();
  struct Waiter {
    SubscriptionId subscription = 0;
    Offset offset = 0;
    StatusDone done;
    std::shared_ptr<bool> is_dropped;  // is set if a target is deleted
  };
  // Calls `done` when no outputs of this message are pending, possibly immediately.
  void await(Waiter waiter);
  // Trims the internal log without the usual delay. Returns the offset at which its replicas must
  // start, so that they have no copies of written outputs.
  Offset trim_now();
  // Returns true once if the internal log must be trimmed, because it has copies of written outputs
  // that erasure would miss.
  bool take_trim_request() { return std::exchange(is_trim_due_, false); }
  void close(const Error& reason);

 private:
  void report_outputs();
  void send();
  void trim_later();
  void sent(const OutputTarget& target, const Status& stored);

  SubscribedLog& partition_;
  Outbox core_;
  MemoryCharge memory_;
  std::uint64_t next_report_ms_ = 0;
  std::map<OutputTarget, WatchedWork> watched_;  // the targets that have a run
  std::vector<Waiter> waiters_;                  // oldest first; await() bounds them
  bool rewrites_ = false;                        // change_lost() has set a deadline
  Offset copies_end_ = 0;  // Later records of the internal log have only pending outputs.
  bool awaits_trim_ = false, is_trim_due_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace andyx::server
