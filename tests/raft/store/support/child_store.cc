#include "tests/raft/store/support/child_store.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "tests/raft/store/support/store_fixture.h"
#include "tests/spawn_self.h"

namespace andyx::raft::test {

int run_child_store(const std::string& directory) {
  auto store = RaftStore::open(options_at(directory));
  if (!store) return 2;
  for (Index index = (*store)->last_index() + 1; index < 1'000'000; ++index) {
    while ((*store)->queued_bytes() > 20'000) std::this_thread::yield();
    const Term term = 1 + index / 100;
    (*store)->write({.hard = HardState{.term = term, .vote = 1 + term % 3, .commit = index - 1},
                     .entries = {entry_at(index, term, 200)}},
                    [index] {
                      if (::write(STDOUT_FILENO, &index, sizeof index) != sizeof index) {
                        std::_Exit(4);
                      }
                    });
  }
  return 5;
}

Index kill_child_store_after(const std::string& directory, std::size_t count) {
  andyx::test::SecondProcess child({"--child-store", directory});
  Index last = 0;
  for (const Index index : child.kill_after<Index>(count)) last = std::max(last, index);
  return last;
}

}  // namespace andyx::raft::test
