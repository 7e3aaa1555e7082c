// How a node opens its shard and its Raft stores. The default is RocksDB; a simulator provides its
// own. Every call blocks. try_disk(), probe_disk() and open_additional_shard() can be called on any
// thread, and the other functions on the thread that starts the node.
#pragma once

#include <memory>
#include <string>

#include "raft/store/raft_store.h"
#include "server/objects/object_store.h"
#include "storage/rocksdb_shard.h"

namespace andyx::server {

struct Config;

class NodeStorage {
 public:
  virtual ~NodeStorage() = default;

  // Works like storage::open_rocksdb_shard(). `report` can be null.
  virtual Result<std::unique_ptr<storage::StorageShard>> open_shard(
      const storage::ShardOptions& options, storage::RecoveryReport* report) = 0;
  // The same for a directory in --disks.
  virtual Result<std::unique_ptr<storage::StorageShard>> open_additional_shard(
      const storage::ShardOptions& options, storage::RecoveryReport* report) = 0;
  // Works like raft::RaftStore::open(). The shard must be open.
  virtual Result<std::unique_ptr<raft::RaftStore>> open_raft_store(
      const raft::StoreOptions& options) = 0;
  // Checks that the disk accepts writes and returns them. It hangs for as long as the disk does.
  virtual Status try_disk(const std::string& directory) = 0;
  // Uses an additional disk in every way, without a sync. All that matters is whether it returns.
  virtual void probe_disk(const std::string& /*directory*/) {}

  virtual Result<std::unique_ptr<ObjectStore>> open_objects(const ObjectStoreConfig& config) {
    return open_object_store(config);
  }
  // Returns the same storage for repairs, which do not use the disk reserve.
  virtual NodeStorage& without_reserve() { return *this; }
};

// Returns RocksDB on the real file system, without a disk reserve.
NodeStorage& rocksdb_storage();
// Returns RocksDB with the disk reserve of a running node. A null `file_system` is the real one.
std::shared_ptr<NodeStorage> rocksdb_storage_with_reserve(
    const Config& config, std::shared_ptr<rocksdb::FileSystem> file_system);

}  // namespace andyx::server
