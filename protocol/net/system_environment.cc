#include "protocol/net/system_environment.h"

#include <pthread.h>
#include <unistd.h>

#include <condition_variable>
#include <ctime>
#include <fstream>
#include <random>
#include <thread>

namespace andyx::net {
namespace {

std::uint64_t nanoseconds_of(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 1'000'000'000 +
         static_cast<std::uint64_t>(now.tv_nsec);
}

class SystemThread final : public Environment::RunningThread {
 public:
  SystemThread(const std::string& name, Task run)
      : thread_(std::move(run)), id_(ThreadId{thread_.native_handle()}) {
    if (!name.empty()) pthread_setname_np(thread_.native_handle(), name.c_str());
  }
  ~SystemThread() override {
    if (thread_.joinable()) thread_.detach();
  }
  ThreadId id() const override { return id_; }
  void join() override { thread_.join(); }

 private:
  std::thread thread_;
  ThreadId id_;
};

class SystemWaitQueue final : public Environment::WaitQueue {
 public:
  void wait(std::unique_lock<std::mutex>& lock,
            std::optional<std::chrono::nanoseconds> timeout) override {
    // NOLINTBEGIN(bugprone-spuriously-wake-up-functions): Condition has the loop.
    if (timeout)
      condition_.wait_for(lock, *timeout);
    else
      condition_.wait(lock);
    // NOLINTEND(bugprone-spuriously-wake-up-functions)
  }
  void notify_one() override { condition_.notify_one(); }
  void notify_all() override { condition_.notify_all(); }

 private:
  std::condition_variable condition_;
};

}  // namespace

std::int64_t SystemEnvironment::wall_time_us() {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  return std::int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1'000;
}

std::uint64_t SystemEnvironment::monotonic_ns() { return nanoseconds_of(CLOCK_MONOTONIC); }

std::uint64_t SystemEnvironment::boottime_ns() { return nanoseconds_of(CLOCK_BOOTTIME); }

std::uint64_t SystemEnvironment::thread_cpu_ns() { return nanoseconds_of(CLOCK_THREAD_CPUTIME_ID); }

ResourceUsage SystemEnvironment::usage() {
  std::uint64_t total_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  return {.cpu_us = nanoseconds_of(CLOCK_PROCESS_CPUTIME_ID) / 1'000,
          .resident_bytes = resident_pages * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE))};
}

std::uint64_t SystemEnvironment::random() {
  if (std::uint64_t bits = 0; getentropy(&bits, sizeof bits) == 0) return bits;
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

std::unique_ptr<Environment::RunningThread> SystemEnvironment::start_thread(const std::string& name,
                                                                            Task run) {
  return std::make_unique<SystemThread>(name, std::move(run));
}

ThreadId SystemEnvironment::current_thread() { return ThreadId{pthread_self()}; }

void SystemEnvironment::sleep_for(std::chrono::nanoseconds duration) {
  std::this_thread::sleep_for(duration);
}

std::unique_ptr<Environment::WaitQueue> SystemEnvironment::create_wait_queue() {
  return std::make_unique<SystemWaitQueue>();
}

void SystemEnvironment::close_socket(int socket) { ::close(socket); }

}  // namespace andyx::net
