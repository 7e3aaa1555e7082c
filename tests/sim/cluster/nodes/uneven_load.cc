#include <fmt/ranges.h>

#include <algorithm>

#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/watched_writes.h"

namespace andyx::simulation {
namespace {

constexpr const char* kHotTopic = "hot";
// The disks are this slow so that a small load saturates them.
constexpr std::uint64_t kSlowestBytesPerSecond = 100'000;
constexpr int kProducersPerHotPartition = 3;

void limit_disks(const Machine& node, std::uint64_t bytes_per_second) {
  node.disk().limit_throughput(bytes_per_second);
  for (const auto& disk : node.disk().additional()) disk->limit_throughput(bytes_per_second);
}

// Sends the next message as soon as the previous one is acknowledged.
void flood_partition(const World& world, std::uint32_t partition, const std::size_t& bytes) {
  client::Client client = native::connect(world);
  auto producer = native::must("open", client.producer({.topic = kHotTopic}));
  for (;; sleep(kMs)) {
    static_cast<void>(producer.send({.payload = std::string(bytes, 'x'), .partition = partition}));
    static_cast<void>(producer.flush());
  }
}

}  // namespace

bool load_unevenly(const Fault& fault) {
  Rng& rng = fault.rng;
  const auto partitions = static_cast<std::uint32_t>(rng.one_in(3) ? 2 : 1);
  std::size_t message_bytes = rng.between(15'000, 25'000);
  WatchedWrites writes(fault, {.payload_bytes = 10});
  // A move would write a whole partition to one of these disks.
  const bool was_paused = native::must("status", writes.admin().cluster_status()).balancing_paused;
  fault.admin.pause_balancing();
  const client::TopicInfo hot =
      native::must("create", writes.admin().create_topic(kHotTopic, {partitions, 3}));
  fault.cluster.await_replicas();
  for (const Machine* member : fault.cluster.members())
    limit_disks(*member, kSlowestBytesPerSecond * rng.between(100, 120) / 100);
  std::vector<Process*> producers;
  for (const client::PartitionInfo& partition : hot.partitions) {
    milestone("{}: a hot partition is on the nodes {}", fault.name, partition.replicas);
    for (int i = 0; i < kProducersPerHotPartition; ++i) {
      producers.push_back(&fault.clients.start_client(
          fmt::format("hot-producer-{}", producers.size()), [&, index = partition.partition] {
            flood_partition(fault.clients, index, message_bytes);
          }));
    }
  }
  writes.watch(WatchedWrites::kFastWithin, {}, [&] {
    const auto topic = fault.cluster.image()->topic_named(kHotTopic).value();
    for (const server::PartitionRecord& record : topic->partitions()) {
      if (!is_complete(*topic, record))
        violation("healthy-node-demoted", "{}", describe_partition(*topic, record));
    }
    return false;
  });
  writes.require_verdicts({}, 0, *fault.cluster.members().front());

  // With larger messages, the slow disk would count as hung.
  message_bytes = 3'000;
  writes.watch(2 * kSecond, {});
  const Machine& victim = fault.cluster.machine(rng.pick(hot.partitions.front().replicas));
  milestone("{}: the disks of node {} are ten times slower", fault.name, victim.id());
  limit_disks(victim, kSlowestBytesPerSecond / 10);
  const auto is_demoted = [&] {
    return fault.cluster.image()->find_node(victim.id())->is_demoted();
  };
  if (!writes.watch(WatchedWrites::kFastWithin, {victim.id()}, is_demoted))
    violation("sick-node-not-demoted", "node {} counts as healthy", victim.id());

  std::ranges::for_each(producers, &Process::kill);
  for (const Machine* member : fault.cluster.members()) limit_disks(*member, 0);
  fault.admin.delete_topic(kHotTopic);
  writes.finish();
  native::must("resume balancing", writes.admin().balance_pause(was_paused));
  return true;
}

}  // namespace andyx::simulation
