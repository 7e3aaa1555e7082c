#include "server/broker/disks/kept_copies.h"

#include <algorithm>
#include <cassert>
#include <filesystem>
#include <utility>

#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/disks/replica_data.h"
#include "server/broker/loop/node.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {

namespace {

// Commands select a copy whose owner cannot be read by this name and its partition id.
constexpr std::string_view kUnknownOwner = ".system/unknown";

}  // namespace

Result<bool> KeptCopies::is_needed(EarlierCopy copy, Kept& kept, const Image& image) const {
  DiskSet& set = *node_.disks;
  storage::StorageShard& shard = *set.disks()[copy.disk].shard;
  if (kept.stored.directory.empty()) {
    const auto row = shard.get(storage::Table::kCursor, log_owner_key(copy.id));
    if (!row && row.error().code != ErrorCode::kCorrupt) return std::unexpected(row.error());
    if (row && !*row) return false;
    kept.owner = LogOwner::decode(row ? **row : std::string());
    const auto state = shard.log_state(data_log(copy.id)).value_or(storage::LogState{});
    kept.stored = {kept.owner.topic == 0 ? std::string(kUnknownOwner) : kept.owner.path,
                   kept.owner.topic == 0 ? copy.id : kept.owner.index, set.disks()[copy.disk].path,
                   state.start_offset, state.end_offset};
  }
  const bool is_assigned = image.loads.replicas_of(node_.config.node_id).find(copy.id) != nullptr;
  const PartitionRecord* const record = image.find_partition(kept.owner.topic, kept.owner.index);
  if (record == nullptr || record->partition_id != copy.id ||
      LogOwner::of(*image.find_topic(kept.owner.topic), *record) != kept.owner) {
    // Restored metadata can lack a topic that was never deleted, and can reuse its ids.
    return is_assigned || copy.id >= image.next_partition_id ||
           node_.kept_logs.contains(data_log(copy.id));
  }
  if (!has_batches(shard, copy.id)) return false;
  const auto replica = set.access(copy.id, DiskSet::Intent::kRead);
  if (set.mark_of(copy) == CopyMark::kSuperseded)
    return !replica && !has_other_complete_replica(image, *record, node_.config.node_id);
  if (!replica) return true;
  assert(replica->get() != &shard);
  if (kept.is_final) return true;
  const Containment found = find_copy_in(**replica, shard, copy.id);
  kept.is_final = found == Containment::kNotContained;
  return found != Containment::kContained;
}

const std::map<EarlierCopy, KeptCopies::Kept>& KeptCopies::review() {
  std::map<EarlierCopy, Kept> before = std::exchange(kept_, {});
  for (const EarlierCopy& copy : node_.disks->copies()) {
    if (node_.stopping) break;
    const bool is_new = !before.contains(copy);
    Kept& kept = before[copy];
    const Result<bool> needed = is_needed(copy, kept, *node_.controller->image());
    if (!needed) continue;
    if (!*needed) {
      static_cast<void>(remove(copy));  // which the next review repeats if it fails
      continue;
    }
    // The next start would otherwise take it for the replica if that is empty.
    node_.disks->set_mark(copy, CopyMark::kKept);
    if (is_new)
      log::warn(
          "keeping an earlier copy of a replica, because it may have messages that the partition lacks",
          {{"partition", kept.stored.name()},
           {"messages", kept.stored.offsets()},
           {"directory", kept.stored.directory},
           {"remedy", "run andyx-cli cluster disk return-to-copy or delete-copy"}});
    kept_.emplace(copy, std::move(kept));
  }
  return kept_;
}

Status KeptCopies::remove(EarlierCopy copy) {
  assert(node_.disks->has_copy(copy) && node_.disks->disk_of(copy.id) != copy.disk);
  kept_.erase(copy);
  ANDYX_TRY(delete_replica_data(*node_.disks->disks()[copy.disk].shard, copy.id));
  node_.disks->forget_copy(copy);
  return {};
}

std::vector<std::string> find_replaced_stores(const std::string& data_dir) {
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(data_dir, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().filename().string().starts_with("raft.replaced"))
      paths.push_back(entry->path());
  }
  std::ranges::sort(paths);
  return paths;
}

}  // namespace andyx::server
