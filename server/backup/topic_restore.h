// Restores one topic under a new name in a running cluster. The controller creates the topic with a
// RestoreSource, and each replica then fills itself from that backup before it opens.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include "server/broker/source/remote_storage.h"
#include "server/core/backup/backup_messages.h"
#include "server/core/metadata/command.h"
#include "storage/storage_shard.h"

namespace andyx::server {

using OnDamagedObject = std::function<void(const std::string& key)>;

// Finds the topic in the requested backup, or in the newest consistent one that has it. Fails with
// kDataLoss and a list of the losses if objects are damaged, unless the request allows that.
// Blocks.
Result<SalvageTopicCommand> plan_topic_restore(ObjectStore& store, const Image& image,
                                               const BackupRequest& request,
                                               const OnDamagedObject& on_damage);

// Fills a node's replicas, those of one topic together. Thread-safe.
class TopicRestorer {
 public:
  // Sets RemoteStorage::describe_restore.
  TopicRestorer(RemoteStorage& remote, storage::StorageShard& shard);
  void stop();

  // Works as RemoteStorage::restore_replica describes.
  void add(std::shared_ptr<const Topic> topic, std::uint32_t partition, StatusDone done);

 private:
  struct Waiting {
    std::shared_ptr<const Topic> topic;
    std::map<std::uint32_t, StatusDone> partitions;
  };
  Status restore(const Waiting& waiting);

  RemoteStorage& remote_;
  storage::StorageShard& shard_;
  std::mutex mutex_;
  std::map<TopicId, Waiting> waiting_;  // at most the node's replicas
  TopicId running_ = 0;
  std::string progress_;  // of that topic
  std::atomic<bool> is_stopping_ = false;
  ReadPool worker_{1, SIZE_MAX, "andyx-restore"};
};

}  // namespace andyx::server
