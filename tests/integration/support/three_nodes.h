// Three nodes that keep their data directories and ports when they are started with other flags.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"

namespace andyx::test {

using Words = std::vector<std::string>;

inline Words with(Words words, const Words& more) {
  words.insert(words.end(), more.begin(), more.end());
  return words;
}

class ThreeNodes {
 public:
  ThreeNodes() {
    for (std::uint16_t& port : ports_) port = free_port();
  }

  // Not started yet. The others join node 1. `program` is as in ServerOptions.
  ServerProcess& prepare(int id, const Words& flags, const std::string& program = {}) {
    const auto i = static_cast<std::size_t>(id - 1);
    Words all = with({"--node-id", std::to_string(id)}, flags);
    if (id > 1) all = with(all, {"--join", "127.0.0.1:" + std::to_string(ports_[0])});
    nodes_[i].reset();
    nodes_[i] = std::make_unique<ServerProcess>(ServerOptions{
        .flags = all, .data_dir = directories_[i].path(), .port = ports_[i], .program = program});
    return *nodes_[i];
  }
  void start(int id, const Words& flags) { prepare(id, flags).start(); }
  void restart(int id, const Words& flags) {
    REQUIRE(node(id).terminate() == 0);
    start(id, flags);
  }
  // Does nothing if the node is not running.
  void stop(int id) {
    const auto& process = nodes_[static_cast<std::size_t>(id - 1)];
    if (process && process->running()) REQUIRE(process->terminate() == 0);
  }
  ServerProcess& node(int id) { return *nodes_[static_cast<std::size_t>(id - 1)]; }

 private:
  TempDir directories_[3];
  std::uint16_t ports_[3] = {};
  std::unique_ptr<ServerProcess> nodes_[3];
};

}  // namespace andyx::test
