// A request to read a partition by offset, and its response. Values.
#pragma once

#include <cstdint>
#include <vector>

#include "common_generated.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/runs.h"
#include "server/runtime/done.h"

namespace andyx::server {

// What a Kafka consumer sees of transactions. Native readers always read committed.
enum class Isolation : std::uint8_t {
  kReadUncommitted,  // everything below the committed offset
  kReadCommitted,    // everything below the stable offset
};

struct ReadRequest {
  std::uint32_t partition = 0;
  Offset offset = 0;
  std::size_t max_bytes = 0;      // about; at least one batch where there is one
  std::uint32_t max_wait_ms = 0;  // for messages, where there are none yet; bounded
  MainEpoch epoch = 0;            // as the client knows it; 0: any
  bool browsing = false;          // it does not count as traffic
};

struct BatchesRead {
  Offset start_offset = 0;  // of the partition
  // The stable offset, or less if there is no message between this value and the stable offset.
  Offset committed_offset = 0;
  MainEpoch epoch = 0;
  batch::Runs batches;              // the first may begin below or above the offset
  std::vector<Offset> cancelled{};  // the delayed messages among them that were cancelled
};

}  // namespace andyx::server
