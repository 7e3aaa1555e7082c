// A delivery whose messages reach the application one at a time. Each record batch is verified and
// decompressed once, and shared by the messages that come from it. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "andyx/message_batch.h"

namespace andyx::client {

class SplitDelivery {
 public:
  SplitDelivery(std::uint32_t partition, SharedBytes batches,
                std::vector<MessageBatch::Redelivery> redeliveries);

  // Returns a batch that contains only this message. Fails with kBadBatch, kBadChecksum or
  // kDecompressionFailed.
  Result<MessageBatch> message_at(Offset offset);

 private:
  struct Stored {
    ByteSpan bytes;
    Offset end_offset = 0;
  };

  Status index_batches();
  Status open_batch_of(Offset offset);

  const std::uint32_t partition_;
  const SharedBytes bytes_;
  std::vector<MessageBatch::Redelivery> redeliveries_;  // ascending

  std::mutex mutex_;
  std::vector<Stored> batches_;                       // ascending; empty until the first call
  std::shared_ptr<const batch::BatchReader> reader_;  // of the batch that was used last
};

}  // namespace andyx::client
