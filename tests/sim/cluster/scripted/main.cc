// Runs the cases of a doctest program in the operator's process of one simulation.
#include <doctest/doctest.h>

#include "tests/seed.h"
#include "tests/sim/cluster/runtime/isolated_run.h"

int main(int argc, char** argv) {
  using namespace andyx::simulation;
  IsolatedRun cases(andyx::test::printed_seed(), false,
                    [&] { count("doctest-status", doctest::Context(argc, argv).run()); });
  const RunResult run = cases.wait();
  fmt::print("{}", run.output);
  return run.broken_rule.empty() && run.counters.at("doctest-status") == 0 ? 0 : 1;
}
