// Decides how many bytes of produce requests a node may have in flight, so that the queue in front
// of its disk stays short in time, whatever the disk's speed. Pure; one thread.
//
// Only the local disk shrinks the window. Requests that wait for slow replicas let it grow.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace andyx::server {

class WriteWindow {
 public:
  static constexpr std::size_t kMinBytes = 8 << 20;

  explicit WriteWindow(std::size_t max_bytes) : max_bytes_(std::max(max_bytes, kMinBytes)) {}

  // Returns how long a write may wait for the disk. A disk with slow syncs needs large group
  // commits to reach its throughput, so the target is a multiple of its fastest write.
  static std::uint64_t target_us(std::uint64_t fastest_write_us) {
    return std::max<std::uint64_t>(20 * std::min<std::uint64_t>(fastest_write_us, 50'000), 50'000);
  }

  struct Tick {
    bool disk_late = false;        // a write has waited for longer than the target
    bool requests_waited = false;  // the window was full
  };
  // Adjusts the window. Call it every 20 ms.
  void adjust(Tick tick) {
    if (tick.disk_late)
      bytes_ -= bytes_ / 8;
    else if (tick.requests_waited)
      bytes_ += bytes_ / 8;
    else
      bytes_ -= bytes_ / 256;
    bytes_ = std::clamp(bytes_, kMinBytes, max_bytes_);
  }

  std::size_t bytes() const { return bytes_; }

 private:
  const std::size_t max_bytes_;
  std::size_t bytes_ = kMinBytes;
};

}  // namespace andyx::server
