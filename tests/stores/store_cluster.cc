#include "tests/stores/store_cluster.h"

#include <doctest/doctest.h>

#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include "andyx/client.h"
#include "tests/integration/support/curl.h"

namespace andyx::server::test {

StoreCluster::StoreCluster(andyx::test::Words store_flags) : store_flags_(std::move(store_flags)) {
  for (const int id : kIds) prepare(id).start();
}

std::string StoreCluster::http_address(int id) const {
  return "127.0.0.1:" + std::to_string(http_ports_.at(static_cast<std::size_t>(id - 1)));
}

andyx::test::ServerProcess& StoreCluster::prepare(int id) {
  return nodes_.prepare(id, andyx::test::with(store_flags_, {"--http-listen", http_address(id)}));
}

void StoreCluster::restart_all() {
  for (const int id : kIds) prepare(id).launch();
  for (const int id : kIds) node(id).wait_ready();
}

void StoreCluster::kill_all() {
  for (const int id : kIds) node(id).kill_now();
}

void StoreCluster::stop_all() {
  for (const int id : kIds) REQUIRE(node(id).terminate());
}

void StoreCluster::create_tenant(const std::string& name, int id) {
  REQUIRE(andyx::test::wait_until([&] {
    andyx::test::Cli(node(id)).run({"tenant", "create", name});
    return has_tenant(name, id);
  }));
}

bool StoreCluster::has_tenant(const std::string& name, int id) {
  return andyx::test::Cli(node(id)).run({"tenant", "list"}).out.contains(name);
}

void StoreCluster::pass_many_snapshots(const std::function<std::uint64_t()>& store_version) {
  constexpr std::uint64_t kChanges = 3'000;
  constexpr int kWriters = 16;
  const std::uint64_t target = store_version() + kChanges;
  std::vector<std::jthread> writers;
  writers.reserve(kWriters);
  for (int number = 0; number < kWriters; ++number) {
    writers.emplace_back([number, address = node(1).address()](const std::stop_token& stop) {
      auto connected = client::Client::connect({.servers = {address}});
      if (!connected) return;
      const std::string tenant = "writer-" + std::to_string(number);
      (void)connected->admin().scopes().create(tenant);
      for (bool active = false; !stop.stop_requested(); active = !active)
        (void)connected->admin().scopes().activate(tenant, active);
    });
  }
  REQUIRE(andyx::test::wait_until([&] { return store_version() >= target; },
                                  4 * andyx::test::kGenerous));
  for (std::jthread& writer : writers) writer.request_stop();
}

std::size_t StoreCluster::count_in_logs(const std::string& text) {
  std::size_t count = 0;
  for (const int id : kIds) {
    for (const std::string& line : andyx::test::split_lines(node(id).log()))
      count += line.contains(text) ? 1U : 0U;
  }
  return count;
}

void StoreCluster::check_repairs(std::size_t expected) {
  const std::string metric = "\nandyx_metadata_store_repairs_total ";
  std::size_t counted = 0;
  for (const int id : kIds) {
    if (!node(id).running()) continue;
    const std::string metrics = andyx::test::ask_url(http_address(id) + "/metrics").body;
    REQUIRE(metrics.contains(metric));
    counted += std::stoul(metrics.substr(metrics.find(metric) + metric.size()));
  }
  CHECK(counted == expected);
  CHECK(count_in_logs("this node has repaired it") == expected);
}

std::string StoreCluster::await_repair_command(int id, const std::string& reason) {
  const std::string introduction = "its command is: ";
  std::string command;
  REQUIRE(andyx::test::wait_until([&] {
    for (const std::string& line : andyx::test::split_lines(node(id).log())) {
      // The last line may be incomplete.
      if (!line.contains(reason) || !line.contains(introduction) || !line.ends_with('"')) continue;
      command = line.substr(line.find(introduction) + introduction.size());
      command = command.substr(0, command.find('"'));
    }
    return !command.empty();
  }));
  return command;
}

}  // namespace andyx::server::test
