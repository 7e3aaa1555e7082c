#include "server/metadata/recovered_image.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/core/metadata/content_hash.h"
#include "server/core/metadata/deleted_topics.h"
#include "server/core/metadata/key_versions.h"
#include "server/core/metadata/schema_registry.h"

namespace andyx::server {
namespace {

std::uint64_t recovered_chain_hash(const Image& from, const Image& now) {
  const Position skipped = now.position - from.position - kLostPositions;
  return ContentHash().number(from.chain_hash + skipped).number(now.group).finish();
}

std::uint32_t lost_epochs(const RecoveredGroup& as) {
  return kLostEpochs +
         static_cast<std::uint32_t>(as.skipped_positions / (kLostPositions / kLostEpochs));
}

void settle_for_survivors(PartitionRecord& partition, const Image& from, NodeId survivor) {
  std::uint32_t left = 0;
  bool is_there = false;
  for (const NodeId member : partition.in_sync) {
    const auto node = from.find_node(member);
    if (member == survivor) is_there = true;
    if (member == survivor || (node && (node->roles & kMetadataRole) == 0)) ++left;
  }
  if (is_there) partition.min_in_sync = std::min(partition.min_in_sync, left);
}

// Otherwise, the survivor's partitions would wait for these nodes. If there are more than two, some
// can be intact, so the operator must name the lost ones.
void give_up_other_voters(Image& image, const Image& from, NodeId survivor) {
  const auto is_other_voter = [survivor](const NodeRecord& node) {
    return node.id != survivor && (node.roles & kMetadataRole) != 0;
  };
  std::size_t others = 0;
  for (const NodeRecord& node : from.nodes) others += is_other_voter(node) ? 1 : 0;
  if (others > 2) return;
  for (const NodeRecord& node : from.nodes) {
    if (!is_other_voter(node)) continue;
    auto lost = std::make_shared<NodeRecord>(node);
    lost->replaceable = true;
    image.nodes.put(std::move(lost));
  }
}

PartitionRecord recovered(PartitionRecord partition, const Image& from, const RecoveredGroup& as) {
  partition.main_epoch += lost_epochs(as);
  partition.version += lost_epochs(as);
  if (as.survivor != 0) settle_for_survivors(partition, from, as.survivor);
  if (!as.alone) return partition;
  partition.main = as.alone->node;
  partition.replicas = partition.in_sync = {as.alone->node};
  partition.eligible = partition.observers = {};
  partition.assigned = partition.assigned_before = {};
  partition.min_in_sync = 1;
  partition.joining = partition.moving_from = 0;
  return partition;
}

// Who leads a partition is a node that is known. Its address it tells when it registers, before it
// serves anything.
std::shared_ptr<const NodeRecord> node_of(const RecoveredGroup::Alone& alone) {
  auto node = std::make_shared<NodeRecord>();
  node->id = alone.node;
  node->disk_id = alone.disk_id;
  node->incarnation = 1;
  node->host = "localhost";
  node->port = 1;
  return node;
}

// The next open has to be above every epoch that was given: what a producer writes under an epoch
// of before would be taken for a repetition.
void raise_producers(Topic& topic, std::uint32_t epochs) {
  const auto producers = topic.producers;
  for (const ProducerRecord& known : producers) {
    if (known.epoch == 0) continue;
    auto producer = std::make_shared<ProducerRecord>(known);
    producer->epoch += epochs;
    topic.producers.put(std::move(producer));
  }
  const auto fences = topic.fences;
  for (const ProducerFence& known : fences) {
    if (known.epoch == kFencedForGood) continue;
    topic.fences.put(std::make_shared<const ProducerFence>(
        ProducerFence{known.producer_id, known.epoch + epochs}));
  }
}

}  // namespace

bool is_recovered_from(const Image& now, const Image& from) {
  return now.position >= from.position + kLostPositions &&
         now.chain_hash == recovered_chain_hash(from, now);
}

std::shared_ptr<const Image> recovered_image(const Image& from, const RecoveredGroup& as) {
  auto image = std::make_shared<Image>(from);
  image->group = as.group;
  image->position += kLostPositions + as.skipped_positions;
  image->chain_hash = recovered_chain_hash(from, *image);
  const std::uint32_t ids = kLostIds + as.skipped_ids;
  image->next_topic_id += ids;
  image->next_partition_id += ids;
  image->next_subscription_id += ids;
  if (from.schemas) {
    auto schemas = std::make_shared<SchemaRegistry>(*from.schemas);
    schemas->next_id += ids;
    image->schemas = std::move(schemas);
  }
  image->next_producer_id += ids * (kLostProducerIds / kLostIds);
  skip_lost_epochs(*image, lost_epochs(as));
  // A recovery on a removed node's directory makes it a member again.
  for (const RemovedNode& node : from.removed_nodes) {
    if (as.alone || node.id == as.survivor) image->removed_nodes.erase(node.disk_id);
  }
  if (as.survivor != 0) give_up_other_voters(*image, from, as.survivor);
  if (as.alone) {
    image->cluster_id = as.alone->cluster_id;
    for (const NodeRecord& node : from.nodes) image->nodes.erase(node.id);
    image->nodes.put(node_of(*as.alone));
  }
  image->loads = {};
  for (const Topic& known : from.topics_by_id) {
    auto topic = std::make_shared<Topic>(known);
    std::vector<PartitionRecord> partitions;
    for (const PartitionRecord& partition : known.partitions())
      partitions.push_back(recovered(partition, from, as));
    topic->set_partitions(std::move(partitions));
    raise_producers(*topic, lost_epochs(as));
    if (!as.is_complete) note_older_state(*topic, static_cast<TimeUs>(as.group));
    image->loads.changed(topic->id, {}, topic->partitions());
    image->topics.put(topic);
    image->topics_by_id.put(topic);
  }
  return image;
}

}  // namespace andyx::server
