#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>

#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/node.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/watched_writes.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

constexpr const char* kOldAddress = "its old address";

bool is_safe_to_stop(client::Admin& admin, const Machine& node) {
  const auto advice = admin.safe_to_stop(node.id());
  return advice && advice->safe;
}

// Returns a description of the rule that it has installed.
std::string filter_traffic(Rng& rng, Machine& victim, std::uint16_t raft_port,
                           const std::vector<std::string>& other_nodes) {
  network::Filter filter{.host = victim.host(), .peers = other_nodes};
  std::string text;
  switch (rng.below(4)) {
    case 0:
      filter.max_bytes = 1'400;
      text = "large packets";
      break;
    case 1:
      filter.port = raft_port;
      text = "the Raft port";
      break;
    case 2:
      // The other nodes still resolve its name to the address that it had before its restart.
      filter.outgoing = false;
      filter.spares_established = true;
      victim.stop();
      network::set_filters({filter});
      victim.release();
      return kOldAddress;
    default:
      filter.port = rng.one_in(2) ? 0 : kNodeNativePort;
      (rng.one_in(3) ? filter.incoming : filter.outgoing) = false;
      filter.rejects = rng.one_in(2);
      text = fmt::format("{} {} connections to port {}", filter.rejects ? "rejected" : "dropped",
                         filter.incoming ? "incoming" : "outgoing", filter.port);
      if (filter.incoming && rng.one_in(2)) filter.peers.clear();  // which includes the clients
  }
  network::set_filters({filter});
  return text;
}

// A disk without a watched replica, such as a drained one, would delay no write.
Disk& find_watched_disk(const Fault& fault, const Machine& victim) {
  const auto topic = fault.cluster.image()->topic_named(WatchedWrites::kTopic).value();
  for (const server::PartitionRecord& record : topic->partitions()) {
    if (server::holds(record.replicas, victim.id()))
      return victim.disk().holder_of(server::data_log(record.partition_id));
  }
  return victim.disk();
}

std::string slow_down_node(const Fault& fault, const Machine& victim) {
  Rng& rng = fault.rng;
  switch (rng.below(3)) {
    case 0:
      set_scheduling_delays(1, rng.between(300 * kMs, 500 * kMs), victim.process());
      return "slow threads";
    case 1:
      network::set_delay(victim.host(), network::kEveryHost, rng.between(200 * kMs, 600 * kMs));
      return "a slow network";
    default:
      Disk& disk = find_watched_disk(fault, victim);
      disk.slow_down(rng.between(600 * kMs, 3 * kSecond));
      return "the slow disk " + disk.directory();
  }
}

void cure(const Machine& victim) {
  network::set_filters({});
  network::set_delay(victim.host(), network::kEveryHost, 0);
  set_scheduling_delays(0, 0);
  victim.disk().heal();
  for (const auto& disk : victim.disk().additional()) disk->heal();
}

// Each outage may pause the writes, until the node has proved to be unstable.
void flap(WatchedWrites& writes, Rng& rng, const Machine& victim) {
  const Time down = rng.between(3 * kSecond, 4 * kSecond),
             up = rng.between(3 * kSecond, 9 * kSecond);
  milestone("sick-node: node {} is offline for {} ms after every {} ms", victim.id(), down / kMs,
            up / kMs);
  for (int outage = 0; outage < 4; ++outage) {
    network::set_filters({{.host = victim.host()}});
    writes.watch(down, {victim.id()});
    network::set_filters({});
    writes.watch(up, {victim.id()});
  }
}

}  // namespace

bool make_node_sick(const Fault& fault) {
  WatchedWrites writes(fault, {});
  Machine& victim = fault.victim();
  std::vector<Machine*> others = shuffled_members(fault);
  std::erase(others, &victim);
  std::vector<std::string> hosts;
  hosts.reserve(others.size());
  for (const Machine* other : others) hosts.push_back(other->host());
  const std::uint16_t raft_port = fault.cluster.image()->find_node(victim.id())->peer_port;

  if (fault.rng.one_in(6)) {
    flap(writes, fault.rng, victim);
    WatchedWrites::require_blame({victim.id()}, *others.front());
    return writes.finish();
  }
  const bool is_filtered = !fault.rng.one_in(3), is_slow = !is_filtered || fault.rng.one_in(4);
  std::vector<std::string> ailments;
  if (is_filtered) ailments.push_back(filter_traffic(fault.rng, victim, raft_port, hosts));
  if (is_slow && victim.node() != nullptr) ailments.push_back(slow_down_node(fault, victim));
  milestone("{}: node {}{}: {}", fault.name, victim.id(),
            &victim == fault.cluster.controller() ? " (the controller)" : "",
            fmt::to_string(fmt::join(ailments, ", ")));
  const auto reports = std::make_shared<int>(0);
  on_server_log([reports](std::string_view line) {
    *reports += line.contains("a problem has begun problem=no_controller") ? 1 : 0;
  });
  writes.watch(WatchedWrites::kFastWithin, {victim.id()});
  if (ailments.front() == kOldAddress && *reports > 0)
    violation("false-no-controller", "a controller accepts the heartbeats of every node");
  writes.require_calm({victim.id()});
  WatchedWrites::require_blame({victim.id()}, *others.front());
  if (Machine& stopped = fault.rng.one_in(2) ? victim : *others.back();
      is_safe_to_stop(writes.admin(), stopped)) {
    milestone("stop node {}, which is safe to stop", stopped.id());
    if (&stopped == &victim) set_scheduling_delays(0, 0);
    stopped.kill();
    writes.watch(12 * kSecond, {victim.id()});
    stopped.release();
  }
  cure(victim);
  return writes.finish();
}

bool slow_down_all_nodes(const Fault& fault) {
  WatchedWrites writes(fault, {});
  const Time longest = fault.rng.between(100 * kMs, 600 * kMs);
  milestone("{}: all disks by up to {} ms", fault.name, longest / kMs);
  for (const Machine* member : fault.cluster.members()) member->disk().slow_down(longest);
  writes.watch(WatchedWrites::kFastWithin, {});
  for (const Machine* member : fault.cluster.members()) member->disk().heal();
  return writes.finish();
}

}  // namespace andyx::simulation
