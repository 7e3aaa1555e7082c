#include "tests/sim/cluster/nodes/faults.h"

#include <array>

#include "protocol/net/threads.h"
#include "server/app/metadata_recovery.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/replica/partition.h"
#include "tests/sim/cluster/disk/objects.h"
#include "tests/sim/cluster/kafka/main_probe.h"
#include "tests/sim/cluster/nodes/damaged_object.h"
#include "tests/sim/cluster/nodes/disaster.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/total_corruption.h"
#include "tests/sim/cluster/nodes/user.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {

Machine& Fault::victim() const {
  if (Machine* controller = cluster.controller(); controller != nullptr && rng.one_in(3))
    return *controller;
  std::vector<Machine*> candidates = cluster.members();
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (!topic.internal() && record.main != 0)
        candidates.push_back(&cluster.machine(record.main));
    }
  }
  return *rng.pick(candidates);
}

void Fault::hold(std::string_view target, Time longest) const {
  if (is_lasting) {
    milestone("{}: {}", name, target);
    sleep(8 * kSecond);  // until work that was in flight cannot pass for progress
    clients.await_progress(false);
    admin.change_metadata();
    return milestone("{} ends", name);
  }
  const Time duration = rng.between(kMs, rng.one_in(3) ? longest / 10 : longest);
  milestone("{}: {} for {} ms", name, target, duration / kMs);
  sleep(duration);
  note("{} ends: {}", name, target);
}

std::vector<Machine*> shuffled_members(const Fault& fault) {
  std::vector<Machine*> members = fault.cluster.members();
  for (std::size_t i = 1; i < members.size(); ++i)
    std::swap(members[i], members[fault.rng.below(i + 1)]);
  return members;
}

bool can_lose_disk(Cluster& cluster) {
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (record.in_sync.size() < 3) return false;
    }
  }
  return true;
}

bool commits_on_two_disks(Cluster& cluster) {
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (record.min_in_sync < 2) return false;
    }
  }
  return can_lose_disk(cluster);
}

std::function<void()> snapshot_one_disk(const Machine& node, Rng& rng) {
  const auto& additional = node.disk().additional();
  Disk& disk = additional.empty() || rng.one_in(2) ? node.disk() : *rng.pick(additional);
  return disk.snapshot(Disk::Extent::kShard);
}

