// Detects that a node has stopped applying metadata although the controller has more. A node that
// makes slow progress is not stalled, and a node without a controller does not become stalled.
// Pure; owned by the control loop.
#pragma once

#include <cstdint>
#include <optional>

#include "server/core/metadata/image.h"

namespace andyx::server {

class MetadataProgress {
 public:
  explicit MetadataProgress(std::uint64_t limit_ms) : limit_ms_(limit_ms) {}

  void applied(Position position) {
    if (position <= applied_) return;
    applied_ = position;
    behind_since_ms_.reset();
    stalled_ = false;
  }

  // Records the controller's position from a response to a heartbeat.
  void controller_has(Position tail, std::uint64_t now_ms) {
    if (tail <= applied_) return;
    // After a pause of this process or a time without a controller, the node gets time to catch up.
    if (!behind_since_ms_ || now_ms - heard_ms_ > limit_ms_ / 2) behind_since_ms_ = now_ms;
    heard_ms_ = now_ms;
    if (now_ms - *behind_since_ms_ >= limit_ms_) stalled_ = true;
  }

  bool stalled() const { return stalled_; }
  // Returns whether it has applied nothing for a fifth of the limit, although there is more.
  bool lags() const { return behind_since_ms_ && heard_ms_ - *behind_since_ms_ >= limit_ms_ / 5; }

 private:
  const std::uint64_t limit_ms_;
  Position applied_ = 0;
  std::optional<std::uint64_t> behind_since_ms_;
  std::uint64_t heard_ms_ = 0;
  bool stalled_ = false;
};

}  // namespace andyx::server
