// Runs calls to a file system on threads of their own, so that a caller can leave one that hangs.
// Nothing can interrupt a system call on a hung mount, so its thread stays until the call returns.
//
// Thread: any but a loop, concurrently. A call inherits the priority of its caller.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>

#include "protocol/base/error.h"
#include "protocol/net/threads.h"

namespace andyx::server::objects {

class CallProgress {
 public:
  // Restarts the call's timeout. Returns false if the call should stop.
  bool advance() {
    advanced_ = net::steady_now();
    return !is_stopped_;
  }

 private:
  friend class DetachedCalls;
  std::atomic<net::Instant> advanced_{net::steady_now()};
  std::atomic<bool> is_stopped_ = false;
};

class DetachedCalls {
 public:
  // While this many calls hang, new ones fail immediately. So do new writes while the hanging ones
  // hold this much memory. Each caller that was already waiting can add one more.
  static constexpr std::size_t kMaxHungCalls = 32, kMaxHungBytes = 64 << 20;

  // `subject` names the file system in errors.
  DetachedCalls(std::string subject, std::chrono::milliseconds timeout);

  // Waits until `call` returns, or fails if it makes no progress for the timeout. The call can
  // outlive its caller and this object, so it must own all that it uses, which is `held_bytes`.
  Status run(std::size_t held_bytes, std::function<void(CallProgress&)> call);
  // Makes calls in progress fail within a second, and later ones immediately.
  void cancel();

 private:
  struct Shared;
  struct Call;

  const std::string subject_;
  const std::chrono::milliseconds timeout_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace andyx::server::objects
