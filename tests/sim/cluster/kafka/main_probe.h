// Tries to get a stale response from a main that may be replaced. It asks that node every 20 ms,
// while a producer follows each election immediately. offset_checker.h judges the responses.
//
// Its threads run in the process that creates it, until it is destroyed.
#pragma once

#include <functional>
#include <vector>

#include "tests/sim/cluster/kafka/client.h"

namespace andyx::simulation::kafka {

inline constexpr const char* kProbedTopic = "probed";  // it has one partition

class MainProbe {
 public:
  // Returns the address of the present main, or of the former one if there is none.
  using FindMain = std::function<net::Address()>;

  // Probes the node that is the main now, which it is in `epoch`.
  MainProbe(World& world, Rng& rng, FindMain find_main, std::int32_t epoch);
  MainProbe(const MainProbe&) = delete;
  // Waits for the responses that are still in flight.
  ~MainProbe();

 private:
  void produce();
  void list_offsets(std::int32_t epoch);
  void fetch(std::int32_t epoch);

  World& world_;
  const FindMain find_main_;
  const net::Address probed_;
  bool is_stopping_ = false;
  std::vector<net::Thread> threads_;
};

}  // namespace andyx::simulation::kafka
