// The disk of one simulated node, which outlives its processes. It keeps the shard and the Raft
// stores in memory. The node's few small files are real; only wipe() and snapshots affect them.
//
// Pass it to Server::start(), with Config::data_dir set to directory() and Config::direct_io off.
// The functions that this class adds never block, and can be called in any process.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/app/node_storage.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

class Disk : public server::NodeStorage {
 public:
  // `directory` is a relative path. It also seeds the latencies.
  static std::shared_ptr<Disk> create(const std::string& directory);
  virtual const std::string& directory() const = 0;

  // Adds a disk for Config::disks. It shares crashes and wipe() with this one, but no other fault.
  virtual Disk& add_disk() = 0;
  virtual const std::vector<std::shared_ptr<Disk>>& additional() const = 0;
  // Returns the disk on which a node that started now would look for the log.
  virtual Disk& holder_of(storage::LogId log) = 0;

  // What happens to the writes that were not synced. With kLose, as in a power failure, most are
  // lost.
  enum class Unsynced : std::uint8_t { kKeep, kLose };
  // Must be called after the node's process was killed, before the next one starts.
  virtual void crash(Unsynced unsynced) = 0;
  // Replaces the disk with an empty, healthy one. The node must not be running.
  virtual void wipe() = 0;
  // Copies what is synced now, and returns a function that restores that state while the node is
  // not running. kNode includes the Raft store, the small files and the additional disks.
  enum class Extent : std::uint8_t { kShard, kNode };
  virtual std::function<void()> snapshot(Extent extent) = 0;

  // These faults last until heal(), even if the node restarts.
  virtual void slow_down(Time longest) = 0;  // syncs and uncached reads take up to this long
  virtual void hang() = 0;                   // syncs stall, and sometimes reads too
  virtual void fail_syncs() = 0;             // this fences the stores, and a start fails with kIo
  virtual void fill() = 0;                   // appends fail with kDiskFull
  // Makes a sync take longer the more messages it writes. 0 removes the limit.
  virtual void limit_throughput(std::uint64_t bytes_per_second) = 0;
  // If a store was fenced, as a shard also is by a stall of 10 s, Server::wait_for_end() then
  // returns kRestart.
  virtual void heal() = 0;

  // Corrupts a random batch, which the next read of it or a scrub some seconds later detects.
  // Returns its offsets, or nothing if no batch is stored.
  virtual std::optional<storage::LostStretch> corrupt_batch() = 0;
  // Does the same to the batch that contains `offset`, which must exist.
  virtual void corrupt_batch(storage::LogId log, Offset offset) = 0;
  // Returns whether a corrupt batch has yet to be restored or deleted.
  virtual bool has_corrupt_batch() = 0;

  // Returns the synced logs and rows, even while the node is down. Its const functions do not
  // block. The reference is valid until the caller waits.
  virtual const storage::StorageShard& durable() const = 0;
  // Returns the synced, intact batches of `log` that overlap [from, to). The node does not notice.
  virtual std::vector<SharedBytes> batches(storage::LogId log, Offset from, Offset to) const = 0;
};

}  // namespace andyx::simulation
