#include "tests/sim/cluster/disk/disk.h"

#include <cstring>
#include <deque>
#include <filesystem>
#include <fstream>

#include "protocol/base/try.h"
#include "server/broker/disks/disk_set.h"
#include "tests/sim/cluster/disk/objects.h"
#include "tests/sim/cluster/disk/raft_store.h"
#include "tests/sim/cluster/disk/shard.h"
#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {
namespace {

class SimulatedDisk final : public Disk {
 public:
  explicit SimulatedDisk(const std::string& directory)
      : directory_(directory), device_(random_stream("disk " + directory)) {}

  const std::string& directory() const override { return directory_; }

  Disk& add_disk() override {
    const auto& added = additional_.emplace_back(
        create(fmt::format("{}-disk-{}", directory_, additional_.size() + 1)));
    std::filesystem::create_directories(added->directory());
    return *added;
  }
  const std::vector<std::shared_ptr<Disk>>& additional() const override { return additional_; }

  Disk& holder_of(storage::LogId log) override {
    const auto route = *durable().get(storage::Table::kMeta, server::route_row(log / 2, 0).key);
    std::uint32_t number = 0;
    if (route) std::memcpy(&number, route->data(), sizeof number);
    for (const auto& disk : additional_) {
      const auto label = *disk->durable().get(storage::Table::kMeta, "disk-label");
      if (label && std::stoul(label->substr(label->find(' '))) == number) return *disk;
    }
    return *this;
  }

  Result<std::unique_ptr<storage::StorageShard>> open_additional_shard(
      const storage::ShardOptions& options, storage::RecoveryReport* report) override {
    return (*std::ranges::find(additional_, options.directory, &Disk::directory))
        ->open_shard(options, report);
  }

  // With fsync on, recovery always proves the ends of the logs.
  Result<std::unique_ptr<storage::StorageShard>> open_shard(
      const storage::ShardOptions& options, storage::RecoveryReport* report) override {
    ANDYX_TRY(device_.sync());
    if (shard_->is_open) return fail(ErrorCode::kDataDirLocked, directory_ + " is in use");
    format(directory_, 0);
    if (report != nullptr) {
      report->clean_stop = shard_->clean_stop;
      report->logs = static_cast<std::uint32_t>(durable().logs().size());
      if (has_corrupt_batch()) report->data_loss = "a batch is corrupt";
    }
    return open_simulated_shard(device_, shard_, options);
  }

  // The directory holds the number of its store, which therefore moves and disappears with it.
  Result<std::unique_ptr<raft::RaftStore>> open_raft_store(
      const raft::StoreOptions& options) override {
    ANDYX_TRY(device_.sync());
    const auto& [cluster, peer, disk] = options.identity;
    const std::string identity = fmt::format("peer {} of {} on disk {}", peer, cluster, disk);
    std::size_t number = 0;
    if (!(std::ifstream(options.path + "/FORMAT") >> number)) {
      number = raft_logs_.size();
      raft_logs_.emplace_back().identity = identity;
      format(options.path, number);
    }
    StoredRaftLog& stored = raft_logs_.at(number);
    if (stored.is_open) return fail(ErrorCode::kDataDirLocked, options.path + " is in use");
    if (stored.identity != identity) {
      return fail(ErrorCode::kBadArgument,
                  fmt::format("the Raft store {} belongs to {}, but was opened as {}", options.path,
                              stored.identity, identity));
    }
    return open_simulated_raft_store(device_, stored);
  }

  Result<std::unique_ptr<server::ObjectStore>> open_objects(
      const server::ObjectStoreConfig&) override {
    return connect_to_objects();
  }
  Status try_disk(const std::string&) override { return device_.sync(); }

