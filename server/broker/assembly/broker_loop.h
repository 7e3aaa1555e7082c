// An event loop with its listeners, its partitions and the services of all layers. It constructs
// these in order, implements the interfaces through which they reach higher ones,
// and passes on each new image, the ticks and the shutdown.
//
// Life: made by Server, run() on its own thread; drain() then stop(). Every call on its thread
// unless marked otherwise.
#pragma once

#include <deque>
#include <memory>
#include <unordered_map>
#include <vector>

#include "server/broker/assembly/loop_load.h"
#include "server/broker/assembly/state_upkeep.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/replica/healing.h"
#include "server/broker/session/door.h"
#include "server/broker/session/producer_places.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/tiering/replica_restores.h"

namespace andyx::server {

class GroupCoordinators;
struct LoopSchemas;

class BrokerLoop final : public CoreLoop,
                         SessionClaims,
                         ReplicasOnDisks,
                         ReplicatedLogs,
                         SubscribedLogs,
                         LoopReplicas {
 public:
  BrokerLoop(Node& node, std::uint32_t index, std::unique_ptr<net::Loop> loop);
  ~BrokerLoop() override;

  void run();                     // the thread's body; returns after stop()
  void stop() { loop_->stop(); }  // any thread
  // After every loop of the node has stopped, from any thread: lets go of the partitions and of
  // what still waited for the disk. These may owe answers to connections of other loops, so no loop
  // ends before all have done this.
  void release();

  // Opens the partitions of the image that this loop owns: reads what recovery needs. Before run().
  // One that cannot be opened costs itself: see unopened(). kStorageFailed costs all.
  Status open_partitions(std::shared_ptr<const Image> image);
  // Returns whether no in-sync or eligible replica of this loop can be outdated. It visits every
  // partition, and is called once, after the loop has stopped.
  bool has_current_replicas();
  // Ends with the loop. Before run(), or on its thread.
  void add_door(std::unique_ptr<Door> door) { doors_.push_back(std::move(door)); }
  // Sets work for every short tick. Before run().
  void set_sampler(net::Task sample) { sample_ = std::move(sample); }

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

  LoopSessions& loop_sessions() { return loop_sessions_; }
  LoopReplication& replication() { return replication_; }
  Coordinators& coordinators() { return subscriptions_.coordinators; }
  ShareActivity& share_activity() { return subscriptions_.share_activity; }
  RateLimits& rate_limits() { return subscriptions_.rate_limits; }
  GroupCoordinators& groups() { return *groups_; }
  LoopDisks& disks() { return disks_; }
  Healing& healing() { return healing_; }
  const ReplicaRestores& restores() const { return restores_; }
  LoopSchemas& schemas();
  bool has_used_schemas() const { return schemas_ != nullptr; }
  const LoopLoad& load() const { return load_; }
  // Of the topics whose first partition is this loop's, and has its main here.
  ProducerPlaces& producer_places() { return producer_places_; }

  // The loop's part of a new image: opens, changes and closes partitions. If there are many to
  // open, most of them are deferred.
  void apply_image(std::shared_ptr<const Image> image);
  // Frees all replicas of deleted topics that wait for their turn, which can stall other writes.
  void free_all_deleted() { free_deleted(deleted_.size()); }
  // The partition, where this node is its main; it may not serve yet.
  Partition* find_partition(PartitionId id);
  Partition* find_copy(PartitionId id) override;
  const std::unordered_map<PartitionId, Unopened>& unopened() const override { return unopened_; }
  const std::unordered_map<PartitionId, std::shared_ptr<Partition>>& partitions() const {
    return partitions_;
  }

 private:
  // ---- For the lower layers.
  void reopen(TopicId topic, std::uint32_t index) override;
  void close_stream(std::uint64_t session, std::uint32_t number,
                    const Session::Stream& stream) override;
  void resume_stream(const Session::Stream& stream) override;
  void detach(std::uint64_t session, const Session::Attachment& attachment) override;
  void close_producer(std::uint64_t session, const Session::Producer& producer) override;
  std::vector<PartitionRef> open_replicas() const override;
  std::vector<PartitionId> unopened_replicas() const override;
  std::weak_ptr<void> close_offline(PartitionId id) override;
  void full_disks_changed() override { healing_.tell_damaged(); }
  void move_ended(PartitionId id) override;
  ReplicatedLog* find_log(PartitionId id, bool internal) override;
  bool is_replicated(PartitionId id) override;
  bool tick_replication(PartitionId id) override;
  void main_unreachable(NodeId main) override;
  std::size_t replica_count() const override { return partitions_.size(); }
  Subscription* find_served(PartitionId partition, SubscriptionId id) override;
  void copy_freed(PartitionId id) override;
  void main_lost(TopicId topic, std::uint32_t partition, const Error& reason) override;
  void batch_stored(std::size_t bytes) override;

  void start_group_coordinators();
  void open_topic(const std::shared_ptr<const Topic>& topic);
  void change_topic(const Topic& before, const std::shared_ptr<const Topic>& topic);
  void end_attached(const Topic& topic, const Error& reason);
  void close_topic(const Topic& topic);
  void free_some_deleted();
  void free_deleted(std::size_t max_replicas);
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
  void for_each_session(const Visit& visit);
  Status free_leftover(const PartitionRecord& record);
  Result<std::shared_ptr<Partition>> open_with_retries(const std::shared_ptr<const Topic>& topic,
                                                       const PartitionRecord& record);
  void retry_unopened();
  // False: it is one of unopened().
  bool open_partition(const std::shared_ptr<const Topic>& topic, const PartitionRecord& record);

  LoopSessions loop_sessions_{*this, *this, Access(node_.config.access)};
  LoopDisks disks_{*this, *this};
  Healing healing_{*this, disks_, *this};
  LoopReplication replication_{*this, disks_, healing_, *this};
  LoopLogs logs_{replication_};
  ReplicaRestores restores_{*this, disks_};
  LoopSubscriptions subscriptions_{logs_, *this};
  std::unordered_map<PartitionId, std::shared_ptr<Partition>> partitions_;
  std::unordered_map<PartitionId, Unopened> unopened_;
  // Closed replicas whose storage is not freed yet, the oldest first. All come from partitions_.
  std::deque<std::shared_ptr<Partition>> deleted_;
  bool is_freeing_ = false;  // the writes of free_some_deleted() are in flight
  std::unique_ptr<GroupCoordinators> groups_;
  ProducerPlaces producer_places_;
  std::vector<std::unique_ptr<Door>> doors_;
  std::unique_ptr<net::Loop::Timer> second_timer_, short_timer_;
  TimeUs clock_difference_us_ = 0;  // wall less steady clock, when it was last looked at closely
  std::uint64_t bytes_since_snapshots_ = 0;
  LoopLoad load_{*this};
  StateUpkeep upkeep_{*this};
  std::unique_ptr<LoopSchemas> schemas_;
  net::Task sample_, drained_;
  bool final_snapshots_ = false;
};

// Every loop is a BrokerLoop, but only the layers from this one up can know that.
inline BrokerLoop& broker_of(CoreLoop& loop) { return static_cast<BrokerLoop&>(loop); }
inline LoopDisks& disks_of(CoreLoop& loop) { return broker_of(loop).disks(); }

}  // namespace andyx::server
