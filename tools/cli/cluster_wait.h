// Paces the polling of a command that runs with --wait. One thread; lives as long as the command.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <string>
#include <thread>

#include "tools/cli/cluster_arguments.h"

namespace andyx::cli {

class ClusterWait {
 public:
  explicit ClusterWait(const Waiting& waiting) {
    if (waiting.timeout_ms)
      deadline_ = Clock::now() + std::chrono::milliseconds(*waiting.timeout_ms);
  }

  // Prints `progress` on standard error if it has changed, and sleeps until the next poll is due.
  // Returns false instead if --wait-timeout has expired.
  bool pause(const std::string& progress) {
    const auto now = Clock::now();
    if (now >= deadline_) {
      std::fputs("andyx-cli: stopped waiting, because --wait-timeout has expired\n", stderr);
      return false;
    }
    if (progress != printed_ && !progress.empty())
      std::fprintf(stderr, "andyx-cli: waiting: %s\n", progress.c_str());
    printed_ = progress;
    std::this_thread::sleep_until(std::min(now + kPollInterval, deadline_));
    return true;
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kPollInterval{250};

  Clock::time_point deadline_ = Clock::time_point::max();
  std::string printed_;
};

}  // namespace andyx::cli
