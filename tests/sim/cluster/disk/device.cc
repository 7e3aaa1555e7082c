#include "tests/sim/cluster/disk/device.h"

#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {
namespace {

constexpr Time kHungDiskPoll = 50 * kMs;

}  // namespace

Status Device::sync(const std::function<bool()>& gives_up, std::uint64_t bytes) {
  const Time latency =
      rng.between(typical_sync_ / 2, rng.one_in(200) ? 40 * kMs : 2 * typical_sync_);
  const Time transfer =
      faults.bytes_per_second == 0 ? 0 : bytes * kSecond / faults.bytes_per_second;
  sleep(latency + transfer + rng.between(0, faults.longest_delay));
  while (faults.syncs_hang) {
    if (gives_up && gives_up()) return fail(ErrorCode::kIo, "a sync is stalled");
    sleep(kHungDiskPoll);
  }
  if (faults.syncs_fail) return fail(ErrorCode::kIo, "a sync failed");
  return {};
}

void Device::read() {
  const bool is_cached = !rng.one_in(4);
  sleep(rng.between(5, is_cached ? 50 : 2 * typical_sync_ + faults.longest_delay));
  if (faults.reads_hang) {
    note("a read hangs");
    count("disk.hung-reads");
  }
  while (faults.reads_hang) sleep(kHungDiskPoll);
}

}  // namespace andyx::simulation
