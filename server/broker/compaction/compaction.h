// The compaction of one copy of a partition, in any role: the shell around CompactionCore. It hands
// measurements and passes to the node's Cleaner, stores the marks, and polls the other copies.
//
// Thread: the partition's loop. Owned by Partition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "protocol/base/error.h"
#include "server/broker/loop/watched_work.h"
#include "server/core/compaction/compaction_core.h"

namespace andyx::server {

class PartitionLog;
struct PassControl;

struct CompactionStatus {
  bool pending = false;  // a requested pass has not finished or failed yet
  bool running = false;
  Offset clean_offset = 0;
  Offset target_offset = 0;                       // of the queued or running pass; otherwise 0
  std::uint64_t done_bytes = 0, total_bytes = 0;  // that the running pass reads
  std::uint64_t dirty_bytes = 0;                  // that no pass has covered yet
  TimeUs due_since_us = 0;                        // 0: no pass is due or running
  std::string error{};                            // of the last pass
};

// The other features of a replica that compaction must not overtake.
class CompactionLimits {
 public:
  virtual Offset backup_limit() const = 0;
  virtual Offset indexed_offset() = 0;  // only if the topic has a key index
  virtual std::optional<std::string> key_index_failure() const = 0;

 protected:
  ~CompactionLimits() = default;
};

class Compaction {
 public:
  // `marks` are those of the partition's log of messages.
  Compaction(PartitionLog& partition, CompactionLimits& limits, CompactionMarks& marks)
      : partition_(partition), limits_(limits), core_(marks) {}

  // Starts a pass regardless of the dirty ratio, over everything below the stable offset that is
  // older than the minimum lag, as soon as a key index has got there. Does nothing unless the topic
  // is compacted.
  void request();
  CompactionStatus status() const;

  // ---- For replication.
  void wanted(Offset to, bool urgent) { core_.wanted(to, urgent); }
  // Abandons the present pass. Call it before the log is reset, repaired or removed.
  void cancel();
  // Prepares for batches from `from` on of a copy with these marks. Calls `ready` with true once
  // they may be restored.
  void prepare_repair(Offset from, const CompactionMarks& source, std::function<void(bool)> ready);

  // ---- For Partition.
  Status recover();  // blocks
  // Takes the settings from the partition's topic. Returns true if the topic is compacted.
  bool apply_settings();
  // Returns false if it need not be called until the settings change.
  bool every_second(TimeUs now_us, std::size_t& reads_left);

 private:
  bool enabled() const;
  LogFacts facts() const;
  bool awaits_key_index() const;
  bool look(TimeUs now_us);
  void measured(const Result<LogMeasure>& measure);
  void run(PassPlan plan, std::uint64_t bytes);
  void finished(const Result<PassOutcome>& outcome);
  void failed(const Error& error);
  // Returns a callback for any thread, which calls `then` on this loop unless the work is
  // cancelled.
  template <typename T>
  auto on_loop(void (Compaction::*then)(const Result<T>&));
  void poll();
  void save(std::function<void(ErrorCode)> done);

  PartitionLog& partition_;
  CompactionLimits& limits_;
  CompactionCore core_;
  std::shared_ptr<PassControl> control_;  // of the present measurement and its pass
  WatchedWork watched_;
  std::uint64_t watched_bytes_ = 0;  // of the pass, at the last check
  std::string error_;
  Offset requested_to_ = 0;  // the end of the log at the latest request
  bool polling_ = false;
};

}  // namespace andyx::server
