#include "server/core/metadata/partition_changes.h"

#include "server/core/metadata/apply_partitions.h"

namespace andyx::server {

// A repeated proposal is rejected as outdated, so the requests of administrators are not combined.
bool PartitionChanges::can_combine(const Proposal& proposal) {
  const Wish& wish = proposal.wish;
  if (wish.holds<ChangeInSyncCommand>() || wish.holds<LoseReplicaCommand>()) return true;
  if (proposal.decided_in == 0) return false;
  if (const auto* election = wish.get_if<ElectMainCommand>())
    return election->node != 0 && election->main_epoch != 0;
  return wish.holds<ChangeReplicasCommand>();
}

template <typename Change>
std::optional<Status> PartitionChanges::add_to(std::vector<Change>& changes, const Change& change) {
  constexpr std::size_t kMaxChanges = 2'000;
  const std::pair partition(change.topic_id, change.partition);
  if (changed_.size() == kMaxChanges || changed_.contains(partition)) return std::nullopt;
  // The earlier changes concern other partitions, so they cannot affect this one.
  if (const auto record = record_after(image_, change); !record)
    return Status(std::unexpected(record.error()));
  changed_.insert(partition);
  changes.push_back(change);
  return Status();
}

std::optional<Status> PartitionChanges::add(const Proposal& proposal) {
  const Wish& wish = proposal.wish;
  if (const auto* change = wish.get_if<ChangeInSyncCommand>())
    return add_to(command_.in_sync, *change);
  if (const auto* change = wish.get_if<ElectMainCommand>())
    return add_to(command_.elections, *change);
  if (const auto* change = wish.get_if<LoseReplicaCommand>())
    return add_to(command_.losses, *change);
  return add_to(command_.replicas, wish.get<ChangeReplicasCommand>());
}

}  // namespace andyx::server
