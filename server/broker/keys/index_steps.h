// The steps of a key index that wait for the disk. Thread: the read pool.
#pragma once

#include <cstddef>
#include <optional>

#include "server/broker/source/log_source.h"
#include "server/core/keys/key_tail.h"

namespace andyx::server {

struct IndexStep {
  enum class Kind : std::uint8_t {
    kLoad,      // reads the stored head
    kWrite,     // stores `write` as it is
    kReadLog,   // adds the rows of the log, at most up to the offset in `write.head`
    kReadTail,  // reads the log up to that offset into `tail`, and stores nothing
  };

  Kind kind = Kind::kLoad;
  PartitionId partition = 0;
  LogSource source;
  storage::KeyIndexWrite write{};
  std::size_t max_rows = 0;

  Result<storage::KeyIndexHead> stored{};  // after the step
  std::optional<KeyTail> tail{};           // empty if it would have more than max_rows

  void run(storage::StorageShard& shard);
};

}  // namespace andyx::server
