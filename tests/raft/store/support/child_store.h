// A process that writes to a store until it is killed, and says on a pipe what was done.
#pragma once

#include <cstddef>
#include <string>

#include "raft/core/types.h"

namespace andyx::raft::test {

// What main() does in the child: entry i has term 1 + i / 100, and the vote of its term is 1 + term
// % 3.
int run_child_store(const std::string& directory);

// Starts the child, kills it after `count` writes, and returns the last index that it reported.
Index kill_child_store_after(const std::string& directory, std::size_t count);

}  // namespace andyx::raft::test
