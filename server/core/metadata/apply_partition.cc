// Who is in a partition's in-sync set, and who is main.
#include <map>

#include "protocol/base/count_text.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/successors.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

// The same main under a new epoch where nobody else could lead.
Status elect_another(const Image& image, ReplicationRecord& record) {
  if (Successors(image, record.main, {}).elect(record)) return {};
  return elect_main(record, record.main);
}

Outcome apply_to_record(Image& image, const auto& command) {
  auto record = record_after(image, command);
  if (!record) return {.status = std::unexpected(record.error())};
  const auto topic = image.find_topic(command.topic_id);
  if (*record != topic->partitions()[command.partition])
    put_partition(image, *topic, std::move(*record));
  return {};
}

// Has the same result as applying commands one by one, but replaces each topic only once.
class RecordBatch {
 public:
  explicit RecordBatch(Image& image) : image_(image) {}

  Status add(const auto& command) {
    const std::pair key(command.topic_id, command.partition);
    if (records_.contains(key) || reads_loads(command)) store();
    auto record = record_after(image_, command);
    if (!record) return std::unexpected(record.error());
    records_.emplace(key, std::move(*record));
    return {};
  }

  void store() {
    for (auto at = records_.begin(); at != records_.end();) {
      Topic topic = *image_.find_topic(at->first.first);
      for (; at != records_.end() && at->first.first == topic.id; ++at)
        topic.put_partition(std::move(at->second));
      put_topic(image_, std::move(topic));
    }
    records_.clear();
  }

 private:
  static bool reads_loads(const ElectMainCommand& command) { return command.node == 0; }
  static bool reads_loads(const auto&) { return false; }

  Image& image_;
  std::map<std::pair<TopicId, std::uint32_t>, PartitionRecord> records_;  // at most one per command
};

}  // namespace

Result<FoundPartition> find_partition(const Image& image, TopicId topic, std::uint32_t index) {
  FoundPartition found{.topic = image.find_topic(topic)};
  if (!found.topic) {
    return fail(ErrorCode::kUnknownTopic, "there is no topic with id " + std::to_string(topic));
  }
  const auto& partitions = found.topic->partitions();
  if (index >= partitions.size()) {
    return fail(ErrorCode::kBadArgument,
                "topic " + found.topic->name.path() + " has " +
                    count_text(partitions.size(), "partition") + ", so there is no partition " +
                    std::to_string(index),
                "Specify a partition from 0 to the number of partitions minus 1.");
  }
  found.record = &partitions[index];
  return found;
}

void put_partition(Image& image, const Topic& topic, PartitionRecord partition) {
  Topic changed = topic;
  changed.put_partition(std::move(partition));
  put_topic(image, std::move(changed));
}

Result<PartitionRecord> record_after(const Image& image, const ChangeInSyncCommand& command) {
  const auto found = find_partition(image, command.topic_id, command.partition);
  if (!found) return std::unexpected(found.error());
  ReplicationRecord record = replication_record(image, *found->record);
  if (auto status = change_in_sync(record, command.proposal); !status)
    return std::unexpected(status.error());
  PartitionRecord changed = *found->record;
  PartitionRecord with_new_set = changed;
  store_record(record, with_new_set);
  want_min_in_sync(record, min_in_sync_for(image, *found->topic, with_new_set));
  store_record(record, changed);
  return changed;
}

Outcome ReportDiscardedCommand::apply(Image& image, TimeUs) const {
  if (auto status = require_feature_level(image, FeatureLevel::kSafeDefaults,
                                          "a report of discarded messages");
      !status)
    return {.status = status};
  const auto found = find_partition(image, topic_id, partition);
  if (!found) return {.status = std::unexpected(found.error())};
  if (range.epoch == 0 || range.from >= range.to)
    return refused(ErrorCode::kBadArgument,
                   "a report of discarded messages needs an epoch and at least one offset");
  PartitionRecord changed = *found->record;
  changed.discarded.add(range);
  put_partition(image, *found->topic, std::move(changed));
  return {};
}

