// Runs the cases, or one of the child processes that they start.
#include <doctest/doctest.h>

#include <string_view>

#include "tests/raft/host/voter_process.h"
#include "tests/raft/store/support/child_store.h"

int main(int argc, char** argv) {
  if (argc == 3 && std::string_view(argv[1]) == "--child-store") {
    return andyx::raft::test::run_child_store(argv[2]);
  }
  if (argc > 2 && std::string_view(argv[1]) == "--voter") {
    return andyx::raft::run_voter({argv + 2, argv + argc});
  }
  return doctest::Context(argc, argv).run();
}
