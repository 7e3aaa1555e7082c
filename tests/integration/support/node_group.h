// Nodes of one cluster, each a process, that get to know each other by configuration alone.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"
#include "tests/integration/support/server_process.h"

namespace andyx::test {

class NodeGroup {
 public:
  explicit NodeGroup(std::size_t size = 0) {
    while (nodes_.size() < size) add("");
  }

  // The first begins the cluster, the others join it. Their ids count from 1. Without `roles`, the
  // node has the default ones.
  ServerProcess& add(const std::string& roles, std::vector<std::string> flags = {}) {
    flags.insert(flags.end(), {"--node-id", std::to_string(nodes_.size() + 1)});
    if (!roles.empty()) flags.insert(flags.end(), {"--roles", roles});
    if (!nodes_.empty()) flags.insert(flags.end(), {"--join", nodes_.front()->address()});
    nodes_.push_back(std::make_unique<ServerProcess>(ServerOptions{.flags = std::move(flags)}));
    nodes_.back()->start();
    return *nodes_.back();
  }
  ServerProcess& node(NodeId id) { return *nodes_.at(id - 1); }

 private:
  std::vector<std::unique_ptr<ServerProcess>> nodes_;
};

}  // namespace andyx::test
