// The groups and offsets that a GroupTable has deleted during the last day. They outlive a restart
// or failover, so that a reader of __consumer_offsets learns of the deletions that it has missed.
//
// Pure; one thread.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/limits.h"
#include "server/core/base/tenant_ledger.h"
#include "server/core/group/group_record.h"

namespace andyx::server {

class GroupTombstones {
 public:
  struct Tombstone {
    GroupKey key;
    std::vector<TopicPartition> partitions;
    bool is_group_deleted = false;
    TimeUs noticed_us = 0;  // 0 until the next call of expire()
  };

  // If the tenant has no room, this drops its oldest tombstones.
  void add(Tombstone tombstone);
  // Returns false if the change is not a tombstone.
  bool restore(const GroupChange& change);
  // Appends the changes that restore all tombstones.
  void snapshot(std::vector<GroupChange>& changes) const;
  void expire(TimeUs now_us);

  const std::deque<Tombstone>& of_tenant(std::string_view tenant) const;
  std::size_t bytes() const { return ledger_.total(); }

 private:
  static constexpr std::size_t kMaxTenantBytes = limits::kMiB;

  void drop_oldest(std::deque<Tombstone>& tombstones);

  std::map<std::string, std::deque<Tombstone>, std::less<>> by_tenant_;  // bounded by the ledger
  TenantLedger ledger_{kMaxTenantBytes};
};

}  // namespace andyx::server
