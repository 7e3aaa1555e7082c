#include "server/app/clean_stop.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/app/data_directory.h"
#include "server/broker/disks/disk_set.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr const char* kCleanStopKey = "clean-stop";

bool has_row_of_previous_start(const storage::StorageShard& first_disk,
                               const storage::StorageShard& disk) {
  const auto starts = read_starts(first_disk);
  if (!starts || starts->size() < 2) return false;
  const auto row = disk.get(storage::Table::kMeta, kCleanStopKey);
  return row && *row == std::to_string((*starts)[starts->size() - 2]);
}

}  // namespace

bool has_stopped_cleanly(const Node& node) {
  return std::ranges::all_of(node.disks->disks(), [&](const NodeDisk& disk) {
    return disk.shard && has_row_of_previous_start(*node.shard, *disk.shard);
  });
}

void record_clean_stop(Node& node) {
  for (const NodeDisk& disk : node.disks->disks()) {
    if (!disk.shard || disk.shard->status().error != ErrorCode::kOk) continue;
    storage::WriteGroup group;
    group.puts.push_back({storage::Table::kMeta, kCleanStopKey, std::to_string(node.incarnation)});
    static_cast<void>(write_then(*disk.shard, std::move(group), [](ErrorCode) {}));
  }
}

}  // namespace andyx::server
