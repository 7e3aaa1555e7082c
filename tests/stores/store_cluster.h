// Three nodes on a metadata store, for the tests of its repair. One thread.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>

#include "tests/integration/support/three_nodes.h"

namespace andyx::server::test {

class StoreCluster {
 public:
  static constexpr std::array kIds{1, 2, 3};

  explicit StoreCluster(andyx::test::Words store_flags);  // starts the nodes

  andyx::test::ServerProcess& node(int id) { return nodes_.node(id); }
  void restart_all();  // which must not be running; this clears their logs and counters
  void kill_all();
  void stop_all();

  // Waits until the node has created the tenant.
  void create_tenant(const std::string& name, int id = 1);
  bool has_tenant(const std::string& name, int id = 1);
  // Changes the metadata until the store's version has grown by several snapshots, and by more than
  // the entries that a node keeps.
  void pass_many_snapshots(const std::function<std::uint64_t()>& store_version);

  std::size_t count_in_logs(const std::string& text);
  // Checks that the logs of all nodes, and the counters of those that run, report this many
  // repairs.
  void check_repairs(std::size_t expected);
  // Waits until the node logs a command for a manual repair after `reason`, and returns it.
  std::string await_repair_command(int id, const std::string& reason);

 private:
  andyx::test::ServerProcess& prepare(int id);
  std::string http_address(int id) const;

  andyx::test::Words store_flags_;
  andyx::test::ThreeNodes nodes_;
  std::array<std::uint16_t, 3> http_ports_{andyx::test::free_port(), andyx::test::free_port(),
                                           andyx::test::free_port()};
};

}  // namespace andyx::server::test
