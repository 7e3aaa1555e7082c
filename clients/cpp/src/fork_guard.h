// Detects that an object was inherited through fork(). The child has no copy of the client's thread
// and shares its sockets with the parent, so it must leave the object alone. Usable from any
// thread.
#pragma once

#include <pthread.h>

#include <atomic>
#include <cstdint>

#include "protocol/base/error.h"

namespace andyx::client {

class ForkGuard {
 public:
  ForkGuard() {
    [[maybe_unused]] static const int registered = pthread_atfork(
        nullptr, nullptr, [] { fork_count.fetch_add(1, std::memory_order_relaxed); });
  }

  // Makes no system call, unlike a comparison of process ids: every send() checks it.
  bool inherited() const { return fork_count.load(std::memory_order_relaxed) != forks_at_start_; }

  static std::unexpected<Error> error() {
    return fail(ErrorCode::kBadArgument,
                "this client was created before fork() and cannot be used in the child process",
                "Connect a new client in the child process, after fork().");
  }

 private:
  static inline std::atomic<std::uint32_t> fork_count{0};  // between the first process and this one
  const std::uint32_t forks_at_start_ = fork_count.load(std::memory_order_relaxed);
};

}  // namespace andyx::client
