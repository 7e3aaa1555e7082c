// Why a node does not serve clients although its process is running: it is still starting, it is
// stalled, or it has found that it must not accept writes. Owned by the Node; usable from any
// thread.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <utility>

#include "protocol/base/error.h"

namespace andyx::server {

class ServiceHold {
 public:
  // Replaces any earlier reason.
  void hold(Error reason) {
    const std::lock_guard lock(mutex_);
    reason_ = std::move(reason);
    held_ = true;
  }
  void release() {
    const std::lock_guard lock(mutex_);
    reason_.reset();
    held_ = false;
  }
  // Adds a temporary reason that is independent of hold(), whose reason takes precedence.
  void suspend(Error reason) {
    const std::lock_guard lock(mutex_);
    suspension_ = std::move(reason);
    suspended_ = true;
  }
  void resume() {
    const std::lock_guard lock(mutex_);
    suspension_.reset();
    suspended_ = false;
  }
  bool suspended() const { return suspended_.load(std::memory_order_acquire); }
  // Returns nothing, without taking a lock, if the node serves clients.
  std::optional<Error> reason() const {
    if (!held_.load(std::memory_order_acquire) && !suspended()) return std::nullopt;
    const std::lock_guard lock(mutex_);
    return reason_ ? reason_ : suspension_;
  }

 private:
  mutable std::mutex mutex_;
  std::optional<Error> reason_, suspension_;
  std::atomic<bool> held_{false}, suspended_{false};
};

}  // namespace andyx::server
