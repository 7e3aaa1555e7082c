// Runs a sweep four times per retention period while this node is the controller. It measures the
// running time, and knows which backups a restore of a topic may still use.
//
// Thread-safe. It has a thread for the sweeps.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <vector>
#include "server/backup/backup_expiry.h"
#include "server/core/cluster/problem.h"
#include "server/core/metadata/image.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {

struct Node;

class BackupSweeper {
 public:
  explicit BackupSweeper(Node& node) : node_(node) {}
  void stop() { worker_.stop(); }  // blocks

  // Ends a sweep in progress, and continues from what a manifest has recorded.
  void reset(RetentionRecord record, std::vector<KeptBackup> kept_backups);
  void set_backups(std::vector<BackupName> backups);
  void add_backup(const BackupName& name);
  // Notes the backups that a new one with this image depends on.
  void note_dependencies(BackupId backup, const Image& image);

  // Keeps a backup until unpin(). Fails if a sweep may be deleting it.
  Result<BackupName> pin(BackupId backup);
  void unpin(BackupId backup);

  // Keeps a backup until its problem is accepted, or the topic is deleted.
  void keep(const KeptBackup& backup);
  std::vector<KeptBackup> kept() const;
  Problems problems() const;  // one for each of kept()

  bool is_due() const;
  // Begins a sweep of the listed backups, which continues while `is_wanted`.
  void start(const std::vector<BackupName>& backups, const StoreOwner& owner,
             std::function<bool()> is_wanted);

  RetentionRecord record() const;
  // Fails if the latest sweep has left obsolete objects, or if none has ended for too long.
  Status progress() const;

 private:
  std::uint64_t running_ms() const;  // the caller holds the mutex
  void sweep(SweepPlan plan, const StoreOwner& owner, const std::function<bool()>& is_wanted);

  Node& node_;
  std::atomic<std::uint64_t> resets_ = 0;
  mutable std::mutex mutex_;
  RetentionRecord record_;
  net::Instant measured_at_ = net::steady_now();  // the moment of `record_.running_ms`
  net::Instant next_sweep_;
  bool is_sweeping_ = false;
  std::optional<Error> failure_;
  std::vector<BackupName> backups_, expired_;  // one for each interval of their retention
  std::multiset<BackupId> pinned_;
  std::vector<KeptBackup> kept_;  // 1,000, and one for each further backup with a loss
  ReadPool worker_{1, 1, "andyx-sweep"};
};

}  // namespace andyx::server
