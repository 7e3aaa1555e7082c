// Runs a scenario once to count its calls to the file system, and then again with a fault at each
// of their places. See "File fault sweep" in docs/internals/testing.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "protocol/base/error.h"

namespace andyx::test::sweep {

// Each run has its own process and an empty directory. It uses the functions below instead of
// doctest's assertions.
using Scenario = std::function<void(const std::string& directory, std::uint64_t seed)>;

// Fails the current test case if a run fails. ANDYX_SWEEP_RUNS replaces `sampled_runs`.
void sweep_file_faults(const Scenario& scenario, std::size_t sampled_runs);

// Ends the run with this failure unless the condition holds.
void expect(bool condition, const std::string& failure);

// Runs a step, which may fail because of the fault, but must not report corruption or a loss. A
// fault that has begun is then repaired, and a step that has failed is repeated.
void run_step(const std::string& name, const std::function<Status()>& step);

// Ends the run unless the condition becomes true.
void await(const std::string& what, const std::function<bool()>& condition);

// Copies the files as kill -9 would leave them, watches the copy from now on, and returns its path.
std::string continue_in_copy(const std::string& directory);

}  // namespace andyx::test::sweep
