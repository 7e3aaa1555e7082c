// What this node has recently ignored, forgotten or dropped because of a mistake or a limit. Each
// kind of incident is a problem of its topic until it has not happened for a while, or until a
// change of the topic has removed its cause. It costs nothing until an incident is added.
//
// Each entry is also a row in Table::kMeta, so the node still reports it after a restart, whether
// or not it leads the partition. Earlier versions do not read these rows.
//
// Thread: any. Owned by Node, whose shard must be closed before this is destroyed.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "server/core/cluster/problem.h"
#include "storage/storage_shard.h"

namespace andyx::server {

struct Incident {
  static constexpr std::uint64_t kHourMs = 3'600'000, kDayMs = 24 * kHourMs;

  std::string_view code;  // of a ProblemKind, which outlives this
  TopicId topic = 0;      // 0: it concerns the node
  NodeId cause = 0;       // keeps the incidents that different nodes have caused apart
  std::uint64_t count = 1;
  std::uint64_t shown_for_ms = kHourMs;
  // The details of the last occurrence. incident_problems.cc defines their meaning for each code.
  std::uint32_t partition = 0;
  std::uint64_t number = 0;
  std::string text{};
};

class Incidents final : private storage::WriteObserver {
 public:
  // Loads the stored incidents, and stores later ones in `shard`. Call it before any other method.
  Status open(storage::StorageShard& shard);

  // Replaces the topic's earlier incident with this code, and adds its count. Returns false if
  // there was one. Otherwise, it starts to write the row, without waiting for it.
  bool add(Incident incident);
  // Also removes the incidents that have ended, and those of deleted topics, which bounds the size.
  Problems list(const Image& image);
  // Starts to write what has changed since the last call. Only one thread may call it at a time.
  void save();

 private:
  using Key = std::tuple<TopicId, std::string_view, NodeId>;
  struct Entry {
    Incident incident;
    TimeUs added_us = 0;  // on the wall clock

    bool has_ended(TimeUs now_us) const;
  };

  void load(std::string_view key, std::string_view value);
  // Returns the entry's row, or its deletion if there is no entry. It needs the lock.
  storage::StatePut row_of(const Key& key) const;
  void write(std::vector<storage::StatePut> rows);
  void on_written(std::vector<storage::WriteResult> results) override;

  storage::StorageShard* shard_ = nullptr;  // null: nothing is stored
  std::atomic<bool> has_failed_write_{false};
  std::mutex mutex_;
  std::map<Key, Entry> entries_;
  std::set<Key> changed_;  // since the last save()
};

}  // namespace andyx::server