  void crash(Unsynced unsynced) override {
    const auto interrupt = [&](auto& stored) {
      const bool survives = unsynced == Unsynced::kKeep || device_.rng.one_in(4);
      if (stored.unsynced) count(survives ? "disk.unsynced-kept" : "disk.unsynced-lost");
      stored.settle(survives);
      stored.is_open = false;
    };
    interrupt(*shard_);
    for (StoredRaftLog& log : raft_logs_) interrupt(log);
    for (const auto& disk : additional_) disk->crash(unsynced);
  }
  void wipe() override {
    std::filesystem::remove_all(directory_);
    shard_ = std::make_shared<StoredShard>();
    heal();
    for (const auto& disk : additional_) {
      disk->wipe();
      std::filesystem::create_directories(disk->directory());
    }
  }

  std::function<void()> snapshot(Extent extent) override {
    std::vector<std::function<void()>> parts{snapshot_shard()};
    if (extent == Extent::kNode) {
      parts.push_back(snapshot_raft_store());
      for (const auto& disk : additional_) parts.push_back(disk->snapshot(Extent::kShard));
    }
    return [parts] {
      for (const auto& restore : parts) restore();
    };
  }

  void slow_down(Time longest) override { device_.faults.longest_delay = longest; }
  void limit_throughput(std::uint64_t bytes_per_second) override {
    device_.faults.bytes_per_second = bytes_per_second;
  }
  void hang() override {
    device_.faults.syncs_hang = true;
    device_.faults.reads_hang = device_.rng.one_in(3);
  }
  void fail_syncs() override { device_.faults.syncs_fail = true; }
  void fill() override {
    device_.faults.space =
        device_.rng.pick<Space>({Space::kNoAppends, Space::kNoReplacements, Space::kNoReserve});
  }
  void heal() override { device_.faults = {}; }

  std::optional<storage::LostStretch> corrupt_batch() override {
    const auto stretch = shard_->durable.pick_batch(device_.rng);
    if (stretch) corrupt(*stretch);
    return stretch;
  }
  void corrupt_batch(storage::LogId log, Offset offset) override {
    corrupt(shard_->durable.batch_at(log, offset));
  }
  bool has_corrupt_batch() override {
    return !durable().lost().empty() || std::ranges::any_of(additional_, &Disk::has_corrupt_batch);
  }

  const storage::StorageShard& durable() const override { return shard_->durable; }
  std::vector<SharedBytes> batches(storage::LogId log, Offset from, Offset to) const override {
    return shard_->durable.batches(log, from, to);
  }

 private:
  // The key indexes are left out, so the node builds them again.
  std::function<void()> snapshot_shard() {
    const auto copy = std::make_shared<ShardContent>();
    copy->copy_from(shard_->durable);
    return [this, copy, clean_stop = shard_->clean_stop] {
      shard_->durable.copy_from(*copy);
      shard_->clean_stop = clean_stop;
      shard_->key_files.clear();
    };
  }

  // The small files say which of the Raft logs is the current one.
  std::function<void()> snapshot_raft_store() {
    const std::string copy = fmt::format("{}-snapshot-{}", directory_, ++snapshots_);
    std::filesystem::copy(directory_, copy, std::filesystem::copy_options::recursive);
    return [this, copy, logs = raft_logs_] {
      std::filesystem::remove_all(directory_);
      std::filesystem::rename(copy, directory_);
      for (std::size_t i = 0; i < logs.size(); ++i) raft_logs_[i].durable = logs[i].durable;
    };
  }

  void corrupt(const storage::LostStretch& stretch) {
    shard_->durable.lose(stretch);
    after(device_.rng.below(5 * kSecond), [shard = shard_] { shard->detect_corruption(); });
  }

  static void format(const std::string& path, std::size_t number) {
    std::filesystem::create_directories(path);
    std::ofstream(path + "/FORMAT") << number;
  }

  const std::string directory_;
  Device device_;
  std::vector<std::shared_ptr<Disk>> additional_;
  std::shared_ptr<StoredShard> shard_ = std::make_shared<StoredShard>();
  std::deque<StoredRaftLog> raft_logs_;  // all that were ever created
  std::size_t snapshots_ = 0;
};

}  // namespace

std::shared_ptr<Disk> Disk::create(const std::string& directory) {
  return std::make_shared<SimulatedDisk>(directory);
}

}  // namespace andyx::simulation
