// Keeps the key index of one replica up to date: the shell around IndexerCore.
//
// Thread: the partition's loop. Owned by PartitionKeys.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/base/memory_budget.h"
#include "server/broker/loop/watched_work.h"
#include "server/core/keys/indexer_core.h"

namespace andyx::server {

class PartitionLog;
class PartitionKeys;

class KeyIndexer {
 public:
  KeyIndexer(PartitionLog& partition, PartitionKeys& owner);

  const IndexerCore& core() const { return core_; }
  Offset indexed_offset() const { return core_.indexed_offset(); }
  // Returns why the index cannot be updated or is incomplete, or nothing.
  std::string error() const;
  KeyPlacement placement() const;
  // Returns whether producers must wait, because the tail is full and will shrink soon.
  bool holds_back_producers() const;

  // ---- Events. Each one may start a step.
  void appended(const KeyBatch& keys);
  void rolled_back(Offset from) { core_.rolled_back(from); }
  void log_replaced();  // after a truncation, or if the keys of a batch are unknown
  void check_validity();
  // Starts a step if one is due. With `is_timer`, any work is due. Returns whether it started one.
  bool work(bool is_timer = false);
  bool has_work() const;
  // Discards the index, because a lookup has shown it to be wrong.
  void rebuild(std::string_view why);
  void reload();
  void set_may_be_elsewhere(bool value) { core_.set_may_be_elsewhere(value); }

 private:
  bool is_enabled() const;
  IndexedLog log() const;
  IndexProgress progress() const;
  void start(std::unique_ptr<IndexStep> step);
  void finished(IndexStep& step);

  PartitionLog& partition_;
  PartitionKeys& owner_;
  IndexerCore core_;
  MemoryCharge tail_memory_;
  std::uint64_t build_started_ms_ = 0;  // 0: no build is in progress
  const TimeUs redriven_until_us_;      // It is final before a node serves.
  WatchedWork watched_;
  std::shared_ptr<bool> pause_;  // null unless a step waits for the background budget
  bool is_stepping_ = false;
  bool is_probing_ = false;  // Producers do not wait for an object store that has failed.
};

}  // namespace andyx::server
