// The disks of a node, and which replica is on which. Disk 0 is --data-dir. It stores a route for
// each replica on another disk, so a node knows what it lacks if a disk is missing. A route is
// durable before anything is written under it. A partition's data on any other disk is an earlier
// copy, which only kept_copies.h may delete.
//
// Threads: any. Owned by the node's routing shard (routing_shard.h).
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "protocol/net/threads.h"
#include "server/core/metadata/node_rooms.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class IsolatedShard;

// A disk that is opened again gets a new index, and keeps its number.
using DiskIndex = std::size_t;

struct NodeDisk {
  std::uint32_t number = 0;  // identifies it in routes, and is never reused
  std::string path;
  std::unique_ptr<storage::StorageShard> shard{};  // null if it could not be opened
  IsolatedShard* isolated = nullptr;               // `shard`, if it is an additional disk
  std::string why_missing{};
  std::uint64_t device = 0;  // disks on one device share its free space
  bool is_draining = false;
  bool is_unlisted = false;  // it was added by a command, and is not in --disks
};

struct DiskState {
  storage::ShardStatus status{};
  std::uint32_t replicas = 0;
  std::uint64_t stalled_ms = 0;         // how long a read has been waiting
  bool is_given_up = false;             // an operator has accepted its loss
  bool is_retired = false;              // it is offline, and a later index has taken its place
  std::uint64_t device_free_bytes = 0;  // of which `status` has this disk's share

  bool is_offline() const { return status.error == ErrorCode::kStorageFailed; }
  bool accepts_writes() const {
    return status.error == ErrorCode::kOk && status.sync_running_us < 1'000'000 &&
           stalled_ms < 1'000;
  }
  std::int64_t spare_bytes() const {
    return server::spare_bytes(status.disk_bytes, status.free_bytes);
  }
  double capacity() const {
    return 1 + static_cast<double>(status.disk_bytes) + static_cast<double>(status.free_bytes);
  }
};

// Returns the stored routes, as disk numbers by partition.
Result<std::map<PartitionId, std::uint32_t>> read_routes(const storage::StorageShard& first);
storage::StatePut route_row(PartitionId id, std::uint32_t number);

// What is known about the earlier copy of a partition on a disk, which may be offline.
enum class CopyMark : char {
  kNone = 0,
  kKept = 'k',        // it may have messages that no replica has
  kSuperseded = 's',  // the replica has received all of it, by a move or from other nodes
};
using CopyMarks = std::map<std::pair<PartitionId, std::uint32_t>, CopyMark>;  // by disk number
Result<CopyMarks> read_copy_marks(const storage::StorageShard& first);
storage::StatePut copy_mark_row(PartitionId id, std::uint32_t number, CopyMark mark);

struct EarlierCopy {
  PartitionId id = 0;
  DiskIndex disk = 0;

  auto operator<=>(const EarlierCopy&) const = default;
};

class DiskSet {
 public:
  static constexpr std::size_t kMaxIndexes = 256;

  DiskSet(std::vector<NodeDisk> disks, const std::map<PartitionId, DiskIndex>& routes,
          CopyMarks marks = {}, std::set<EarlierCopy> copies = {});

  // Elements are only appended, and never change or move.
  std::span<const NodeDisk> disks() const { return {disks_.data(), count_}; }
  bool is_single() const { return count_ == 1; }
  std::string name_of(DiskIndex disk) const;  // differs from the path if another disk has that now
  // Appends an open disk, which has data of the partitions `stored`. If it has the number of an
  // offline disk, the replicas that wait for it return when they are claimed. One thread at a time.
  void add(NodeDisk disk, const std::set<PartitionId>& stored);
  void give_up(DiskIndex disk);
  void refresh();                         // reads the states from the shards
  std::vector<DiskState> states() const;  // as of the last refresh()
  std::uint64_t error_changes() const { return error_changes_; }

  DiskIndex disk_of(PartitionId id) const;
  ErrorCode error_of(PartitionId id) const;  // of its disk
  std::vector<PartitionId> replicas_on(DiskIndex disk) const;
  std::vector<PartitionId> routed_to(std::uint32_t number) const;  // whether claimed or not
  std::vector<PartitionId> offline_partitions() const;

  // ---- Access

