// One event loop = one thread, and what the code of every layer needs of it. The partitions and the
// services of the features belong to BrokerLoop. What belongs to another loop is reached by that
// loop's mailbox, never by a lock.
//
// Thread: the loop's, except for node(), net_loop(), run_or_post() and what is marked. It lives as
// long as the node.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "protocol/net/loop.h"
#include "server/broker/loop/deferred_opens.h"
#include "server/broker/loop/filter_queue.h"
#include "server/broker/loop/image_waiters.h"
#include "server/broker/loop/loop_counters.h"
#include "server/broker/loop/metadata_catch_up.h"
#include "server/broker/loop/node.h"
#include "server/broker/loop/topic_counters.h"
#include "server/broker/loop/watched_work.h"
#include "server/core/partition/tail_cache.h"
#include "server/runtime/deadlines.h"

namespace andyx::server {

class Session;

class CoreLoop {
 public:
  virtual ~CoreLoop();

  Node& node() const { return node_; }
  NodeId node_id() const { return node_.config.node_id; }
  std::uint32_t index() const { return index_; }
  net::Loop& net_loop() { return *loop_; }
  TailCacheBudget& cache_budget() { return cache_budget_; }
  Deadlines& deadlines() { return deadlines_; }
  MetadataCatchUp& catch_up() { return catch_up_; }
  DeferredOpens& deferred_opens() { return deferred_opens_; }
  FilterQueue& filters() { return filters_; }
  PendingWork& pending_work() { return pending_work_; }
  const Image& image() const { return *image_; }
  std::shared_ptr<const Image> image_pointer() const { return image_; }
  bool draining() const { return draining_; }
  // BOOTTIME milliseconds of its last short tick; 0: none yet. Any thread.
  std::uint64_t turned_ms() const { return turned_ms_.load(std::memory_order_relaxed); }
  LoopCounters& counters() { return counters_; }
  TopicCounters& topic_counters() { return topic_counters_; }
  // Returns the connections to the other nodes, or null if there are none.
  NodeLinks* links() { return links_.get(); }

  // Runs `work` immediately on the loop's thread, and through its mailbox from any other.
  template <typename Work>
  void run_or_post(Work work) {
    if (net_loop().on_loop_thread())
      work();
    else
      net_loop().post(std::move(work));
  }

  // Runs `work` at the first short tick after the delay, unless the loop stops first.
  void run_later(std::uint64_t delay_ms, std::function<void()> work) {
    deadlines().add(net_loop().now_ms() + delay_ms, alive_, std::move(work));
  }

  // To the read pool; while that is full, once more at each turn of the loop.
  void off_loop(ReadPool::Job job, ReadPool* other_pool = nullptr, bool is_background = false);
  // Does the same for a read of about `bytes` from the disk, which may wait behind other large
  // ones.
  void read_off_loop(std::size_t bytes, ReadPool::Job job);
  // Calls `done(true)` when the loop's image has reached `version` and its partitions are open,
  // possibly immediately. `until_ms` limits only the wait for the image.
  void when_image(Position version, std::uint64_t until_ms, ImageWaiters::Done done);
  // Opens the replica if the image assigns it to this node.
  virtual void reopen(TopicId topic, std::uint32_t index) = 0;

  // Of the connections of this loop; null: it has ended.
  Session* find_session(std::uint64_t id) const;
  std::size_t session_count() const { return sessions_.size(); }
  void add_session(std::uint64_t id, Session& session) { sessions_.emplace(id, &session); }
  void remove_session(std::uint64_t id);

 protected:
  CoreLoop(Node& node, std::uint32_t index, std::unique_ptr<net::Loop> loop);

  // These outlive the services, so BrokerLoop first drops the links and callbacks that use those.
  Node& node_;
  std::uint32_t index_;
  std::unique_ptr<net::Loop> loop_;
  LoopCounters counters_;
  TopicCounters topic_counters_;
  TailCacheBudget cache_budget_;  // outlives the partitions that the queues may keep
  Deadlines deadlines_;
  std::unique_ptr<NodeLinks> links_;
  MetadataCatchUp catch_up_{*this};
  DeferredOpens deferred_opens_{*this};
  std::shared_ptr<const Image> image_;
  std::unordered_map<std::uint64_t, Session*> sessions_;  // by id
  ImageWaiters image_waiters_;
  std::atomic<std::uint64_t> turned_ms_{0};
  FilterQueue filters_{*this};
  PendingWork pending_work_;
  bool draining_ = false;
  net::Task closed_;  // runs when no session is left
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace andyx::server
