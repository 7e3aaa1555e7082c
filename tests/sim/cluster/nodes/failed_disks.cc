// The drills in which additional disks stop working, and return after the cluster has repaired
// what it can.
#include <algorithm>

#include "tests/sim/cluster/kafka/recorded_topic.h"
#include "tests/sim/cluster/nodes/drills.h"

namespace andyx::simulation {
namespace {

struct BrokenDisk {
  Machine* node;
  Disk* disk;
};

// Drains all other disks of the node, so that new replicas are stored on the one that it returns.
BrokenDisk prefer_one_disk(const Fault& fault, Machine& node) {
  Disk& disk = *fault.rng.pick(node.disk().additional());
  server::Config& config = node.config();
  node.stop();
  config.drain_disks = config.disks;
  std::ranges::replace(config.drain_disks, disk.directory(), config.data_dir);
  node.release();
  fault.cluster.await_replicas();
  return {&node, &disk};
}

// Returns a partition outside the topic `hopeless` that still lacks a replica, or an empty string.
std::string find_unrestored(Cluster& cluster, const std::vector<BrokenDisk>& broken,
                            const std::string& hopeless) {
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (topic.name.topic != hopeless && !is_complete(topic, record))
        return describe_partition(topic, record) + " has an intact replica, but stays incomplete";
    }
  }
  for (const auto& [node, disk] : broken) {
    std::string left = cluster.find_replica_on(*node, *disk, hopeless);
    if (!left.empty()) return left;
  }
  return {};
}

bool break_disks_of(const Fault& fault, std::size_t nodes, void (Disk::*cause)()) {
  if (!can_lose_disk(fault.cluster)) return false;
  const std::vector<Machine*> members = shuffled_members(fault);
  std::vector<BrokenDisk> broken;
  std::vector<NodeId> ids;
  std::uint32_t cores = 0;
  for (Machine* member : std::span(members).first(nodes)) {
    broken.push_back(prefer_one_disk(fault, *member));
    ids.push_back(member->id());
    cores = std::max(cores, member->config().cores);
  }
  // This topic has all its replicas on the broken disks. It is the older one, and has several
  // partitions for each event loop, so it comes first in any queue of repairs and can fill it.
  kafka::RecordedTopic hopeless(fault.clients, "hopeless",
                                static_cast<std::int32_t>(nodes == 1 ? 6 : 8 * cores));
  kafka::RecordedTopic repairable(fault.clients, "repairable", 3);
  hopeless.create(ids);
  repairable.create({members[0]->id(), members[1]->id(), members[2]->id()});
  hopeless.write_to_all(1);
  repairable.write_to_all(1);
  if (nodes == 1) {
    // A restart empties the caches, so that the next reads need the disk.
    members[0]->stop();
    members[0]->release();
    fault.cluster.await_replicas();
  }
  sleep(fault.rng.below(6 * kSecond));  // the drains may be moving replicas then

  for (const auto& [node, disk] : broken) {
    milestone("{}: {}", fault.name, disk->directory());
    (disk->*cause)();
  }
  if (nodes == 1) hopeless.touch_all();
  repairable.touch_all();  // an idle disk may not reveal its fault
  fault.cluster.await("not-restored",
                      [&] { return find_unrestored(fault.cluster, broken, hopeless.name()); });
  repairable.write_to_all(1);

  for (const auto& [node, disk] : broken) {
    milestone("{} returns", disk->directory());
    disk->heal();
    node->kill();
    node->config().drain_disks.clear();
    node->release();
  }
  fault.cluster.await_replicas();
  for (kafka::RecordedTopic* topic : {&hopeless, &repairable}) {
    topic->verify("kafka-acknowledged-lost");
    fault.admin.delete_topic(topic->name());
  }
  return true;
}

}  // namespace

bool fail_two_disks(const Fault& fault) { return break_disks_of(fault, 2, &Disk::fail_syncs); }

bool hang_one_disk(const Fault& fault) { return break_disks_of(fault, 1, &Disk::hang); }

}  // namespace andyx::simulation
