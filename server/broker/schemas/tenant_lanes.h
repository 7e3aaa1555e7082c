// Runs the schema work of one loop on the workers. A tenant has one job running at a time, and up
// to kLanes tenants run concurrently, because a single message or schema cannot be interrupted and
// can take seconds. Further tenants share a lane and take turns in it.
//
// Thread: its loop. Owned by LoopSchemas.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include "server/broker/loop/filter_queue.h"

namespace andyx::server {

class TenantLanes {
 public:
  static constexpr unsigned kLanes = 4;

  TenantLanes(CoreLoop& loop, ReadPool& workers);

  void add(const std::string& tenant, FilterQueue::Evaluation evaluate);

 private:
  struct Lane {
    Lane(CoreLoop& loop, ReadPool& workers) : queue(loop, &workers) {}

    FilterQueue queue;
    std::size_t tenants = 0;
  };
  struct Assignment {
    Lane* lane = nullptr;
    std::size_t jobs = 0;
  };

  std::deque<Lane> lanes_;
  std::map<std::string, Assignment> assignments_;  // of the tenants that have jobs
};

}  // namespace andyx::server
