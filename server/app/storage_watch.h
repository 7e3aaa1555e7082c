// Watches the storage of a node. What is wrong with it stands in the log, once. Where it has
// stopped for good, and that of the metadata too, the disk is tried again and again; once it takes
// writes and gives them back, the node is to begin anew: recovery reads what the disk really has.
// In a cluster others lead meanwhile.
//
// Thread: the control loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "protocol/net/loop.h"
#include "server/app/node_storage.h"
#include "server/base/disk_trial.h"
#include "server/base/storage_trouble.h"

namespace andyx::server {

class StorageWatch {
 public:
  StorageWatch(net::Loop& loop, const storage::StorageShard& shard,
               std::shared_ptr<NodeStorage> disk, std::string data_dir,
               std::function<void()> begin_anew);

  void metadata_failed(const Error& error);

 private:
  void look();
  void say(const StorageTrouble& trouble);
  void say_mended(std::uint64_t files);
  void report_erasure(const storage::ErasureStatus& erasure);

  net::Loop& loop_;
  const storage::StorageShard& shard_;
  const std::shared_ptr<NodeStorage> disk_;  // a trial can outlive the server
  const std::string data_dir_;
  const std::function<void()> begin_anew_;
  const std::uint64_t since_ms_;
  bool metadata_failed_ = false;
  StorageTrouble said_;
  std::uint64_t mended_files_ = 0;
  std::uint64_t erasure_passes_ = 0;  // that had ended at the last warning
  std::uint64_t next_erasure_warning_ms_ = 0;
  std::uint64_t troubled_ms_ = 0;  // when there last was trouble
  std::unique_ptr<DiskTrial> trial_;
  std::uint64_t try_at_ms_ = 0;
  std::unique_ptr<net::Loop::Timer> timer_;
};

}  // namespace andyx::server