Result<PartitionRecord> record_after(const Image& image, const ElectMainCommand& command) {
  const auto found = find_partition(image, command.topic_id, command.partition);
  if (!found) return std::unexpected(found.error());
  const bool same_epoch = command.main_epoch == found->record->main_epoch;
  if (command.main_epoch != 0 && !same_epoch) {
    return fail(ErrorCode::kNotMain, "partition " + std::to_string(command.partition) + " of " +
                                         found->topic->name.path() + " is now in epoch " +
                                         std::to_string(found->record->main_epoch) + ", not " +
                                         std::to_string(command.main_epoch));
  }
  // Wanted as it is: only who names the epoch wants a new one of the same main.
  if (command.node != 0 && command.node == found->record->main && !same_epoch)
    return *found->record;
  ReplicationRecord record = replication_record(image, *found->record);
  const Status elected = command.forced      ? force_main(record, command.node)
                         : command.node == 0 ? elect_another(image, record)
                                             : elect_main(record, command.node);
  if (!elected) return std::unexpected(elected.error());
  PartitionRecord changed = *found->record;
  // An operator's choice, which has no epoch, becomes the preferred main, or it would be undone.
  if (command.main_epoch == 0 && std::erase(changed.assigned, command.node) > 0)
    changed.assigned.insert(changed.assigned.begin(), command.node);
  store_record(record, changed);
  return changed;
}

Outcome ElectMainsCommand::apply(Image& image, TimeUs) const {
  if (!image.find_node(away_from)) {
    return refused(ErrorCode::kUnknownNode, "the cluster has no node " + std::to_string(away_from));
  }
  Successors successors(image, away_from, avoid);
  std::uint64_t moved = 0;
  change_partitions(image, away_from, [&](const Topic&, ReplicationRecord& record) {
    if (record.main == away_from) moved += successors.elect(record);
  });
  return {.status = {}, .result = moved};
}

Result<PartitionRecord> record_after(const Image& image, const LoseReplicaCommand& command) {
  if (auto status = require_feature_level(image, FeatureLevel::kLongRunning, "a lost replica");
      !status)
    return std::unexpected(status.error());
  const auto found = find_partition(image, command.topic_id, command.partition);
  if (!found) return std::unexpected(found.error());
  if (command.main_epoch != found->record->main_epoch)
    return fail(ErrorCode::kNotMain, "the partition is in another epoch");
  ReplicationRecord record = replication_record(image, *found->record);
  if (!lose_replica(record, command.node, command.accepts_loss))
    return fail(ErrorCode::kNotInSync, "no other replica with all messages is online");
  PartitionRecord changed = *found->record;
  store_record(record, changed);
  return changed;
}

Outcome ChangeInSyncCommand::apply(Image& image, TimeUs) const {
  return apply_to_record(image, *this);
}

Outcome ElectMainCommand::apply(Image& image, TimeUs) const {
  return apply_to_record(image, *this);
}

Outcome ChangeReplicasCommand::apply(Image& image, TimeUs) const {
  return apply_to_record(image, *this);
}

Outcome LoseReplicaCommand::apply(Image& image, TimeUs) const {
  return apply_to_record(image, *this);
}

Outcome ChangePartitionsCommand::apply(Image& image, TimeUs) const {
  Status status = require_feature_level(image, FeatureLevel::kLongRunning, "a batch of changes");
  Image changed = image;
  RecordBatch batch(changed);
  const auto apply_all = [&](const auto& commands) {
    for (const auto& command : commands) {
      if (status) status = batch.add(command);
    }
  };
  apply_all(in_sync);
  apply_all(elections);
  apply_all(replicas);
  apply_all(losses);
  if (!status) return {.status = status};
  batch.store();
  image = std::move(changed);
  return {};
}

}  // namespace andyx::server
