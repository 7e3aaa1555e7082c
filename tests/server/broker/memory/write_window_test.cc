#include "server/broker/memory/write_window.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <utility>

namespace andyx::server::write_window_test {
namespace {

constexpr std::size_t kMaxBytes = 256 << 20;

struct Outcome {
  double share_of_disk = 0;
  std::uint64_t longest_wait_ms = 0;
};

// Simulates producers that always fill the window, and a disk that commits all that is queued as
// one group. Steps are milliseconds, and the first ten seconds are not measured.
Outcome saturate(std::size_t disk_bytes_per_ms, std::uint64_t sync_ms) {
  constexpr std::uint64_t kStartMs = 10'000, kEndMs = 70'000;
  WriteWindow window(kMaxBytes);
  Outcome outcome;
  std::size_t writing = 0, queued = 0, written = 0;
  std::uint64_t writing_since_ms = 0, queued_since_ms = 0, done_ms = 0;
  for (std::uint64_t now_ms = 0; now_ms < kEndMs; ++now_ms) {
    if (now_ms >= done_ms) {
      if (now_ms >= kStartMs) {
        written += writing;
        outcome.longest_wait_ms = std::max(outcome.longest_wait_ms, now_ms - writing_since_ms);
      }
      writing = std::exchange(queued, 0);
      writing_since_ms = writing > 0 ? queued_since_ms : now_ms;
      done_ms = writing > 0 ? now_ms + sync_ms + writing / disk_bytes_per_ms : now_ms;
    }
    if (queued == 0) queued_since_ms = now_ms;
    queued = std::max(queued, window.bytes() - std::min(window.bytes(), writing));
    if (now_ms % 20 != 0) continue;
    const bool late = (now_ms - writing_since_ms) * 1'000 > WriteWindow::target_us(sync_ms * 1'000);
    window.adjust({.disk_late = late, .requests_waited = true});
  }
  outcome.share_of_disk =
      static_cast<double>(written) / static_cast<double>(disk_bytes_per_ms * (kEndMs - kStartMs));
  return outcome;
}

TEST_CASE("write window: any disk is kept busy, and its queue stays short") {
  struct Disk {
    std::size_t bytes_per_ms;
    std::uint64_t sync_ms, max_wait_ms;
  };
  for (const Disk disk : {Disk{30'000, 2, 400}, Disk{150'000, 10, 800}, Disk{250'000, 2, 120},
                          Disk{1'000'000, 1, 120}}) {
    CAPTURE(disk.bytes_per_ms);
    const Outcome outcome = saturate(disk.bytes_per_ms, disk.sync_ms);
    CHECK(outcome.share_of_disk >= 0.9);
    CHECK(outcome.longest_wait_ms <= disk.max_wait_ms);
  }
}

TEST_CASE("write window: it opens for slow replicas, and closes again when it is not needed") {
  WriteWindow window(kMaxBytes);
  for (int tick = 0; tick < 50; ++tick) window.adjust({.requests_waited = true});
  CHECK(window.bytes() == kMaxBytes);
  for (int tick = 0; tick < 1'000; ++tick) window.adjust({});
  CHECK(window.bytes() == WriteWindow::kMinBytes);
}

}  // namespace
}  // namespace andyx::server::write_window_test
