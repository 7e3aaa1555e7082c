#include "server/core/group/group_tombstones.h"

#include <utility>

#include "server/core/base/future_times.h"

namespace andyx::server {
namespace {

// Kafka's default for delete.retention.ms.
constexpr TimeUs kKeepGroupTombstoneUs = TimeUs{24} * 3'600 * 1'000'000;

// Returns an upper bound of both the memory and the stored size.
std::size_t tombstone_bytes(const GroupTombstones::Tombstone& tombstone) {
  return 160 + tombstone.key.name_space.size() + tombstone.key.id.size() +
         (tombstone.partitions.size() * stored_bytes(CommittedOffset{}));
}

}  // namespace

void GroupTombstones::add(Tombstone tombstone) {
  const std::string tenant(tenant_in(tombstone.key.name_space));
  const std::size_t size = tombstone_bytes(tombstone);
  if (size > ledger_.limit(tenant)) return;
  std::deque<Tombstone>& tombstones = by_tenant_[tenant];
  while (size > ledger_.room(tenant)) drop_oldest(tombstones);
  ledger_.change(tenant, 0, size);
  tombstones.push_back(std::move(tombstone));
}

void GroupTombstones::drop_oldest(std::deque<Tombstone>& tombstones) {
  const Tombstone& oldest = tombstones.front();
  ledger_.change(tenant_in(oldest.key.name_space), tombstone_bytes(oldest), 0);
  tombstones.pop_front();
}

bool GroupTombstones::restore(const GroupChange& change) {
  const bool is_group_deleted = change.kind == GroupChange::Kind::kGroupTombstone;
  if (!is_group_deleted && change.kind != GroupChange::Kind::kOffsetsTombstone) return false;
  Tombstone tombstone{.key = change.key,
                      .partitions = {},
                      .is_group_deleted = is_group_deleted,
                      .noticed_us = change.ended_us};
  for (const CommittedOffset& offset : change.offsets) tombstone.partitions.push_back(offset.of);
  add(std::move(tombstone));
  return true;
}

void GroupTombstones::snapshot(std::vector<GroupChange>& changes) const {
  for (const auto& [tenant, tombstones] : by_tenant_) {
    for (const Tombstone& tombstone : tombstones) {
      GroupChange& change = changes.emplace_back();
      change.kind = tombstone.is_group_deleted ? GroupChange::Kind::kGroupTombstone
                                               : GroupChange::Kind::kOffsetsTombstone;
      change.key = tombstone.key;
      change.ended_us = tombstone.noticed_us;
      for (const TopicPartition partition : tombstone.partitions)
        change.offsets.push_back({.of = partition});
    }
  }
}

// The ledger allows about ten thousand tombstones, so visiting all of them is cheap.
void GroupTombstones::expire(TimeUs now_us) {
  for (auto& [tenant, tombstones] : by_tenant_) {
    for (Tombstone& tombstone : tombstones) {
      if (tombstone.noticed_us == 0 || is_future(tombstone.noticed_us, now_us))
        tombstone.noticed_us = now_us;
    }
    while (!tombstones.empty() && now_us - tombstones.front().noticed_us >= kKeepGroupTombstoneUs)
      drop_oldest(tombstones);
  }
  std::erase_if(by_tenant_, [](const auto& each) { return each.second.empty(); });
}

const std::deque<GroupTombstones::Tombstone>& GroupTombstones::of_tenant(
    std::string_view tenant) const {
  static const std::deque<Tombstone> none;
  const auto found = by_tenant_.find(tenant);
  return found == by_tenant_.end() ? none : found->second;
}

}  // namespace andyx::server
