// Who is in a partition's in-sync set, and who is main.
#include <array>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "protocol/base/count_text.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/key_versions.h"
#include "server/core/metadata/replay_rules.h"
#include "server/core/metadata/successors.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

// The same main under a new epoch where nobody else could lead.
Status elect_another(const Image& image, ReplicationRecord& record) {
  if (Successors(image, record.main, {}).elect(record)) return {};
  return elect_main(record, record.main);
}

// Returns whether a replica that may lack committed messages has become the main.
bool elects_outdated(const PartitionRecord& before, const PartitionRecord& after) {
  return after.main != 0 && after.main_epoch != before.main_epoch &&
         !holds(before.in_sync, after.main) && !holds(before.eligible, after.main);
}

Outcome apply_to_record(Image& image, const auto& command, TimeUs time_us) {
  auto record = record_after(image, command);
  if (!record) return {.status = std::unexpected(record.error())};
  const PartitionRecord& before = image.partition({command.topic_id, command.partition});
  if (*record == before) return {};
  const bool loses_messages = elects_outdated(before, *record);
  put_partition(image, command.topic_id, std::move(*record));
  if (loses_messages) note_older_state(image, command.topic_id, time_us);
  return {};
}

constexpr std::size_t kPrefetchedRecords = 32;

// The records of a large cluster are in no cache. Short loops let their loads overlap.
void prefetch_records(const Image& image, std::span<const PartitionRef> refs) {
  std::array<const Topic*, kPrefetchedRecords> topics{};
  const std::size_t count = std::min(refs.size(), topics.size());
  for (std::size_t i = 0; i < count; ++i)
    topics[i] = &image.topics_by_id.prefetch_in_both(image.topics, refs[i].topic);
  for (std::size_t i = 0; i < count; ++i) topics[i]->partitions().prefetch(refs[i].index);
}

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

void put_partition(Image& image, TopicId topic, PartitionRecord partition) {
  image.topics_by_id.change_in_both(image.topics, topic, [&](Topic& changed) {
    image.loads.partition_changed(topic, &changed.partitions()[partition.index], &partition);
    changed.put_partition(std::move(partition));
  });
}

void change_partitions(Image& image, NodeId node,
                       const std::function<void(const Topic&, ReplicationRecord&)>& change) {
  std::vector<PartitionRef> refs = image.loads.replicas_of(node).list();
  if (!std::ranges::is_sorted(refs)) std::ranges::sort(refs);
  ReplicationRecords records(image);
  for (std::size_t i = 0; i < refs.size(); ++i) {
    if (i % kPrefetchedRecords == 0) prefetch_records(image, std::span(refs).subspan(i));
    const Topic& topic = *image.topics_by_id.lower_bound(refs[i].topic);
    const PartitionRecord& partition = topic.partitions()[refs[i].index];
    ReplicationRecord& record = records.of(partition);
    change(topic, record);
    PartitionRecord stored = partition;
    store_record(record, stored);
    if (stored != partition) put_partition(image, refs[i].topic, std::move(stored));
  }
}

Result<PartitionRecord> record_after(const Image& image, const ChangeInSyncCommand& command) {
  const auto found = find_partition(image, command.topic_id, command.partition);
  if (!found) return std::unexpected(found.error());
  ReplicationRecord record = replication_record(image, *found->record);
  const Leavers leavers = follows_rule(image, ReplayRule::kReplicasLeaveTogether)
                              ? Leavers::kTogether
                              : Leavers::kInTurn;
  if (auto status = change_in_sync(record, command.proposal, leavers); !status)
    return std::unexpected(status.error());
  PartitionRecord changed = *found->record;
  PartitionRecord with_new_set = changed;
  store_record(record, with_new_set);
  want_min_in_sync(record, min_in_sync_for(image, *found->topic, with_new_set));
  store_record(record, changed);
  return changed;
}

