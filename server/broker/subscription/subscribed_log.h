// The log of one replica together with its subscriptions, and the internal log that stores them.
//
// Thread: its loop. Partition derives from it.
#pragma once

#include "server/broker/log/partition_log.h"
#include "server/broker/log/visible_lag.h"
#include "server/broker/subscription/coordinators.h"
#include "server/broker/subscription/cursor_log.h"
#include "server/broker/subscription/due_index.h"
#include "server/broker/subscription/partition_subscriptions.h"
#include "server/broker/subscription/rate_limits.h"
#include "server/core/base/recent_ids.h"

namespace andyx::server {

class PartitionOutputs;

// The replicas of a loop, as far as subscriptions need them.
class SubscribedLogs {
 public:
  virtual std::size_t replica_count() const = 0;
  // Returns null unless the loop serves the subscription in that partition.
  virtual Subscription* find_served(PartitionId partition, SubscriptionId id) = 0;

 protected:
  ~SubscribedLogs() = default;
};

// The state of server/api/busy_groups.h on one loop.
struct ShareActivity {
  RecentIds busy, reported;
};

// What the subscriptions of one loop share.
struct LoopSubscriptions {
  LoopLogs& logs;
  SubscribedLogs& replicas;
  Coordinators coordinators{logs.replication.loop};
  RateLimits rate_limits{logs.replication.loop, replicas};
  // Opens the large batches of share groups. It is separate, so that no throttled filter delays it.
  FilterQueue batch_opener{logs.replication.loop};
  ShareActivity share_activity{};
};

class SubscribedLog : public PartitionLog {
 public:
  LoopSubscriptions& loop_subscriptions() const { return loop_subscriptions_; }
  PartitionSubscriptions& subscriptions() { return subscriptions_; }
  CursorLog& cursor_log() { return cursor_log_; }
  const CursorLog& cursor_log() const { return cursor_log_; }
  // Delayed messages. A new subscription's due cursor begins at due_index().removed_to().
  DueIndex& due_index() { return due_; }
  ReplicatedLog& replicated_log(bool internal) { return internal ? cursor_log_.log() : log_; }
  PartitionOutputs& outputs();  // only while it serves
  PartitionOutputs* outputs_if_used() { return outputs_.get(); }
  void prove_by_record(StatusDone done) final { cursor_log_.prove_main(std::move(done)); }
  bool is_mirrored() const final { return cursor_log_.note_version() != 0; }

  // ---- The role depends on both logs, so Partition receives these events of the internal one.
  using PartitionLog::ask_for_new_epoch, PartitionLog::serving_begins, PartitionLog::settled;
  virtual void propose_internal(const SetProposal& proposal) = 0;
  // The internal log was read by a main that takes over; rows of the due index were removed up to
  // there.
  virtual void cursors_loaded(DueKey due_removed_to) = 0;

 protected:
  SubscribedLog(LoopSubscriptions& shared, std::shared_ptr<const Topic> topic,
                const PartitionRecord& record, PartitionCore core);
  ~SubscribedLog();

  LoopSubscriptions& loop_subscriptions_;
  CursorLog cursor_log_{loop_, *this, id_};
  PartitionSubscriptions subscriptions_{*this};
  DueIndex due_{loop_, *this, core_.end_offset()};
  std::unique_ptr<PartitionOutputs> outputs_;
};

// Does not call `found` if the subscription is no longer served here.
void measure_subscription_lag(SubscribedLog& partition, SubscriptionId subscription,
                              LagFound found);

}  // namespace andyx::server
