// The latency and the faults that all stores on a disk share, and what each store keeps there.
#pragma once

#include <functional>
#include <utility>

#include "protocol/base/error.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

// Each level also rejects what the levels before it do. Rows and Raft entries always fit.
enum class Space : std::uint8_t { kPlenty, kNoAppends, kNoReplacements, kNoReserve };

struct DeviceFaults {
  Time longest_delay = 0;
  std::uint64_t bytes_per_second = 0;  // 0: unlimited
  bool syncs_hang = false, reads_hang = false, syncs_fail = false;
  Space space = Space::kPlenty;
};

class Device {
 public:
  explicit Device(Rng random) : rng(random), typical_sync_(Time{100} << rng.below(7)) {}

  // Blocks for one sync, which writes `bytes` of messages. While the disk hangs, it polls
  // `gives_up`, and fails if that returns true.
  Status sync(const std::function<bool()>& gives_up = {}, std::uint64_t bytes = 0);
  // Blocks for one read.
  void read();

  Rng rng;
  DeviceFaults faults;

 private:
  const Time typical_sync_;
};

// A store has at most one unsynced write, which is atomic, like a record in a write-ahead log.
template <typename Content>
struct Stored {
  Content durable;
  std::function<void(Content&)> unsynced;
  bool is_open = false;

  void settle(bool survives) {
    if (const auto write = std::exchange(unsynced, {}); write && survives) write(durable);
  }
};

}  // namespace andyx::simulation