Outcome ReportDiscardedCommand::apply(Image& image, TimeUs time_us) const {
  const auto found = find_partition(image, topic_id, partition);
  if (!found) return {.status = std::unexpected(found.error())};
  if (range.epoch == 0 || range.from >= range.to)
    return refused(ErrorCode::kBadArgument,
                   "a report of discarded messages needs an epoch and at least one offset");
  PartitionRecord changed = *found->record;
  const bool is_new = !changed.discarded.covers(range);
  changed.discarded.add(range);
  put_partition(image, topic_id, std::move(changed));
  if (is_new) note_older_state(image, topic_id, time_us);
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
  if (const auto node = image.find_node(command.node);
      node && node->is_demoted() && command.main_epoch == 0 && !command.forced) {
    return fail(
        ErrorCode::kNotInSync,
        "node " + std::to_string(node->id) + " is demoted, so it would lose the main again",
        "Specify another node, or end the demotion. andyx-cli cluster status shows its cause.");
  }
  ReplicationRecord record = replication_record(image, *found->record);
  const Status elected = command.forced      ? force_main(record, command.node)
                         : command.node == 0 ? elect_another(image, record)
                                             : elect_main(record, command.node);
  if (!elected) return std::unexpected(elected.error());
  PartitionRecord changed = *found->record;
  // An operator's choice, which has no epoch, becomes the preferred main, or it would be undone.
  if (command.main_epoch == 0 && changed.assigned.erase(command.node)) {
    const NodeList others = std::exchange(changed.assigned, {command.node});
    for (const NodeId other : others) changed.assigned.push_back(other);
  }
  store_record(record, changed);
  return changed;
}

Outcome ElectMainsCommand::apply(Image& image, TimeUs) const {
  if (!image.find_node(away_from)) {
    return refused(ErrorCode::kUnknownNode, "the cluster has no node " + std::to_string(away_from));
  }
  Successors successors(image, away_from, avoid);
  if (stops_fetches(image.find_node(away_from)->verdict)) successors.consider_eligible();
  std::uint64_t moved = 0;
  change_partitions(image, away_from, [&](const Topic&, ReplicationRecord& record) {
    if (record.main == away_from) moved += successors.elect(record);
  });
  return {.status = {}, .result = moved};
}

Result<PartitionRecord> record_after(const Image& image, const LoseReplicaCommand& command) {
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

Outcome ChangeInSyncCommand::apply(Image& image, TimeUs time_us) const {
  return apply_to_record(image, *this, time_us);
}

Outcome ElectMainCommand::apply(Image& image, TimeUs time_us) const {
  return apply_to_record(image, *this, time_us);
}

Outcome ChangeReplicasCommand::apply(Image& image, TimeUs time_us) const {
  return apply_to_record(image, *this, time_us);
}

Outcome LoseReplicaCommand::apply(Image& image, TimeUs time_us) const {
  return apply_to_record(image, *this, time_us);
}

Outcome ChangePartitionsCommand::apply(Image& image, TimeUs time_us) const {
  Status status;
  // A copy of the image would share its pages again, so a rejection is undone from this list.
  std::vector<std::pair<TopicId, PartitionRecord>> replaced;
  replaced.reserve(in_sync.size() + elections.size() + replicas.size() + losses.size());
  std::set<TopicId> outdated;
  const auto apply_one = [&](TopicId topic, Result<PartitionRecord> record) {
    if (!record) {
      status = std::unexpected(std::move(record.error()));
      return;
    }
    replaced.emplace_back(topic, image.partition({topic, record->index}));
    if (elects_outdated(replaced.back().second, *record)) outdated.insert(topic);
    put_partition(image, topic, std::move(*record));
  };
  const auto apply_all = [&](const auto& commands) {
    for (const auto& command : commands) {
      if (status) apply_one(command.topic_id, record_after(image, command));
    }
  };
  apply_all(in_sync);
  apply_all(elections);
  apply_all(replicas);
  apply_all(losses);
  for (; !status && !replaced.empty(); replaced.pop_back())
    put_partition(image, replaced.back().first, std::move(replaced.back().second));
  if (!status) return {.status = status};
  for (const TopicId topic : outdated) note_older_state(image, topic, time_us);
  return {};
}

}  // namespace andyx::server
