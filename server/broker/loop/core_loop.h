// One event loop = one thread: its ways in, the sessions of their connections, and the partitions
// that it owns. What belongs to another loop is reached by that loop's mailbox, never by a lock.
//
// Life: made by Server, run() on its own thread; drain() then stop(). Every call on its thread
// unless marked otherwise.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "protocol/net/loop.h"
#include "server/broker/assembly/loop_load.h"
#include "server/broker/assembly/state_upkeep.h"
#include "server/broker/disks/loop_disks.h"
#include "server/broker/group/group_coordinators.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/log/main_proofs.h"
#include "server/broker/loop/deferred_opens.h"
#include "server/broker/loop/filter_queue.h"
#include "server/broker/loop/image_waiters.h"
#include "server/broker/loop/loop_context.h"
#include "server/broker/loop/loop_counters.h"
#include "server/broker/loop/metadata_catch_up.h"
#include "server/broker/loop/node.h"
#include "server/broker/loop/topic_counters.h"
#include "server/broker/replica/healing.h"
#include "server/broker/replication/former_mains.h"
#include "server/broker/replication/hand_overs.h"
#include "server/broker/replication/pull_sessions.h"
#include "server/broker/session/access.h"
#include "server/broker/session/door.h"
#include "server/broker/session/producer_places.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/coordinator.h"
#include "server/broker/tiering/replica_restores.h"
#include "server/core/partition/tail_cache.h"
#include "server/runtime/deadlines.h"
#include "server/runtime/write_queue.h"

namespace andyx::server {

struct LoopSchemas;
class NodeLinks;
class Partition;
class RateLimits;

class CoreLoop final : public LoopContext {
 public:
  CoreLoop(Node& node, std::uint32_t index, std::unique_ptr<net::Loop> loop);
  ~CoreLoop();

  void run();   // the thread's body; returns after stop()
  void stop();  // any thread
  // After every loop of the node has stopped, from any thread: lets go of the partitions and of
  // what still waited for the disk. These may owe answers to connections of other loops, so no loop
  // ends before all have done this.
  void release();

  // Opens the partitions of the image that this loop owns: reads what recovery needs. Before run().
  // One that cannot be opened costs itself: see unopened(). kStorageFailed costs all.
  Status open_partitions(std::shared_ptr<const Image> image);
  // Ends with the loop. Before run(), or on its thread.
  void add_door(std::unique_ptr<Door> door) { doors_.push_back(std::move(door)); }

  // Takes no new work; `drained` when everything under way is durable and answered.
  void drain(net::Task drained);
  // Sends what is queued, then closes; `closed` when no session is left.
  void close_sessions(net::Task closed);
  // The same, and nobody is taken any more; the loop goes on.
  void send_away(const Error& why);
  // Closes the connections of the clients on all frontends. Any thread.
  void disconnect_clients(const Error& why) {
    loop_->post([this, why] {
      for (auto& door : doors_) door->disconnect_clients(why);
    });
  }

  Node& node() const override { return node_; }
  NodeId node_id() const override { return node_.config.node_id; }
  CoreLoop& core_loop() override { return *this; }
  std::uint32_t index() const { return index_; }
  net::Loop& net_loop() override { return *loop_; }
  LoopDisks& disks() { return disks_; }
  WriteQueue& writes(PartitionId id) { return disks_.of(id).messages; }
  // For changes of subscriptions: answers go on while a full disk refuses messages.
  WriteQueue& cursor_writes(PartitionId id) { return disks_.of(id).cursors; }
  TailCacheBudget& cache_budget() { return cache_budget_; }
  Deadlines& deadlines() override { return deadlines_; }
  PullSessions& pulls() { return pulls_; }
  Healing& healing() { return healing_; }
  FormerMains& former_mains() { return former_mains_; }
  MetadataCatchUp& catch_up() { return catch_up_; }
  MainProofs& main_proofs() { return main_proofs_; }
  HandOvers& hand_overs() { return hand_overs_; }
  GroupCoordinators& groups() { return groups_; }
  const ReplicaRestores& restores() const { return restores_; }
  DeferredOpens& deferred_opens() { return deferred_opens_; }
  FilterQueue& filters() { return filters_; }
  RateLimits& rate_limits();
  LoopSchemas& schemas();
  bool has_used_schemas() const { return schemas_ != nullptr; }
  AppendTimes& append_times() { return append_times_; }
  const Access& access() const { return access_; }
  FailedAttempts& failed_attempts() { return failed_attempts_; }
  const Image& image() const override { return *image_; }
  std::shared_ptr<const Image> image_pointer() const { return image_; }
  bool draining() const { return draining_; }
  // BOOTTIME milliseconds of its last short tick; 0: none yet. Any thread.
  std::uint64_t turned_ms() const { return turned_ms_.load(std::memory_order_relaxed); }
  const LoopLoad& load() const { return load_; }
  LoopCounters& counters() { return counters_; }
  TopicCounters& topic_counters() { return topic_counters_; }
  int& hidden_scans() { return hidden_scans_; }  // reads in progress for visible_lag.h
  // To the other nodes; null until they are set, and on a node that has none.
  NodeLinks* links() override { return pulls_.links(); }
  void set_links(std::unique_ptr<NodeLinks> links);

