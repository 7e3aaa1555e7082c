// Waiting for a cluster to become stable after a start or a change. Any thread.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>

#include "tests/integration/support/cli.h"

namespace andyx::test {

struct ClusterSize {
  std::size_t nodes = 3;
  std::size_t voters = 3;  // 0 if the metadata is in a database
};

// Judges the JSON output of `andyx-cli cluster status`.
inline bool is_settled(const Json& status, ClusterSize size) {
  const auto is_current = [&](const Json& node) {
    return node.at("version") == status.at("version");
  };
  return status.at("status") == "online" && status.at("nodes").size() == size.nodes &&
         status.at("voters").size() == size.voters && status.at("without_main") == 0 &&
         status.at("under_replicated") == 0 && std::ranges::all_of(status.at("nodes"), is_current);
}

// Waits until all nodes have the same metadata version, all voters have joined, and every partition
// has a main and a full in-sync set. Ends the test case with a failure if that takes too long.
inline void settle(const Cli& cli, ClusterSize size = {}) {
  CommandResult last;
  const bool settled = wait_until([&] {
    last = cli.run({"--output", "json", "cluster", "status"});
    return last.exit_code == kDone && is_settled(Json::parse(last.out), size);
  });
  REQUIRE_MESSAGE(settled, "the cluster did not settle: ", last.out, last.err);
}

}  // namespace andyx::test
