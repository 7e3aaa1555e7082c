// Evaluates the filters of one loop's subscriptions in the read pool. Only one evaluation runs at a
// time, and the tenants take turns, so that expensive filters delay neither the loop nor other
// tenants.
//
// Thread: its loop. Owned by CoreLoop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/broker/loop/filter_pace.h"

namespace andyx::server {

class CoreLoop;
class ReadPool;

// Returns the time that has passed since net::monotonic_ns() returned `began_ns`.
FilterPace::Duration filter_time_since(std::uint64_t began_ns);

class FilterQueue {
 public:
  // Runs in the read pool, and returns what to do on the loop afterwards.
  using Evaluation = std::move_only_function<std::move_only_function<void()>()>;

  // The schema registry has such queues too, with its own pool.
  explicit FilterQueue(CoreLoop& loop, ReadPool* pool = nullptr) : loop_(loop), pool_(pool) {}

  void add(const std::string& tenant, Evaluation evaluate);

  // Charges work to the budget for background work. While the tenant has to pause for that, its
  // evaluations stay in the queue.
  void charge(const std::string& tenant, FilterPace::Duration worked, FilterPace::Duration lag);
  bool is_paused(const std::string& tenant) const;

 private:
  void run_next();
  void run_at_next_tick();
  void submit(std::move_only_function<void()> job);

  CoreLoop& loop_;
  ReadPool* pool_;
  std::map<std::string, std::deque<Evaluation>> waiting_;  // two for each subscription at most
  std::string last_tenant_;
  bool is_running_ = false;
  FilterPace pace_;
  std::shared_ptr<bool> awaits_tick_;  // null unless a deadline is pending
};

}  // namespace andyx::server
