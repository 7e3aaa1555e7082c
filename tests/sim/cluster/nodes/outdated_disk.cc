// The drill in which one node starts with an earlier state of a disk. A snapshot that is only
// moments old stands for a disk that has lost its last records, or that was written without fsync.
#include <algorithm>

#include "server/broker/loop/log_ids.h"
#include "tests/sim/cluster/kafka/recorded_topic.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

// Most of the `others` crash too, and the `crashed` nodes are down already. They start at the same
// time if `longest_delay` is 0.
void crash_and_restore(const Fault& fault, Machine& victim, const std::function<void()>& restore,
                       std::vector<Machine*> others, std::vector<Machine*> crashed,
                       Time longest_delay) {
  Rng& rng = fault.rng;
  fault.logs.check();  // a node that crashes takes its committed offsets with it
  fault.logs.excuse_outdated(victim.id());
  if (rng.one_in(3)) std::erase_if(others, [&](const Machine*) { return rng.one_in(2); });
  others.push_back(&victim);
  for (Machine* node : others) {
    node->cut_power();
    crashed.insert(crashed.begin() + static_cast<std::ptrdiff_t>(rng.below(crashed.size() + 1)),
                   node);
  }
  restore();
  fault.hold(fmt::format("{} nodes are down", crashed.size()), 2 * kSecond);

  for (Machine* node : crashed) {
    if (longest_delay > 0)
      sleep(rng.below(node == crashed.back() && rng.one_in(2) ? longest_delay : kSecond));
    milestone("{}: {} starts", fault.name, node->host());
    node->release();
  }
  fault.cluster.disturb();
  fault.cluster.await_replicas();
  fault.logs.await_caught_up(victim.id());
}

// Returns whether the node has stored a record of the epoch in which it now leads the topic.
bool append_uncommitted(const Fault& fault, kafka::RecordedTopic& topic, const Machine& main) {
  for (const Time until = now() + 3 * kSecond; now() < until;) {
    topic.touch_all();
    const auto image = fault.cluster.image();
    const server::PartitionRecord& record =
        image->topic_named(topic.name()).value()->partitions()[0];
    const storage::LogId log = server::data_log(record.partition_id);
    const auto state = main.disk().holder_of(log).durable().log_state(log);
    if (record.main == main.id() && state && state->last_epoch == record.main_epoch) return true;
  }
  return false;
}

}  // namespace

bool restore_outdated_disk(const Fault& fault) {
  Rng& rng = fault.rng;
  if (!commits_on_two_disks(fault.cluster)) return false;
  Machine& victim = fault.victim();
  if (rng.one_in(3) && fault.admin.move()) sleep(rng.below(300 * kMs));

  // While a node is down, the victim can become one of only two replicas with all records.
  std::vector<Machine*> crashed;
  const bool has_lagging_node = rng.one_in(3);
  const bool is_whole_node = rng.one_in(2);
  const auto restore =
      is_whole_node ? victim.disk().snapshot(Disk::Extent::kNode) : snapshot_one_disk(victim, rng);
  milestone("{}: a snapshot of {}{}", fault.name, is_whole_node ? "" : "one disk of ",
            victim.host());
  std::vector<Machine*> others = shuffled_members(fault);
  std::erase(others, &victim);
  const Time taken = now();
  if (has_lagging_node) {
    if (is_whole_node) sleep(kSnapshotMargin);
    crashed.push_back(others.back());
    others.pop_back();
    crashed.back()->cut_power();
    sleep(2 * kSecond);
  }
  sleep(rng.below(rng.one_in(3) ? 200 * kMs : 8 * kSecond));

  // Such a snapshot is noticed only if no voter is missing.
  const bool passes_for_power_cut = is_whole_node && now() < taken + kSnapshotMargin;
  crash_and_restore(fault, victim, restore, std::move(others), std::move(crashed),
                    passes_for_power_cut ? 0 : 30 * kSecond);
  return true;
}

bool restore_rival_snapshot(const Fault& fault) {
  std::vector<Machine*> others = shuffled_members(fault);
  std::vector<Machine*> replicas = others;
  std::erase(replicas, fault.cluster.controller());
  if (!commits_on_two_disks(fault.cluster) || replicas.size() < 3) return false;
  Machine &first = *replicas[0], &rival = *replicas[1], &third = *replicas[2];
  kafka::RecordedTopic topic(fault.clients, "rivaled", 1);
  topic.create({first.id(), rival.id(), third.id()});
  topic.write(0, 2);
  fault.cluster.await_replicas();

  // The first main stays in sync, because it is cut off only briefly, and not from the controller.
  const auto on_links = [&](const auto& change) {
    for (const Machine* follower : {&rival, &third}) {
      change(first.host(), follower->host());
      change(follower->host(), first.host());
    }
  };
  on_links(network::block);
  topic.touch_all();
  const bool has_rival =
      fault.admin.elect(topic.name(), 0, rival.id()) && append_uncommitted(fault, topic, rival);
  const auto restore = rival.disk()
                           .holder_of(server::data_log(fault.cluster.image()
                                                           ->topic_named(topic.name())
                                                           .value()
                                                           ->partitions()[0]
                                                           .partition_id))
                           .snapshot(Disk::Extent::kShard);
  milestone("{}: a snapshot of {}", fault.name, rival.host());
  if (has_rival) fault.admin.elect(topic.name(), 0, first.id());
  on_links(network::unblock);
  fault.cluster.disturb();
  topic.verify("kafka-acknowledged-lost");
  fault.cluster.await_replicas();

  if (fault.rng.one_in(2)) fault.admin.elect(topic.name(), 0, rival.id());
  std::erase(others, &rival);
  crash_and_restore(fault, rival, restore, std::move(others), {}, 30 * kSecond);
  topic.verify("kafka-acknowledged-lost");
  fault.admin.delete_topic(topic.name());
  return true;
}

}  // namespace andyx::simulation
