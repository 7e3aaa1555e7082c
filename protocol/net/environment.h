// Everything that makes a program nondeterministic, except for storage: clocks, random numbers,
// threads, event loops and sockets. The default is the operating system; a simulator provides its
// own. Most code uses it through the functions in loop.h, tcp.h, local.h and threads.h.
//
// Every thread has an environment, and passes it on to the threads that it starts. An environment
// must outlive them. All functions can be called on any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "protocol/net/loop.h"
#include "protocol/net/tcp.h"

namespace andyx::net {

enum class ThreadId : std::uintptr_t {};  // zero is no thread

inline constexpr std::int64_t kClockToleranceUs = 10'000'000;

struct ResourceUsage {
  std::uint64_t cpu_us = 0;  // of all threads
  std::uint64_t resident_bytes = 0;
};

class Environment {
 public:
  // Destroying it detaches the thread.
  class RunningThread {
   public:
    virtual ~RunningThread() = default;
    virtual ThreadId id() const = 0;
    virtual void join() = 0;
  };

  // A condition variable. A wait can end without a reason.
  class WaitQueue {
   public:
    virtual ~WaitQueue() = default;
    virtual void wait(std::unique_lock<std::mutex>& lock,
                      std::optional<std::chrono::nanoseconds> timeout) = 0;
    virtual void notify_one() = 0;
    virtual void notify_all() = 0;
  };

  virtual ~Environment() = default;

  virtual std::int64_t wall_time_us() = 0;
  virtual std::uint64_t monotonic_ns() = 0;
  virtual std::uint64_t boottime_ns() = 0;
  virtual std::uint64_t thread_cpu_ns() = 0;
  virtual ResourceUsage usage() = 0;
  // Returns 64 random bits, for ids and seeds. Keys and nonces come from auth/crypto.h instead.
  virtual std::uint64_t random() = 0;

  // A name has at most 15 bytes. If it is empty, the thread inherits the caller's.
  virtual std::unique_ptr<RunningThread> start_thread(const std::string& name, Task run) = 0;
  virtual ThreadId current_thread() = 0;
  virtual void sleep_for(std::chrono::nanoseconds duration) = 0;
  virtual std::unique_ptr<WaitQueue> create_wait_queue() = 0;

  // These work like the functions in loop.h, tcp.h and local.h. Loops and sockets can be used only
  // in the environment that created them.
  virtual Result<std::unique_ptr<Loop>> create_loop(std::uint32_t mailbox_messages) = 0;
  virtual Result<AddressClaim> claim_address(const Address& address) = 0;
  virtual Result<std::unique_ptr<Listener>> listen(Loop& loop, const Address& address,
                                                   OnAccept on_accept) = 0;
  virtual Result<std::unique_ptr<Listener>> listen_to_owner(Loop& loop, const std::string& path,
                                                            OnAccept on_accept) = 0;
  virtual std::unique_ptr<Connecting> connect(Loop& loop, const Address& address,
                                              std::uint32_t timeout_ms, OnConnected done) = 0;
  virtual Result<std::pair<LooseConnection, LooseConnection>> loose_pair() = 0;
  // Owns the socket only if it succeeds.
  virtual Result<std::unique_ptr<Connection>> take_over(Loop& loop, int socket,
                                                        SharedBytes unread) = 0;
  virtual void close_socket(int socket) = 0;

  // The time that a cluster has agreed on minus the boot time, or 0 if there is none. While this
  // wall clock is more than kClockToleranceUs off, net::wall_time_us() returns the agreed time.
  std::atomic<std::int64_t> agreed_clock_offset_us{0};
};

// Returns the environment of the calling thread.
Environment& environment();
// Replaces it. An implementation of start_thread() does this before it runs a thread's code.
void set_environment(Environment& replacement);

}  // namespace andyx::net
