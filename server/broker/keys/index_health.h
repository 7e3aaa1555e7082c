// Decides whether the key index of one replica is usable, and reports each change for the node's
// heartbeats. A short delay or a single failed step does not count, because both are normal under
// load.
//
// Thread: the partition's loop. Owned by PartitionKeys.
#pragma once

#include <cstdint>
#include <optional>

#include "server/broker/loop/replication_control.h"

namespace andyx::server {

class KeyIndexer;
class PartitionLog;

class IndexHealth {
 public:
  IndexHealth(PartitionLog& partition, const KeyIndexer& indexer)
      : partition_(partition), indexer_(indexer) {}

  IndexState state() const { return state_; }
  // Returns the number of stable offsets that the stored index lacks.
  std::uint64_t lag() const;

  // Call it when the index may have changed, and with `is_timer` once per second.
  void update(bool is_timer = false);
  void close();  // Withdraws the report permanently.

 private:
  PartitionLog& partition_;
  const KeyIndexer& indexer_;
  IndexState state_ = IndexState::kReady;
  std::optional<IndexState> reported_;
  std::uint32_t seconds_behind_ = 0, seconds_failing_ = 0;
  bool is_closed_ = false;
};

}  // namespace andyx::server