  enum class Intent : std::uint8_t { kRead, kWriteRows, kRewriteLog };
  // Returns the partition's shard, where its data stays while the pointer is held. Except for
  // kRead, this waits while the route is being changed. kStorageFailed: the disk is offline.
  Result<std::shared_ptr<storage::StorageShard>> access(PartitionId id, Intent intent);
  Status advance_start(storage::LogId log, Offset start);
  void
  stop_waiting();  // makes those calls fail instead, and so does a disk that is slow from now on

  // ---- The life of a replica

  // Counts the replica as open. If it has no data, it gets the best disk.
  // Returns true if that needs a new route; `stored` is then called on a thread of disk 0.
  bool claim(PartitionId id, const std::function<void(ErrorCode)>& stored);
  // The metadata no longer assigns the partition to this node.
  void release(PartitionId id);
  void release_unclaimed(const std::function<bool(PartitionId)>& is_kept);
  // Deletes the routes that were released before the previous call and lead to no data. Blocks.
  void forget_released();
  // Gives a replica whose disk is offline an empty place on another one, and marks the copy that it
  // leaves behind. Blocks.
  Status relocate(PartitionId id, CopyMark mark);
  bool has_disk_returned(PartitionId id) const;
  void rejoin_disk(PartitionId id);  // if it has returned; the replica must be closed

  // ---- Earlier copies. A disk with such a copy receives no replica of that partition.

  std::vector<EarlierCopy> copies() const;                  // on online disks
  std::vector<PartitionId> partitions_with_copies() const;  // also on offline and missing disks
  bool has_copy(EarlierCopy copy) const;
  void add_copy(EarlierCopy copy);
  void forget_copy(EarlierCopy copy);  // after its data has been deleted
  CopyMark mark_of(EarlierCopy copy) const;
  void set_mark(EarlierCopy copy, CopyMark mark);  // durable soon
  // Prevents moves and relocations until unpin(). Returns false if one is in progress.
  bool pin(PartitionId id);
  void unpin();
  // Makes the copy the replica, and the replica a kept copy. It must be pinned and closed. Blocks.
  Status return_to(EarlierCopy copy);

  // ---- Moving an open replica; one at a time (disk_mover.h)

  PartitionId moving() const { return moving_; }  // 0: none
  bool begin_move(PartitionId id, DiskIndex from, DiskIndex to);
  Status check_move() const;  // fails if what has been copied may be outdated
  Status freeze_move();       // delays changes until thaw_move(); blocks
  // Switches the route. After kStorageFailed, only a restart can tell which route counts. Blocks.
  Status commit_move(DiskIndex to);
  bool has_old_readers() const;
  void thaw_move();
  void end_move();

 private:
  struct Route {
    DiskIndex disk = 0;
    std::uint32_t writers = 0;
    bool is_claimed = false;
    bool is_changing = false;   // writers wait
    bool is_uncertain = false;  // writers fail
    bool was_rewritten = false;
  };
  using Lock = std::unique_lock<std::mutex>;

  const std::shared_ptr<Route>& route_of(PartitionId id);
  void share_free_space(std::uint64_t device);
  void set_disk(Route& route, DiskIndex disk);
  std::optional<DiskIndex> best_disk(PartitionId id) const;
  std::optional<DiskIndex> returned_as(DiskIndex disk) const;
  std::vector<storage::StatePut> route_rows(PartitionId id, DiskIndex disk) const;
  void remember_mark(EarlierCopy copy, CopyMark mark);

  std::vector<NodeDisk> disks_ = std::vector<NodeDisk>(kMaxIndexes);
  std::atomic<std::size_t> count_{0};
  std::atomic<std::uint64_t> error_changes_{0};
  mutable std::mutex mutex_;
  net::Condition changed_;
  std::vector<DiskState> states_;
  std::map<PartitionId, std::shared_ptr<Route>> routes_;
  std::map<PartitionId, bool> released_;       // true after forget_released() has seen it once
  std::vector<std::uint64_t> rejected_reads_;  // by disk, when it last stopped stalling
  // Both have at most one entry for each replica that a disk had when it went offline.
  CopyMarks marks_;
  std::set<EarlierCopy> copies_;
  PartitionId pinned_ = 0;
  std::atomic<PartitionId> moving_{0};
  std::weak_ptr<Route> old_route_;
  bool is_stopping_ = false;
};

}  // namespace andyx::server
