#include "server/app/node_storage.h"

#include <utility>

#include "protocol/base/limits.h"
#include "server/app/disk_directory.h"
#include "server/base/config.h"
#include "server/base/disk_trial.h"
#include "storage/disk_reserve.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kDevReserveBytes = limits::kMiB;

class RocksDbStorage final : public NodeStorage {
 public:
  RocksDbStorage() = default;
  RocksDbStorage(std::shared_ptr<rocksdb::FileSystem> file_system, std::uint64_t reserve_bytes)
      : file_system_(std::move(file_system)), reserve_bytes_(reserve_bytes) {}

  Result<std::unique_ptr<storage::StorageShard>> open_shard(
      const storage::ShardOptions& options, storage::RecoveryReport* report) override {
    if (reserve_bytes_ != 0)
      reserve_ =
          storage::DiskReserve::open(file_system_, options.directory + "/reserve", reserve_bytes_);
    return storage::open_rocksdb_shard(options, reserve_, report, reserve_.get());
  }
  Result<std::unique_ptr<storage::StorageShard>> open_additional_shard(
      const storage::ShardOptions& options, storage::RecoveryReport* report) override {
    return RocksDbStorage(file_system_, reserve_bytes_).open_shard(options, report);
  }

  Result<std::unique_ptr<raft::RaftStore>> open_raft_store(
      const raft::StoreOptions& options) override {
    return raft::RaftStore::open(options, reserve_);
  }
  Status try_disk(const std::string& directory) override {
    return server::try_disk(directory + "/trial");
  }
  void probe_disk(const std::string& directory) override { probe_directory(directory); }
  NodeStorage& without_reserve() override { return rocksdb_storage(); }

 private:
  std::shared_ptr<rocksdb::FileSystem> file_system_;
  std::uint64_t reserve_bytes_ = 0;
  std::shared_ptr<storage::DiskReserve> reserve_;  // of the shard that was opened last
};

}  // namespace

NodeStorage& rocksdb_storage() {
  static RocksDbStorage plain;
  return plain;
}

std::shared_ptr<NodeStorage> rocksdb_storage_with_reserve(
    const Config& config, std::shared_ptr<rocksdb::FileSystem> file_system) {
  return std::make_shared<RocksDbStorage>(
      std::move(file_system),
      config.dev ? kDevReserveBytes : storage::DiskReserve::bytes_for(config.generation_bytes));
}

}  // namespace andyx::server
