// A StorageShard on a simulated disk, which behaves like the RocksDB shard with fsync on. It
// belongs to the process that opens it.
#pragma once

#include "tests/sim/cluster/disk/device.h"
#include "tests/sim/cluster/disk/files.h"
#include "tests/sim/cluster/disk/shard_content.h"

namespace andyx::simulation {

struct StoredShard : Stored<ShardContent> {
  // What the running process sees. It is ahead of the disk by advance_start() and drop_log(), and
  // has only the corruption that was detected.
  std::shared_ptr<ShardContent> view;
  bool clean_stop = false;
  StoredFiles key_files;

  void detect_corruption() {
    for (const storage::LostStretch& stretch : durable.lost()) view->lose(stretch);
  }
};

std::unique_ptr<storage::StorageShard> open_simulated_shard(Device& device,
                                                            std::shared_ptr<StoredShard> stored,
                                                            const storage::ShardOptions& options);

}  // namespace andyx::simulation
