// The offsets of a GroupTable: commits, transactions and deletion.
#include <algorithm>

#include "server/core/group/consumer_protocol.h"
#include "server/core/group/group_table.h"

namespace andyx::server {
namespace {

GroupChange marker_change(OffsetTransaction transaction, bool commit, TimeUs ended_us) {
  return {.kind = commit ? GroupChange::Kind::kTransactionCommitted
                         : GroupChange::Kind::kTransactionAborted,
          .transaction = transaction,
          .ended_us = ended_us};
}

GroupError check_forward(const OffsetStore& offsets, const GroupCommitRequest& request) {
  const bool moves_back = std::ranges::any_of(request.offsets, [&](const CommittedOffset& offset) {
    const auto before = offsets.find(offset.of);
    return before && before->offset > offset.offset;
  });
  return moves_back ? GroupError::kAhead : GroupError::kNone;
}

// Tries the commit on a copy of the offsets.
GroupError check_all_fit(OffsetStore trial, const GroupCommitRequest& request, std::size_t room) {
  const std::size_t before = trial.committed_bytes();
  for (const CommittedOffset& offset : request.offsets) {
    const std::size_t used = std::max(trial.committed_bytes(), before) - before;
    if (const GroupError error = trial.check(offset, 0, {room - std::min(room, used)});
        error != GroupError::kNone)
      return error;
    trial.put(offset);
  }
  return GroupError::kNone;
}

}  // namespace

std::optional<std::set<std::string>> GroupTable::Group::subscribed_paths(
    const GroupKey& key, const TopicPaths& paths) const {
  std::set<std::string> subscribed;
  if (!modern) {
    const auto names = classic.subscriptions();
    if (!names) return std::nullopt;
    for (const std::string& name : *names) subscribed.insert(topic_path_in(key.name_space, name));
    return subscribed;
  }
  for (const auto& [id, entry] : modern->subscriptions().entries()) {
    for (const StoredName& name : entry.stored.names)
      subscribed.insert(topic_path_in(key.name_space, name.text));
    for (const TopicId topic : entry.stored.matches) {
      if (auto path = paths(topic)) subscribed.insert(std::move(*path));
    }
  }
  return subscribed;
}

// ---- Commits ----

GroupError GroupTable::check_committer(Group& group, const GroupCommitRequest& request,
                                       GroupTime now) {
  const bool is_transactional = request.transaction.number != 0;
  // Producers before Kafka 2.5 do not know the member whose offsets they commit.
  if (is_transactional && request.generation < 0 && request.member.member_id.empty() &&
      request.member.instance_id.empty() && group.type() != GroupType::kShare)
    return GroupError::kNone;
  if (group.modern) return group.modern->check_commit(request);
  const GroupError error = group.classic.check_commit(request.member, request.generation, now);
  // The member's generation is current, and a producer cannot rejoin the group on its behalf.
  return is_transactional && error == GroupError::kRebalanceInProgress ? GroupError::kNone : error;
}

GroupOutcome GroupTable::commit(const GroupKey& key, GroupCommitRequest request, GroupTime now) {
  // Like Kafka, this accepts an empty group id, which old clients without a group use.
  if (key.id.size() > limits::kMaxGroupIdBytes) return {.error = GroupError::kInvalidGroupId};
  const OffsetTransaction transaction = request.transaction;
  const bool is_pending = transaction.number != 0;
  if (is_pending && has_ended(transaction)) return {.error = GroupError::kTransactionEnded};
  const bool existed = groups_.contains(key);
  if (!existed && request.generation >= 0) return {.error = GroupError::kIllegalGeneration};
  if (!has_room_for(key)) return {.error = GroupError::kTooManyOffsets};
  const auto group = find_or_add(key);
  OffsetStore& offsets = group->second.offsets;
  const std::string_view tenant = tenant_in(key.name_space);
  const auto room = [&] {
    return stored_.room(tenant) - std::min(stored_.room(tenant), pending_.used(tenant));
  };
  GroupOutcome outcome{.error = check_committer(group->second, request, now)};
  if (outcome.error == GroupError::kNone && request.forward_only)
    outcome.error = check_forward(offsets, request);
  if (outcome.error == GroupError::kNone && request.is_atomic)
    outcome.error = check_all_fit(offsets, request, room());
  if (outcome.error != GroupError::kNone) {
    if (!existed) discard(group);
    return outcome;
  }
  // An earlier transaction is still open only if its marker was lost with corrupt data.
  if (const auto found = producers_.find(transaction.producer);
      is_pending && found != producers_.end() && found->second.open != transaction.number)
    end_transaction({transaction.producer, found->second.open}, false, now);

  const auto& modern = group->second.modern;
  const PartitionSet recreated =
      modern && catalog_ ? modern->find_recreated(request, *catalog_) : PartitionSet{};
  std::vector<CommittedOffset> accepted;
  for (CommittedOffset& offset : request.offsets) {
    if (offset.retention_ms <= options_.offsets_retention_us / 1'000) offset.retention_ms = 0;
    const ProducerId producer = is_pending ? transaction.producer : 0;
    outcome.items.push_back(
        has_partition(recreated, partition_key(offset.of)) ? GroupError::kTopicDeleted
        : request.is_atomic
            ? GroupError::kNone
            : offsets.check(offset, producer, {room(), live_.room_with_reserve(tenant)}));
    if (outcome.items.back() != GroupError::kNone) continue;
    offset.committed_us = offsets.next_time_us(offset.of, now.wall_us);
    offset.repeated_since_s = offsets.repeated_since_s(offset);
    if (is_pending)
      put_pending(group, transaction, offset);
    else
      offsets.put(offset);
    recount(group);
    accepted.push_back(std::move(offset));
  }
  // The members may have been assigned their partitions by a coordinator before version 0.7.0.
  if (!accepted.empty() && group->second.history.first_assignments().empty())
    note_assignments(group, now);
  if (!accepted.empty()) touch(group);
  if (!existed && accepted.empty()) discard(group);
  add_offset_changes(changes_,
                     {.kind = is_pending ? GroupChange::Kind::kOffsetsPending
                                         : GroupChange::Kind::kOffsetsCommitted,
                      .key = key,
                      .transaction = transaction},
                     std::move(accepted));
  return outcome;
}

std::vector<CommittedOffset> GroupTable::fetch(
    const GroupKey& key, const std::optional<std::vector<TopicPartition>>& wanted,
    bool require_stable) const {
  std::vector<CommittedOffset> found;
  const auto group = groups_.find(key);
  if (group == groups_.end()) return found;
  const OffsetStore& offsets = group->second.offsets;
  std::vector<TopicPartition> partitions = wanted ? *wanted : offsets.partitions();
  make_set(partitions);
  for (const TopicPartition partition : partitions) {
    if (require_stable && offsets.has_pending(partition))
      found.push_back({.of = partition, .is_unstable = true});
    else if (auto offset = offsets.find(partition))
      found.push_back(std::move(*offset));
  }
  return found;
}

// ---- Transactions ----

bool GroupTable::has_ended(OffsetTransaction transaction) const {
  const auto found = producers_.find(transaction.producer);
  return found != producers_.end() &&
         (transaction.number <= found->second.ended || transaction.number < found->second.open);
}

void GroupTable::put_pending(Groups::iterator group, OffsetTransaction transaction,
                             const CommittedOffset& offset) {
  Producer& producer = producers_[transaction.producer];
  producer.open = transaction.number;
  producer.groups.insert(group->first);
  group->second.offsets.put_pending(transaction.producer, offset);
}

void GroupTable::end_transaction(OffsetTransaction transaction, bool commit, GroupTime now) {
  if (transaction.number == 0) return;
  GroupChange change = marker_change(transaction, commit, now.wall_us);
  if (apply_marker(change)) changes_.push_back(std::move(change));
}

std::vector<OffsetTransaction> GroupTable::pending_transactions() const {
  std::vector<OffsetTransaction> pending;
  for (const auto& [id, producer] : producers_) {
    if (producer.open != 0) pending.push_back({id, producer.open});
  }
  return pending;
}

// Returns false if the marker is a late or repeated one.
bool GroupTable::apply_marker(const GroupChange& marker) {
  const auto [id, number] = marker.transaction;
  Producer& producer = producers_[id];
  if (number <= producer.ended) return false;
  producer.ended = number;
  producer.ended_us = marker.ended_us;
  if (number < producer.open) return true;
  const bool commit =
      marker.kind == GroupChange::Kind::kTransactionCommitted && number == producer.open;
  producer.open = 0;
  for (const GroupKey& key : std::exchange(producer.groups, {})) {
    const auto group = groups_.find(key);
    if (group == groups_.end()) continue;
    group->second.offsets.end_transaction(id, commit);
    touch(group);
  }
  return true;
}

void GroupTable::snapshot_producers(std::vector<GroupChange>& changes) const {
  for (const auto& [id, producer] : producers_) {
    // The outcome does not matter, because that transaction has no pending offsets.
    if (producer.ended != 0)
      changes.push_back(marker_change({id, producer.ended}, false, producer.ended_us));
    for (const GroupKey& key : producer.groups) {
      const auto group = groups_.find(key);
      if (group == groups_.end()) continue;
      add_offset_changes(changes,
                         {.kind = GroupChange::Kind::kOffsetsPending,
                          .key = key,
                          .transaction = {id, producer.open}},
                         group->second.offsets.pending_of(id));
    }
  }
}

// ---- Deleting ----

// Leaves only those in `offsets` that existed.
void GroupTable::remove_offsets(Groups::iterator group, std::vector<CommittedOffset>& offsets) {
  std::erase_if(offsets, [&](const CommittedOffset& offset) {
    return !group->second.offsets.erase(offset.of);
  });
  if (offsets.empty()) return;
  GroupTombstones::Tombstone tombstone{.key = group->first, .partitions = {}};
  for (const CommittedOffset& offset : offsets) {
    tombstone.partitions.push_back(offset.of);
    group->second.history.forget(offset.of.topic);  // or its messages would be owed again
  }
  tombstones_.add(std::move(tombstone));
}

void GroupTable::erase_offsets(Groups::iterator group, std::vector<CommittedOffset> offsets) {
  remove_offsets(group, offsets);
  if (!offsets.empty()) touch(group);
  add_offset_changes(changes_, {.kind = GroupChange::Kind::kOffsetsDeleted, .key = group->first},
                     std::move(offsets));
}

GroupOutcome GroupTable::delete_offsets(const GroupKey& key,
                                        std::span<const TopicPartition> partitions,
                                        const TopicPaths& paths) {
  const auto group = groups_.find(key);
  if (group == groups_.end() || group->second.type() == GroupType::kShare)
    return {.error = GroupError::kUnknownGroup};
  const auto subscribed = group->second.subscribed_paths(key, paths);
  if (!subscribed) return {.error = GroupError::kNotEmpty};

  GroupOutcome outcome;
  std::vector<CommittedOffset> deleted;
  for (const TopicPartition partition : partitions) {
    const auto path = paths(partition.topic);
    const bool in_use = path && subscribed->contains(*path);
    outcome.items.push_back(in_use ? GroupError::kSubscribedToTopic : GroupError::kNone);
    if (!in_use) deleted.push_back({.of = partition});
  }
  erase_offsets(group, std::move(deleted));
  return outcome;
}

}  // namespace andyx::server