namespace {

using network::kEveryHost;
using Routes = std::vector<std::pair<std::string, std::string>>;

// ---- Processes

template <void (Machine::*kEnd)()>
bool take_down(const Fault& fault) {
  Machine& victim = fault.victim();
  note("{} begins: {}", fault.name, victim.host());
  (victim.*kEnd)();
  fault.hold(victim.host(), 4 * kSecond);
  victim.release();
  return true;
}

bool cut_all_power(const Fault& fault) {
  const std::vector<Machine*> members = shuffled_members(fault);
  for (Machine* member : members) member->cut_power();
  fault.hold("all nodes", kSecond);
  for (Machine* member : members) {
    member->release();
    sleep(fault.rng.below(kSecond));
  }
  return true;
}

// The last node is alone in its in-sync sets for a while, and the others then continue without it.
bool shut_down_in_turn(const Fault& fault) {
  std::vector<Machine*> members = shuffled_members(fault);
  for (Machine* member : members) {
    milestone("{}: {}", fault.name, member->host());
    member->stop();
    sleep(fault.rng.between(500 * kMs, 4 * kSecond));
  }
  Machine* const last = members.back();
  members.pop_back();
  // The first one lacks the most, and may be slow to catch up.
  if (fault.rng.one_in(2)) members.front()->disk().slow_down(400 * kMs);
  for (Machine* member : members) member->release();
  sleep(5 * kSecond);
  members.front()->disk().heal();
  fault.hold("only " + last->host());
  last->release();
  return true;
}

// Hits a node while it takes over a partition.
bool kill_next_main(const Fault& fault) {
  const auto earlier = fault.cluster.image();
  NodeId elected = 0;
  const auto has_election = [&] {
    const auto image = fault.cluster.image();
    if (image == earlier) return false;
    for (const server::Topic& topic : image->topics_by_id) {
      for (const server::PartitionRecord& record : topic.partitions()) {
        const auto* const was = earlier->find_partition(topic.id, record.index);
        if (was != nullptr && was->main != record.main) elected = record.main;
      }
    }
    return elected != 0;
  };
  if (!eventually(5 * kSecond, has_election)) return false;
  Machine& victim = fault.cluster.machine(elected);
  victim.kill();
  fault.hold(victim.host(), 4 * kSecond);
  victim.release();
  return true;
}

bool pause_machine(const Fault& fault, const Machine& victim) {
  Process* const process = victim.process();
  if (process == nullptr || process->is_paused()) return false;
  process->pause();
  fault.hold(process->host());
  process->resume();
  return true;
}

bool pause_node(const Fault& fault) { return pause_machine(fault, fault.victim()); }

bool delay_threads(const Fault& fault) {
  set_scheduling_delays(fault.rng.between(3, 50), fault.rng.between(kMs, 200 * kMs));
  fault.hold("all hosts");
  set_scheduling_delays(0, 0);
  return true;
}

bool misadjust_clock(const Fault& fault) {
  Process* const process = fault.victim().process();
  if (process == nullptr) return false;
  const auto error_ms = static_cast<std::int64_t>(fault.rng.below(201)) - 100;
  process->set_wall_clock_error_us(error_ms * 1'000);
  fault.hold(fmt::format("{} by {} ms", process->host(), error_ms));
  process->set_wall_clock_error_us(0);
  return true;
}

// The checkers allow for no error here, because the other nodes outvote this clock.
bool set_wrong_clock(const Fault& fault) {
  Process* const process = fault.victim().process();
  if (process == nullptr || fault.cluster.members().size() < 3) return false;
  sleep(kSecond);  // until a node that has just started has compared its clock
  const auto hours =
      static_cast<std::int64_t>(fault.rng.between(1, 9'000)) * (fault.rng.one_in(3) ? -1 : 1);
  process->set_wall_clock_error_us(hours * 3'600'000'000);
  fault.hold(fmt::format("{} by {} hours", process->host(), hours), 15 * kSecond);
  process->set_wall_clock_error_us(0);
  return true;
}

bool stop_for_days(const Fault& fault) {
  const Time days = fault.rng.between(1, 40);
  const std::vector<Machine*> members = shuffled_members(fault);
  fault.clients.set_idle(true);
  sleep(30 * kSecond);
  for (Machine* member : members) member->stop();
  milestone("{}: {} days", fault.name, days);
  advance_wall_clocks(days * 86'400 * kSecond);
  for (Machine* member : members) member->release();
  sleep(60 * kSecond);
  fault.clients.set_idle(false);
  return true;
}

bool idle_for_days(const Fault& fault) {
  const Time days = fault.rng.between(1, 10);
  milestone("idle for {} days", days);
  fault.clients.set_idle(true);
  sleep(30 * kSecond);
  advance_wall_clocks(days * 86'400 * kSecond);
  sleep(limits::kIdleTimeoutMs * kMs - 20 * kSecond);
  milestone("idleness ends");
  fault.clients.set_idle(false);
  return true;
}

// ---- The network

// A route leads away from the victim.
enum class Blocked : std::uint8_t { kOutgoing, kIncoming, kBoth };

Blocked draw_direction(Rng& rng) {
  return rng.one_in(2) ? Blocked::kBoth : static_cast<Blocked>(rng.below(2));
}

bool block_routes(const Fault& fault, const Routes& routes, Blocked direction) {
  constexpr std::array kArrows{"->", "<-", "<->"};
  Routes blocked;
  std::string text;
  for (const auto& [from, to] : routes) {
    if (direction != Blocked::kIncoming) blocked.emplace_back(from, to);
    if (direction != Blocked::kOutgoing) blocked.emplace_back(to, from);
    text += fmt::format("{}{} {} {}", text.empty() ? "" : ", ", from,
                        kArrows.at(std::to_underlying(direction)), to);
  }
  if (blocked.empty()) return false;
  for (const auto& [from, to] : blocked) network::block(from, to);
  fault.hold(text);
  for (const auto& [from, to] : blocked) network::unblock(from, to);
  return true;
}

template <Blocked kDirection>
bool isolate_node(const Fault& fault) {
  return block_routes(fault, {{fault.victim().host(), kEveryHost}}, kDirection);
}

Routes routes_to_members(const Fault& fault, const Machine& victim) {
  Routes routes;
  for (const Machine* other : fault.cluster.members()) {
    if (other != &victim) routes.emplace_back(victim.host(), other->host());
  }
  return routes;
}

// The clients still reach the victim.
bool cut_off(const Fault& fault, const Machine& victim) {
  return block_routes(fault, routes_to_members(fault, victim), draw_direction(fault.rng));
}

bool cut_from_nodes(const Fault& fault) { return cut_off(fault, fault.victim()); }

bool cut_pair(const Fault& fault) {
  const Machine& victim = fault.victim();
  std::vector<Machine*> others = fault.cluster.members();
  std::erase(others, &victim);
  return block_routes(fault, {{victim.host(), fault.rng.pick(others)->host()}},
                      draw_direction(fault.rng));
}

bool cut_from_controller(const Fault& fault) {
  Machine* const controller = fault.cluster.controller();
  if (controller == nullptr) return false;
  std::vector<Machine*> others = fault.cluster.members();
  std::erase(others, controller);
  return block_routes(fault, {{fault.rng.pick(others)->host(), controller->host()}},
                      draw_direction(fault.rng));
}

// Separates two groups of nodes. The controller may still reach both.
bool split_nodes(const Fault& fault) {
  std::vector<Machine*> members = shuffled_members(fault);
  if (fault.rng.one_in(2)) std::erase(members, fault.cluster.controller());
  const std::size_t border = fault.rng.between(1, members.size() - 1);
  Routes routes;
  for (std::size_t left = 0; left < border; ++left) {
    for (std::size_t right = border; right < members.size(); ++right)
      routes.emplace_back(members[left]->host(), members[right]->host());
  }
  return block_routes(fault, routes, draw_direction(fault.rng));
}

bool cut_clients(const Fault& fault) {
  const std::string target = fault.rng.one_in(3) ? kEveryHost : fault.victim().host();
  Routes routes;
  for (const Process* process : fault.clients.processes()) {
    if (process->is_alive() && fault.rng.one_in(3)) routes.emplace_back(process->host(), target);
  }
  return block_routes(fault, routes, draw_direction(fault.rng));
}

bool reset_node_connections(const Fault& fault) {
  const Machine& victim = fault.victim();
  milestone("{}: {}", fault.name, victim.host());
  for (auto rounds = fault.rng.between(1, 5); rounds > 0; --rounds) {
    network::reset_connections(victim.host(), fault.rng.between(200, 1'000));
    sleep(fault.rng.below(300 * kMs));
  }
  return true;
}

bool delay_links(const Fault& fault) {
  std::string from = fault.rng.one_in(4) ? kEveryHost : fault.victim().host(), to = kEveryHost;
  if (fault.rng.one_in(2)) std::swap(from, to);
  const Time delay = fault.rng.between(5 * kMs, 300 * kMs);
  network::set_delay(from, to, delay);
  fault.hold(fmt::format("{} -> {} by {} ms", from, to, delay / kMs), 10 * kSecond);
  network::set_delay(from, to, 0);
  return true;
}

// ---- Former mains

// The controller ends the main's session early, because its connection has closed. The main itself
// may or may not see the resets.
bool reset_and_cut_off(const Fault& fault, Machine& main) {
  const Routes routes = routes_to_members(fault, main);
  const bool main_notices = fault.rng.one_in(2);
  for (const auto& [host, other] : routes) {
    network::reset_ends(other, host);
    if (main_notices) network::reset_ends(host, other);
  }
  return block_routes(fault, routes, Blocked::kBoth);
}

// A paused main finds the requests of the whole pause waiting when it continues.
bool replace_without_reset(const Fault& fault, Machine& main) {
  if (fault.rng.one_in(3)) {
    const auto topic = fault.cluster.image()->topic_named(kafka::kProbedTopic).value();
    const bool is_moving = fault.admin.move_partition_of(*topic);
    fault.hold(main.host() + " during a move", 2 * kSecond);
    return is_moving;
  }
  return fault.rng.one_in(2) ? cut_off(fault, main) : pause_machine(fault, main);
}

template <bool (*kReplace)(const Fault&, Machine&)>
bool probe_main(const Fault& fault) {
  Cluster& cluster = fault.cluster;
  const auto find_record = [&cluster] {
    return cluster.image()->topic_named(kafka::kProbedTopic).value()->partitions()[0];
  };
  const server::PartitionRecord first = find_record();
  if (first.main == 0) return false;
  const auto find_main = [&] {
    const NodeId main = find_record().main;
    return net::Address{cluster.machine(main == 0 ? first.main : main).host(), kNodeKafkaPort};
  };
  const kafka::MainProbe probe(fault.clients, fault.rng, find_main,
                               static_cast<std::int32_t>(first.main_epoch));
  sleep(fault.rng.between(50 * kMs, 300 * kMs));
  const bool has_occurred = kReplace(fault, cluster.machine(first.main));
  sleep(300 * kMs);
  if (find_record().main != first.main) count("probe.replaced-mains");
  return has_occurred;
}

// ---- Disks

template <void (Disk::*kBreak)(), Time kLongestSeconds>
bool break_disk(const Fault& fault) {
  const Machine& victim = fault.victim();
  (victim.disk().*kBreak)();
  fault.hold(victim.host(), kLongestSeconds * kSecond);
  victim.disk().heal();
  return true;
}

// An additional disk that has failed stays offline until the node restarts.
bool break_one_of_disks(const Fault& fault) {
  Machine& victim = fault.victim();
  Disk& disk = *fault.rng.pick(victim.disk().additional());
  constexpr std::array kWays{std::pair("fails", &Disk::fail_syncs), std::pair("hangs", &Disk::hang),
                             std::pair("is full", &Disk::fill)};
  const auto [way, cause] = kWays.at(fault.rng.below(kWays.size()));
  (disk.*cause)();
  fault.hold(fmt::format("{} {}", disk.directory(), way), 20 * kSecond);
  disk.heal();
  victim.kill();
  victim.release();
  return true;
}

bool drain_one_of_disks(const Fault& fault) {
  Machine& victim = fault.victim();
  server::Config& config = victim.config();
  victim.stop();
  config.drain_disks = {fault.rng.one_in(3) ? config.data_dir : fault.rng.pick(config.disks)};
  milestone("{}: {}", fault.name, config.drain_disks.front());
  victim.release();
  sleep(10 * kSecond);
  return true;
}

bool slow_down_disk(const Fault& fault) {
  const Machine& victim = fault.victim();
  const Time longest = fault.rng.between(20 * kMs, 800 * kMs);
  victim.disk().slow_down(longest);
  fault.hold(fmt::format("{} by up to {} ms", victim.host(), longest / kMs), 10 * kSecond);
  victim.disk().heal();
  return true;
}

// Shrinks the in-sync sets of a main while the metadata can still change. Then the main can fail
// just before or while its followers return.
bool starve_followers(const Fault& fault) {
  Machine& main = fault.victim();
  std::vector<Machine*> followers = shuffled_members(fault);
  std::erase(followers, &main);
  for (const Machine* follower : followers) {
    milestone("{}: {} is full", fault.name, follower->host());
    follower->disk().fill();
    sleep(fault.rng.below(12 * kSecond / followers.size()));
  }
  sleep(2 * kSecond);
  for (const Machine* follower : followers)
    after(fault.rng.below(2 * kSecond), [follower] { follower->disk().heal(); });
  sleep(fault.rng.below(3 * kSecond));
  if (fault.rng.one_in(2)) {
    main.kill();
    fault.hold(main.host() + " is killed", 4 * kSecond);
    main.release();
  }
  sleep(2 * kSecond);
  return true;
}

bool corrupt_disk(const Fault& fault) {
  if (!can_lose_disk(fault.cluster)) return false;
  const Machine& victim = fault.victim();
  for (auto batches = fault.rng.between(1, 4); batches > 0; --batches) {
    const auto range = victim.disk().corrupt_batch();
    if (!range) return false;
    milestone("{}: {}, log {} from {} to {}", fault.name, victim.host(), range->log, range->from,
              range->to);
  }
  return true;
}

void kill_and_wipe(const Fault& fault, Machine& victim) {
  fault.logs.excuse_disk(victim.id());
  victim.kill();
  victim.disk().wipe();
}

bool wipe_disk(const Fault& fault) {
  if (!can_lose_disk(fault.cluster)) return false;
  Machine& victim = fault.victim();
  kill_and_wipe(fault, victim);
  fault.hold(victim.host(), 4 * kSecond);
  victim.release();
  return true;
}

// With three nodes, this also destroys the majority of the voters.
bool wipe_two_disks(const Fault& fault) {
  const std::vector<Machine*> members = shuffled_members(fault);
  if (members.size() == 4 || !can_lose_disk(fault.cluster)) return false;
  kill_and_wipe(fault, *members[0]);
  kill_and_wipe(fault, *members[1]);
  fault.hold(members[0]->host() + " and " + members[1]->host());
  members[0]->release();
  members[1]->release();
  if (members.size() > 3) {
    // If the third replica left its set now, the two empty ones would remain as its only members.
    fault.admin.await_health();
    return true;
  }
  Machine& survivor = *members[2];
  survivor.stop();
  fault.hold("force-recover " + survivor.host());
  const auto recovered = server::force_recover_metadata(
      {survivor.disk().directory(), survivor.id()}, true, survivor.disk());
  if (!recovered) violation("operator-stuck", "{}", recovered.error().message);
  survivor.release();
  // The failure of a third disk before the others are back would need an unclean election.
  if (!survivor.config().disks.empty()) fault.admin.await_health();
  return true;
}

bool break_store(const Fault& fault) {
  set_store_fault(static_cast<StoreFault>(fault.rng.between(1, 4)));
  fault.hold("the object store", 10 * kSecond);
  set_store_fault(StoreFault::kNone);
  return true;
}

// Only --faults selects this, because other faults would excuse losses with weak acks.
bool lose_follower(const Fault& fault) {
  fault.admin.pause_balancing();
  for (Machine* member : shuffled_members(fault)) {
    if (fault.cluster.image()->loads.of(member->id()).mains > 0) continue;
    if (fault.rng.one_in(2) && can_lose_disk(fault.cluster))
      kill_and_wipe(fault, *member);
    else
      member->cut_power();
    fault.hold(member->host());
    member->release();
    return true;
  }
  return false;
}

// ---- Late messages of the replication protocol

struct Follower {
  Machine *machine, *main;
  PartitionId partition;

  bool is_joining() const {
    if (main->node() == nullptr) return false;
    server::Partition* const replica =
        broker_of(main->node()->loop_of(partition)).find_copy(partition);
    const auto* const core = replica == nullptr ? nullptr : replica->replicated_log(false).main();
    return core != nullptr && core->pending() &&
           core->pending()->in_sync.size() > core->record().in_sync.size();
  }
};

std::optional<Follower> draw_follower(const Fault& fault) {
  Cluster& cluster = fault.cluster;
  std::vector<Follower> followers;
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      for (const NodeId node : record.in_sync) {
        if (topic.internal() || record.main == 0 || node == record.main) continue;
        followers.push_back(
            {&cluster.machine(node), &cluster.machine(record.main), record.partition_id});
      }
    }
  }
  if (followers.empty()) return std::nullopt;
  return fault.rng.pick(followers);
}

// Holds back a main's proposal to add a follower to the in-sync set, until it may be outdated.
bool delay_proposal(const Fault& fault) {
  const auto follower = draw_follower(fault);
  if (!follower) return false;
  const std::string& main = follower->main->host();
  milestone("{}: {} restarts", fault.name, follower->machine->host());
  follower->machine->kill();
  sleep(2 * kSecond);
  follower->machine->release();
  network::set_delay(main, kEveryHost, 50 * kMs);
  const bool is_in_flight = eventually(5 * kSecond, [&] { return follower->is_joining(); });
  const auto victim = fault.rng.one_in(2) ? follower : draw_follower(fault);
  if (is_in_flight && victim && !fault.rng.one_in(3)) {
    network::block(main, kEveryHost);
    victim->machine->kill();
    sleep(300 * kMs);  // until it is declared lost
    fault.hold(fmt::format("{} -> *, and {} is killed", main, victim->machine->host()), kSecond);
    network::unblock(main, kEveryHost);
    sleep(500 * kMs);
    victim->machine->release();
  } else if (is_in_flight) {
    cut_off(fault, *follower->main);
  }
  network::set_delay(main, kEveryHost, 0);
  return is_in_flight;
}

// Holds back a follower's requests until it has given up their connections. A lost response would
// keep it out of sync until its parked fetch times out, which the usual bound for recovery permits.
bool abandon_connections(const Fault& fault) {
  const auto follower = draw_follower(fault);
  if (!follower) return false;
  block_routes(fault, {{follower->machine->host(), kEveryHost}}, Blocked::kOutgoing);
  sleep(4 * kSecond);  // until a stalled follower has left the in-sync set
  // After several such outages, the follower is kept out for a while on purpose.
  fault.cluster.await("no-recovery", [&] {
    const auto record = fault.cluster.image()->find_node(follower->machine->id());
    return record->verdict == server::NodeVerdict::kUnstable ? "the follower stays unstable" : "";
  });
  if (!eventually(20 * kSecond, [&] { return fault.cluster.why_unhealthy().empty(); }))
    violation("no-recovery", "{}", fault.cluster.why_unhealthy());
  return true;
}

// Holds back a follower's fetch until the follower has restarted.
bool delay_fetch(const Fault& fault) {
  const auto follower = draw_follower(fault);
  if (!follower) return false;
  const std::string &host = follower->machine->host(), &main = follower->main->host();
  network::block(host, main);
  sleep(300 * kMs);
  network::block(main, host);  // a reset would discard the fetch
  follower->machine->kill();
  follower->machine->release();
  milestone("{}: {} restarts, and is cut off from {}", fault.name, host, main);
  const bool has_started =
      eventually(5 * kSecond, [&] { return follower->machine->node() != nullptr; });
  network::unblock(host, main);
  sleep(300 * kMs);
  network::unblock(main, host);
  return has_started;
}

// ---- The operator

// A node never returns. It is often the source or the target of a move.
bool replace_dead_node(const Fault& fault) {
  if (!can_lose_disk(fault.cluster)) return false;
  if (fault.cluster.members().size() == 3 && !fault.cluster.has_spare()) return false;
  Machine* victim = &fault.victim();
  const bool has_caught_up = fault.rng.one_in(2);
  const auto choose_moving_node = [&] {
    const auto image = fault.cluster.image();
    for (const server::Topic& topic : image->topics_by_id) {
      for (const server::PartitionRecord& record : topic.partitions()) {
        if (record.moving_from == 0 || (has_caught_up && record.joining != 0)) continue;
        victim = &fault.cluster.machine(fault.rng.one_in(3) ? record.moving_from
                                                            : record.replicas.back());
        return true;
      }
    }
    return false;
  };
  if (fault.admin.move() && eventually(3 * kSecond, choose_moving_node)) count("node.died-in-move");
  victim->kill();
  fault.hold(victim->host());
  // If other faults have hit the remaining nodes, they may be waiting for this one.
  bool is_removed = false;
  const net::Thread giving_it_up([&] {
    const User user(fault.clients.native_addresses());
    while (!eventually(30 * kSecond, [&] { return is_removed; }))
      static_cast<void>(user.attempt(giving_up(victim->id())));
  });
  if (fault.cluster.members().size() == 3) fault.admin.add_node();
  fault.admin.drain_and_remove(*victim);
  is_removed = true;
  return true;
}

bool change_replication_factor(const Fault& fault) {
  return fault.admin.replicate_briefly(
      fault.rng.between(fault.clients.plan().loses_disks ? 3 : 1, fault.cluster.members().size()));
}

template <bool (Operator::*kChange)()>
bool operate(const Fault& fault) {
  return (fault.admin.*kChange)();
}

}  // namespace

std::span<const FaultKind> fault_kinds() {
  using enum FaultKind::Timing;
  constexpr std::uint32_t kMany = 1'000;
  // The columns are the name, function, timing, permille, limit, nodes, and whether it is planned.
  static constexpr auto kKinds = std::to_array<FaultKind>({
      {"kill", take_down<&Machine::kill>, kAny, 600},
      {"kill-next-main", kill_next_main, kAny, 300, 4, 3},
      {"restart", take_down<&Machine::stop>},
      {"power-loss", take_down<&Machine::cut_power>},
      {"power-loss-all", cut_all_power, kAny, 300, 2},
      {"shut-down-in-turn", shut_down_in_turn, kAlone, 200, 1, 3},
      {"power-cuts", cut_power_in_turn, kAlone, 120, 2},
      {"rolled-back-keys", roll_back_keys, kFinal, 60, 1},
      {"one-broker-left", leave_one_broker, kFinal, 20, 1},
      {"first-without-join", omit_first_join, kFinal, 10, 1},
      {"pause", pause_node},
      {"busy-machine", delay_threads},
      {"clock-error", misadjust_clock, kAny, 200},
      {"wrong-clock", set_wrong_clock, kAlone, 200, 2, 3},
      {"clock-at-start", start_with_wrong_clock, kAlone, 70, 1, 3},
      {"producer-clock", produce_with_wrong_clock, kFinal, 60, 1},
      {"long-stop", stop_for_days, kAlone, 80, 1},
      {"idle", idle_for_days, kAlone, 100, 1, 1, true},

      {"isolate", isolate_node<Blocked::kBoth>, kAny, 300},
      {"deaf", isolate_node<Blocked::kIncoming>, kAny, 200},
      {"mute", isolate_node<Blocked::kOutgoing>, kAny, 200},
      {"cut-node", cut_from_nodes, kAny, 400, kMany, 3},
      {"cut-pair", cut_pair, kAny, 400, kMany, 3},
      {"split", split_nodes, kAny, 400, kMany, 3},
      {"cut-clients", cut_clients},
      {"reset", reset_node_connections},
      {"reset-main", probe_main<reset_and_cut_off>, kAny, 250, 2, 3},
      {"probe-main", probe_main<replace_without_reset>, kAny, 120, 2, 3},
      {"delay", delay_links, kAny, 500},
      {"late-proposal", delay_proposal, kProcedure, 200, kMany, 3},
      {"abandoned-connections", abandon_connections, kAlone, 0, kMany, 3},
      {"late-fetch", delay_fetch, kProcedure, 200, kMany, 3},

      {"sick-node", make_node_sick, kAlone, 120, 1, 3},
      {"slow-cluster", slow_down_all_nodes, kAlone, 30, 1, 3},
      {"staggered-onset", stagger_onset, kAlone, 50, 1, 3},
      {"cut-link", cut_link, kAlone, 20, 1, 3},
      {"zones", disturb_zones, kAlone, 30, 1, 6},
      {"uneven-load", load_unevenly, kAlone, 20, 1, 3},
      {"sick-restarts", restart_while_sick, kAlone, 30, 1, 3},
      {"cut-off-queue", cut_off_queue, kAlone, 40, 1, 3},

      {"slow-disk", slow_down_disk, kAny, 500},
      {"hung-disk", break_disk<&Disk::hang, 14>, kAny, 300, 3},
      {"failing-disk", break_disk<&Disk::fail_syncs, 4>, kAny, 300, 3},
      {"full-disk", break_disk<&Disk::fill, 6>, kAny, 300},
      {"break-one-of-disks", break_one_of_disks, kAny, 150, 4},
      {"drain-one-of-disks", drain_one_of_disks, kAny, 150},
      {"two-failed-disks", fail_two_disks, kAlone, 50, 1, 3},
      {"abandoned-hung-disk", hang_one_disk, kAlone, 40, 1, 3},
      {"starve-followers", starve_followers, kProcedure, 300, 2, 3},
      {"corrupt-disk", corrupt_disk, kFromHealthy, 200, 2, 3},
      {"corrupt-all-replicas", corrupt_all_replicas, kAlone, 100, 1},
      {"wiped-disk", wipe_disk, kFromHealthy, 200, 2, 3},
      {"two-wiped-disks", wipe_two_disks, kAlone, 80, 1, 3},
      {"outdated-disk", restore_outdated_disk, kAlone, 150, 3, 3},
      {"rival-snapshot", restore_rival_snapshot, kAlone, 40, 1, 4},
      {"lost-follower", lose_follower, kFromHealthy, 0, kMany, 3},
      {"dead-node", replace_dead_node, kReplacement, 100, 2, 3},
      {"failing-store", break_store, kAny, 150},
      {"damaged-object", damage_stored_object, kAlone, 80, 4},
      {"lost-cluster", lose_cluster, kDisaster, 150, 1, 1, true},

      {"move", operate<&Operator::move>, kAny, 500, kMany, 1, true},
      {"delete-topic", operate<&Operator::delete_moving_topic>, kAny, 200, 4, 1, true},
      {"replication-factor", change_replication_factor, kProcedure, 200, kMany, 3, true},
      {"add-node", operate<&Operator::add_node>, kProcedure, 300, 2, 1, true},
      {"drain", operate<&Operator::drain_briefly>, kProcedure, 300, kMany, 1, true},
      {"remove-node", operate<&Operator::remove_node>, kProcedure, 300, 4, 3, true},
      {"rolling-restart", operate<&Operator::restart_in_turn>, kProcedure, 200, 2, 1, true},
      {"recreate-topic", recreate_topic, kAlone, 80, 1, 1, true},
      {"give-up-disks", give_up_disks, kAlone, 60, 1, 3},
      {"force-election", force_election, kAlone, 60, 1, 3},
      {"removed-broker-returns", restart_removed_broker, kAlone, 50, 1, 3},
      {"removed-node-returns", restart_removed_node, kAlone, 30, 1, 3},
      {"stalled-consumer", stall_consumer, kAlone, 0, 1},
      {"full-queue", fill_queue, kAlone, 0, 1},
      {"long-job", run_long_job, kAlone, 0, 1},
      {"failing-job", fail_long_job, kAlone, 0, 1},
      {"stalled-repair", stall_repair, kAlone, 0, 1, 3},
      {"stalled-move", stall_move, kAlone, 0, 1, 3},
      {"shrink", operate<&Operator::shrink_to_one_node>, kFinal, 100, 1, 1, true},

      {"lasting-kill", take_down<&Machine::kill>, kLasting, 60, 1, 3},
      {"lasting-power-loss", take_down<&Machine::cut_power>, kLasting, 60, 1, 3},
      {"lasting-pause", pause_node, kLasting, 80, 1, 3},
      {"lasting-isolate", isolate_node<Blocked::kBoth>, kLasting, 60, 1, 3},
      {"lasting-deaf", isolate_node<Blocked::kIncoming>, kLasting, 80, 1, 3},
      {"lasting-mute", isolate_node<Blocked::kOutgoing>, kLasting, 80, 1, 3},
      {"lasting-cut-node", cut_from_nodes, kLasting, 100, 1, 3},
      {"lasting-cut-controller", cut_from_controller, kLasting, 80, 1, 3},
      {"lasting-slow-disk", slow_down_disk, kLasting, 60, 1, 3},
      {"lasting-hung-disk", break_disk<&Disk::hang, 14>, kLasting, 150, 1, 3},
      {"lasting-failing-disk", break_disk<&Disk::fail_syncs, 4>, kLasting, 80, 1, 3},
      {"lasting-break-one-of-disks", break_one_of_disks, kLasting, 60, 1, 3},
      {"lasting-full-disk", break_disk<&Disk::fill, 6>, kLasting, 100, 1, 3},
  });
  return kKinds;
}

}  // namespace andyx::simulation
