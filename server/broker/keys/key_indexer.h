// Keeps the key index of one replica up to date. The stored index has the messages below
// indexed_offset(), and the tail has those that were appended since. Rows normally come from the
// tail. The log is read only for messages that the tail does not have.
//
// Thread: the partition's loop. Owned by PartitionKeys.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/base/memory_budget.h"
#include "server/broker/keys/index_steps.h"
#include "server/broker/loop/watched_work.h"
#include "server/core/keys/index_validity.h"

namespace andyx::server {

class PartitionLog;
class PartitionKeys;

class KeyIndexer {
 public:
  KeyIndexer(PartitionLog& partition, PartitionKeys& owner);

  // Returns whether the index and the tail together have all messages.
  bool is_ready() const { return has_index() && tail_.from() <= head_.indexed_offset; }
  bool has_index() const { return is_valid_; }
  const storage::KeyIndexHead& head() const { return head_; }
  Offset indexed_offset() const { return has_index() ? head_.indexed_offset : 0; }
  const KeyTail& tail() const { return tail_; }
  // Changes whenever the tail loses messages that the index does not have.
  std::uint64_t revision() const { return revision_; }
  const std::string& error() const { return error_; }  // of the last step; empty if it succeeded
  // Returns whether producers must wait, because the tail is full and will shrink soon.
  bool holds_back_producers() const;

  // ---- Events. Each one may start a step.
  void appended(const KeyBatch& keys);
  void rolled_back(Offset from);
  void log_replaced();  // after a truncation, or if the keys of a batch are unknown
  // Starts a step if one is due. With `is_timer`, any work is due. Returns whether it started one.
  bool work(bool is_timer = false);
  bool has_work() const;
  // Discards the index, because a lookup has shown it to be missing or wrong.
  void rebuild(std::string_view why);

 private:
  bool is_enabled() const;
  IndexedLog log() const;
  std::size_t max_tail_rows() const;
  bool is_tail_full(std::size_t factor = 1) const;
  bool is_blocked_by_transaction() const;
  void restart_tail();
  bool plan(IndexStep& step, bool is_timer);
  void plan_restart(IndexStep& step);
  void finished(IndexStep& step);

  PartitionLog& partition_;
  PartitionKeys& owner_;
  storage::KeyIndexHead head_;  // as it is stored, if is_loaded_
  KeyTail tail_;
  MemoryCharge tail_memory_;
  std::uint64_t revision_ = 0;
  Offset indexed_at_tail_start_ = 0;
  std::uint64_t build_started_ms_ = 0;  // 0: no build is in progress
  WatchedWork watched_;
  std::string error_;
  std::string_view why_invalid_;
  std::shared_ptr<bool> pause_;  // null unless a step waits for the background budget
  bool is_loaded_ = false, is_valid_ = false, is_stepping_ = false;
  bool may_read_tail_ = true;
};

}  // namespace andyx::server
