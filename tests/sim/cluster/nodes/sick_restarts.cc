#include <algorithm>

#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/running_jobs.h"
#include "tests/sim/cluster/nodes/watched_writes.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

std::vector<Machine*> members_except(const Fault& fault, Machine& victim) {
  std::vector<Machine*> others = shuffled_members(fault);
  std::erase(others, &victim);
  return others;
}

// Returns a filter that cuts the node off from the other nodes, but not from the clients.
network::Filter wall_around(const Machine& victim, const std::vector<Machine*>& others) {
  network::Filter filter{.host = victim.host()};
  for (const Machine* other : others) filter.peers.push_back(other->host());
  return filter;
}

Machine& controller_or(const Fault& fault, Machine& fallback) {
  Machine* const controller = fault.cluster.controller();
  return controller == nullptr ? fallback : *controller;
}

void slow_down_disks(const Machine& victim, Time longest) {
  victim.disk().slow_down(longest);
  for (const auto& disk : victim.disk().additional()) disk->slow_down(longest);
}

}  // namespace

bool restart_while_sick(const Fault& fault) {
  enum Ailment : std::uint8_t { kNetwork, kDisks, kFirewall };
  Rng& rng = fault.rng;
  const auto ailment = rng.pick<Ailment>({kNetwork, kNetwork, kDisks, kFirewall});
  WatchedWrites writes(fault, {});
  Machine& victim = fault.victim();
  const WatchedWrites::Nodes suspects{victim.id()};
  const std::vector<Machine*> others = members_except(fault, victim);
  RunningJobs jobs(fault, victim);
  if (ailment == kNetwork) {
    milestone("{}: node {} has a slow network", fault.name, victim.id());
    network::set_delay(victim.host(), network::kEveryHost, rng.between(150 * kMs, 400 * kMs));
  } else if (ailment == kDisks) {
    milestone("{}: node {} has slow disks", fault.name, victim.id());
    slow_down_disks(victim, rng.between(600 * kMs, 1'200 * kMs));
  } else {
    milestone("{}: node {} accepts no other node on the native port", fault.name, victim.id());
    network::Filter filter = wall_around(victim, others);
    filter.port = kNodeNativePort;
    filter.outgoing = false;
    network::set_filters({filter});
  }
  const auto is_demoted = [&] {
    return fault.cluster.image()->find_node(victim.id())->is_demoted();
  };
  if (!writes.watch(WatchedWrites::kFastWithin, suspects, is_demoted))
    violation("sick-node-not-demoted", "node {} counts as healthy", victim.id());
  // An unreachable node is starting after its restart, and is demoted a moment later.
  if (ailment != kFirewall) writes.require_demotion(victim.id());
  for (auto restarts = rng.between(1, 3); restarts > 0; --restarts) {
    writes.watch(rng.below(8 * kSecond), suspects);
    writes.restart(
        *rng.pick<Machine*>({&victim, rng.pick(others), &controller_or(fault, *others.front())}),
        suspects);
  }
  writes.watch(WatchedWrites::kFastWithin, suspects);
  writes.require_demotion(victim.id());
  writes.require_calm(suspects);
  WatchedWrites::require_blame(suspects, *others.front());
  writes.require_verdicts(suspects, 1, *others.front());
  network::set_filters({});
  network::set_delay(victim.host(), network::kEveryHost, 0);
  slow_down_disks(victim, 0);
  jobs.finish();
  return writes.finish();
}

bool cut_off_queue(const Fault& fault) {
  enum Complication : std::uint8_t { kNone, kStrandedWorker, kRestart };
  Rng& rng = fault.rng;
  const auto complication = rng.pick<Complication>({kNone, kNone, kStrandedWorker, kRestart});
  fault.clients.set_idle(true);
  RunningJobs jobs(fault, fault.victim());
  sleep(rng.between(kSecond, 8 * kSecond));
  Machine& main = jobs.main();
  const std::vector<Machine*> others = members_except(fault, main);
  milestone("{}: only clients reach node {}{}", fault.name, main.id(),
            &main == fault.cluster.controller() ? " (the controller)" : "");
  std::vector<network::Filter> filters{wall_around(main, others)};
  if (complication == kNone) jobs.require_locks();
  if (complication == kStrandedWorker) {
    filters.push_back({.host = jobs.busy_worker(), .peers = filters.front().peers});
    milestone("{} reaches only that node", filters.back().host);
  }
  network::set_filters(filters);
  // A worker that has never known the former main is the first to get the jobs again.
  sleep(rng.below(4 * kSecond));
  jobs.add_worker(*others.front());
  if (complication == kRestart) {
    sleep(rng.below(8 * kSecond));
    Machine& restarted = *rng.pick<Machine*>({&main, others.back(), &controller_or(fault, main)});
    milestone("kill node {}", restarted.id());
    restarted.kill();
    sleep(rng.below(2 * kSecond));
    restarted.release();
  }
  sleep(rng.between(5 * kSecond, 30 * kSecond));
  milestone("{} ends", fault.name);
  network::set_filters({});
  fault.cluster.disturb();
  fault.cluster.await_replicas();
  sleep(10 * kSecond);  // in which the former main can get the queue back
  jobs.finish();
  fault.clients.set_idle(false);
  return true;
}

}  // namespace andyx::simulation
