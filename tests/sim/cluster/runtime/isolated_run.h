// Runs one seed in a child process, so that it starts from a clean state and can crash or leak.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>

#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {

struct RunResult {
  std::uint64_t seed = 0;
  std::string broken_rule;  // empty if the run has passed
  std::string output;
  std::uint64_t trace = 0;
  double simulated_seconds = 0, cpu_seconds = 0;
  Counters counters;
};

class IsolatedRun {
 public:
  // Starts run_simulation() in an empty working directory. Throws std::system_error.
  IsolatedRun(std::uint64_t seed, bool verbose, const std::function<void()>& main);
  // Must be called once. Removes the directory.
  RunResult wait();

 private:
  std::uint64_t seed_;
  std::filesystem::path directory_;
  pid_t child_ = 0;
};

}  // namespace andyx::simulation
