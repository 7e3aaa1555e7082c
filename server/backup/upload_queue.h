// Writes the objects of one node's part of a backup, several at a time, within a number of bytes.
// A failed chunk fails only its partition. After any other failure, or if the chunks of several
// partitions fail unexpectedly, it writes nothing more.
//
// Thread: one that may block. It waits for its writes when it is destroyed.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>
#include "server/broker/tiering/remote_storage.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {

class UploadQueue {
 public:
  UploadQueue(RemoteStorage& remote, ReadPool& writers, BackupId backup)
      : remote_(remote), writers_(writers), backup_(backup) {}
  ~UploadQueue() { (void)wait_for(0); }
  UploadQueue(const UploadQueue&) = delete;
  UploadQueue& operator=(const UploadQueue&) = delete;

  BackupId backup() const { return backup_; }
  ObjectId new_id() const { return {backup_, net::environment().random()}; }

  void expect_failure(PartitionId partition);  // before its first chunk
  Status add_chunk(PartitionId partition, const ChunkIndex& index, std::vector<SharedBytes> blocks);
  Status add_section(BundleSection section);
  // Returns the bundles once everything is stored.
  Result<std::vector<ObjectId>> finish();
  // Waits for the writes in flight, and returns the partitions whose chunks have failed.
  const std::map<PartitionId, Error>& failed() {
    (void)wait_for(0);
    return failed_;
  }
  Status status() { return wait_for(SIZE_MAX); }

 private:
  Status put(PartitionId partition, std::string key,
             std::vector<SharedBytes> parts);  // 0: a bundle
  Status status_of(PartitionId partition) const;
  void record_failure(PartitionId partition, const Error& error);
  Status close_bundle();
  Status wait_for(std::size_t max_bytes_in_flight);

  RemoteStorage& remote_;
  ReadPool& writers_;
  const BackupId backup_;
  Bundle bundle_;
  std::size_t bundle_bytes_ = 0;
  std::vector<ObjectId> bundles_;
  std::mutex mutex_;
  net::Condition written_;
  std::size_t bytes_in_flight_ = 0;
  Status status_;
  std::map<PartitionId, Error> failed_;
  std::set<PartitionId> expected_;
  int unexpected_failures_ = 0;
};

}  // namespace andyx::server