  // The loop's part of a new image: opens, changes and closes partitions. If there are many to
  // open, most of them are deferred.
  void apply_image(std::shared_ptr<const Image> image);
  // The partition, where this node is its main; it may not serve yet.
  Partition* find_partition(PartitionId id);
  // Whatever this node's copy is.
  Partition* find_copy(PartitionId id);
  // Copies that belong here and could not be opened, and why.
  const std::unordered_map<PartitionId, std::string>& unopened() const { return unopened_; }
  // A copy that was taken from this node has left nothing here: it may come back.
  void copy_freed(PartitionId id);
  void reopen(TopicId topic, std::uint32_t index);  // if the image assigns it to this node
  // Whom this node coordinates there is sent elsewhere.
  void main_lost(TopicId topic, std::uint32_t partition, const Error& reason);
  const std::unordered_map<PartitionId, std::shared_ptr<Partition>>& partitions() const {
    return partitions_;
  }

  // Calls `done(true)` when the loop's image has reached `version` and its partitions are open,
  // possibly immediately. `until_ms` limits only the wait for the image.
  void when_image(Position version, std::uint64_t until_ms, ImageWaiters::Done done);

  // The one place that knows who is attached to a subscription; on its coordinator's loop only.
  // As this loop's image has it: kUnknownSubscription where it was deleted, kNotMain with the node
  // where another one coordinates it.
  Result<Coordinator*> coordinator(TopicId topic, const SubscriptionRecord& subscription);
  Coordinator* find_coordinator(SubscriptionId subscription);
  // Its topic has grown, and not everybody was ready: looked at again at the next short tick.
  void grow_later(SubscriptionId subscription) { growing_.insert(subscription); }

  // Of the topics whose first partition is this loop's, and has its main here.
  ProducerPlaces& producer_places() { return producer_places_; }

  // Of the connections of this loop; null: it has ended.
  Session* find_session(std::uint64_t id) const;
  std::size_t session_count() const { return sessions_.size(); }
  void add_session(Session& session);
  void remove_session(const Session& session);

  // Looked at again at the next short tick.
  void add_parked(PartitionId partition) { parked_.insert(partition); }
  // A partition that wants its every_second; until it says that it needs no more.
  void watch(PartitionId partition) { watched_.push_back(partition); }
  // Counts a batch that recovery would replay, and requests producer snapshots if there are enough.
  void batch_stored(std::size_t bytes);
  // To the read pool; while that is full, once more at each turn of the loop.
  void off_loop(ReadPool::Job job, ReadPool* other_pool = nullptr, bool is_background = false);

 private:
  void open_topic(const std::shared_ptr<const Topic>& topic);
  void change_topic(const Topic& before, const std::shared_ptr<const Topic>& topic);
  void end_attached(const Topic& topic, const Error& reason);
  void close_topic(const Topic& topic);
  void end_coordinators(TopicId topic, const Topic* present);
  std::optional<Error> end_of(const Coordinator& coordinator, const Topic* present) const;
  void every_second();
  void snapshot_producers();
  void upgrade_storage_format();
  void tend_watched();
  void watch_clock();
  void check_drained();
  bool holds(const PartitionRecord& record) const;
  void change_partition(const std::shared_ptr<const Topic>& topic, const PartitionRecord& record,
                        bool may_defer = true);
  void nodes_changed(const Image& before);
  void forget_unopened(PartitionId id);
  void check_access();
  template <typename Visit>
  void for_each_session(Visit visit);
  Status free_leftover(const PartitionRecord& record);
  // False: it is one of unopened().
  bool open_partition(const std::shared_ptr<const Topic>& topic, const PartitionRecord& record);

  Node& node_;
  std::uint32_t index_;
  std::unique_ptr<net::Loop> loop_;
  LoopCounters counters_;
  TopicCounters topic_counters_;
  int hidden_scans_ = 0;
  TailCacheBudget cache_budget_;  // outlives the partitions that the queues may keep
  LoopDisks disks_{*this};
  Deadlines deadlines_;
  PullSessions pulls_;
  Healing healing_{*this};
  FormerMains former_mains_{*this};
  MetadataCatchUp catch_up_{*this};
  MainProofs main_proofs_{*this};
  HandOvers hand_overs_{*this};
  ReplicaRestores restores_{*this};
  DeferredOpens deferred_opens_{*this};
  std::shared_ptr<const Image> image_;
  Access access_;
  FailedAttempts failed_attempts_;
  std::unordered_map<PartitionId, std::shared_ptr<Partition>> partitions_;
  std::unordered_map<PartitionId, std::string> unopened_;
  std::unordered_map<SubscriptionId, std::unique_ptr<Coordinator>> coordinators_;
  GroupCoordinators groups_{*this};
  ProducerPlaces producer_places_;
  std::unordered_map<std::uint64_t, Session*> sessions_;  // by id
  std::unordered_set<PartitionId> parked_;                // have reads that wait
  std::unordered_set<SubscriptionId> growing_;
  ImageWaiters image_waiters_;
  std::vector<PartitionId> watched_;  // have retention, or delayed messages
  std::vector<std::unique_ptr<Door>> doors_;
  std::unique_ptr<net::Loop::Timer> second_timer_, short_timer_;
  TimeUs clock_difference_us_ = 0;  // wall less steady clock, when it was last looked at closely
  std::uint64_t bytes_since_snapshots_ = 0;
  std::atomic<std::uint64_t> turned_ms_{0};
  LoopLoad load_{*this};
  StateUpkeep upkeep_{*this};
  AppendTimes append_times_;
  FilterQueue filters_{*this};
  std::unique_ptr<RateLimits> rate_limits_;
  std::unique_ptr<LoopSchemas> schemas_;
  net::Task drained_, closed_;
  bool draining_ = false;
  bool final_snapshots_ = false;
};

}  // namespace andyx::server
