// Decides about the earlier copies of partitions on a node's disks (disk_set.h), which an
// interrupted move or a returning disk leaves. A copy is deleted if it is incomplete, if its topic
// was deleted, or if the partition is known to have received all its messages. Any other one is
// kept until an operator decides.
//
// Thread: that of DiskCommands. The functions block.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/broker/disks/disk_reports.h"
#include "server/broker/source/log_owner.h"

namespace andyx::server {

class KeptCopies {
 public:
  struct Kept {
    LogOwner owner{};
    StoredPartition stored{};
    bool is_final = false;  // comparing it with the replica again would not change anything
  };

  explicit KeptCopies(const Node& node) : node_(node) {}

  // Deletes the copies that are not needed, and returns the others.
  const std::map<EarlierCopy, Kept>& review();
  Status remove(EarlierCopy copy);

 private:
  Result<bool> is_needed(EarlierCopy copy, Kept& kept, const Image& image) const;

  const Node& node_;
  std::map<EarlierCopy, Kept> kept_;  // a subset of DiskSet::copies()
};

// Returns the Raft stores that recoveries have replaced. They stay until an operator deletes them.
std::vector<std::string> find_replaced_stores(const std::string& data_dir);

}  // namespace andyx::server
