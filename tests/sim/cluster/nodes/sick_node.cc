#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>

#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/node.h"
#include "tests/sim/cluster/native/clients.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

constexpr const char* kWatchedTopic = "watched";
constexpr const char* kOldAddress = "its old address";
constexpr Time kResumeWithin = 10 * kSecond, kFastWithin = 30 * kSecond, kFastRound = 200 * kMs;

// Writes one message to each partition of its own topic in every round. The other clients rest
// meanwhile, which saves time.
class WatchedWrites {
 public:
  explicit WatchedWrites(const Fault& fault) : fault_(fault) {
    const auto partitions = static_cast<std::uint32_t>(2 * fault.cluster.members().size());
    fault.clients.set_idle(true);
    native::must("create", admin_.create_topic(kWatchedTopic, {partitions, 3}));
    writer_ = &fault.clients.start_client(
        "watched-writer", [&world = fault.clients, rounds = rounds_, partitions] {
          client::Client client = native::connect(world);
          auto producer = native::must("open", client.producer({.topic = kWatchedTopic}));
          for (const std::string payload(2'000, 'x');; sleep(200 * kMs)) {
            rounds->began = now();
            for (std::uint32_t partition = 0; partition < partitions; ++partition)
              static_cast<void>(producer.send({.payload = payload, .partition = partition}));
            if (!producer.flush()) continue;
            rounds->ended = now();
            rounds->durations.push_back(now() - rounds->began);
          }
        });
    // The first 15 seconds of an incarnation do not count towards a verdict.
    watch(15 * kSecond, [](NodeId) { return true; });
  }

  // Fails the run if writes pause for too long, or if a node that is not excused is demoted.
  void watch(Time duration, const std::function<bool(NodeId)>& is_excused) {
    for (const Time end = now() + duration; now() < end; sleep(100 * kMs)) {
      if (now() - rounds_->ended > kResumeWithin)
        violation("sick-node-stops-writes", "no round has ended since {} ms", rounds_->ended / kMs);
      const auto image = fault_.cluster.image();
      for (const server::NodeRecord& node : image->nodes) {
        if (node.is_demoted() && !is_excused(node.id))
          violation("healthy-node-demoted", "node {} is {}", node.id,
                    server::verdict_name(node.verdict));
      }
    }
  }
  void watch(Time duration, NodeId victim) {
    watch(duration, [victim](NodeId node) { return node == victim; });
  }

  // The writes must be fast, and the mains must stay where they are.
  void require_calm(NodeId victim) {
    rounds_->durations.clear();
    const std::uint64_t elections = count_elections();
    watch(15 * kSecond, victim);
    std::vector<Time> durations = rounds_->durations;
    std::ranges::sort(durations);
    if (const Time median = durations.at(durations.size() / 2); median > kFastRound)
      violation("sick-node-slows-writes", "a round takes {} ms", median / kMs);
    // The balancer may still even out the mains of the other nodes.
    if (const std::uint64_t more = count_elections() - elections; more > 2)
      violation("elections-continue", "{} elections in 15 seconds", more);
  }

  // Asks a healthy node, because the victim can have another view.
  void require_blame(const Machine& victim, Machine& asked) const {
    client::Client client = native::must(
        "connect", client::Client::connect({.servers = {asked.config().listen.text()}}));
    const auto listed = native::must("problems", client.admin().problems());
    const auto blames = [&](const client::ProblemInfo& problem) {
      return problem.nodes == std::vector{victim.id()} && problem.code != "node_silent";
    };
    if (std::ranges::none_of(listed.problems, blames))
      violation("sick-node-not-named", "{} problems, but none about node {}",
                listed.problems.size(), victim.id());
  }

  bool is_safe_to_stop(const Machine& node) {
    const auto advice = admin_.safe_to_stop(node.id());
    return advice && advice->safe;
  }

  bool finish() {
    writer_->kill();
    fault_.cluster.disturb();
    fault_.cluster.await_replicas();
    fault_.admin.delete_topic(kWatchedTopic);
    fault_.clients.set_idle(false);
    return true;
  }

 private:
  struct Rounds {
    Time began = now(), ended = now();
    std::vector<Time> durations{};
  };

  std::uint64_t count_elections() const {
    std::uint64_t sum = 0;
    const auto topic = fault_.cluster.image()->topic_named(kWatchedTopic).value();
    for (const server::PartitionRecord& record : topic->partitions()) sum += record.main_epoch;
    return sum;
  }

  const Fault& fault_;
  client::Client client_ = native::connect(fault_.clients);
  client::Admin admin_ = client_.admin();
  std::shared_ptr<Rounds> rounds_ = std::make_shared<Rounds>();
  Process* writer_ = nullptr;
};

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
  const auto topic = fault.cluster.image()->topic_named(kWatchedTopic).value();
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
    writes.watch(down, victim.id());
    network::set_filters({});
    writes.watch(up, victim.id());
  }
}

}  // namespace

bool make_node_sick(const Fault& fault) {
  WatchedWrites writes(fault);
  Machine& victim = fault.victim();
  std::vector<Machine*> others = shuffled_members(fault);
  std::erase(others, &victim);
  std::vector<std::string> hosts;
  hosts.reserve(others.size());
  for (const Machine* other : others) hosts.push_back(other->host());
  const std::uint16_t raft_port = fault.cluster.image()->find_node(victim.id())->peer_port;

  if (fault.rng.one_in(6)) {
    flap(writes, fault.rng, victim);
    writes.require_blame(victim, *others.front());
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
  writes.watch(kFastWithin, victim.id());
  if (ailments.front() == kOldAddress && *reports > 0)
    violation("false-no-controller", "a controller accepts the heartbeats of every node");
  writes.require_calm(victim.id());
  writes.require_blame(victim, *others.front());
  if (Machine& stopped = fault.rng.one_in(2) ? victim : *others.back();
      writes.is_safe_to_stop(stopped)) {
    milestone("stop node {}, which is safe to stop", stopped.id());
    if (&stopped == &victim) set_scheduling_delays(0, 0);
    stopped.kill();
    writes.watch(12 * kSecond, victim.id());
    stopped.release();
  }
  cure(victim);
  return writes.finish();
}

bool slow_down_all_nodes(const Fault& fault) {
  WatchedWrites writes(fault);
  const Time longest = fault.rng.between(100 * kMs, 600 * kMs);
  milestone("{}: all disks by up to {} ms", fault.name, longest / kMs);
  for (const Machine* member : fault.cluster.members()) member->disk().slow_down(longest);
  writes.watch(kFastWithin, NodeId{0});
  for (const Machine* member : fault.cluster.members()) member->disk().heal();
  return writes.finish();
}

}  // namespace andyx::simulation
