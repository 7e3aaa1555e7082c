// Compresses and decompresses the records of a Kafka batch, whose decompressed size is not
// declared. Any thread; contexts are thread-local.
#pragma once

#include <cstdint>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/scratch_buffer.h"

namespace andyx::batch {

// The values are those in the attributes of a Kafka batch.
enum class KafkaCodec : std::uint8_t { kNone = 0, kGzip = 1, kSnappy = 2, kLz4 = 3, kZstd = 4 };

// Replaces `output` with `input` in a form that all Kafka clients can read. Returns false, and
// leaves `output` unspecified, for kNone and if the result would not be smaller.
bool kafka_compress(KafkaCodec codec, ByteSpan input, std::vector<std::uint8_t>& output);

// Returns why Kafka's Java consumer cannot read `input`, or null. It must have been decompressed
// successfully. Stored batches are not checked, because earlier versions have accepted such data.
const char* find_unreadable_frame(KafkaCodec codec, ByteSpan input);

// Holds decompressed bytes. A thread reuses the memory of its previous instance unless it is large.
class KafkaDecompressor {
 public:
  explicit KafkaDecompressor(ScratchBuffer::Lifetime lifetime = ScratchBuffer::Lifetime::kShort)
      : buffer_(lifetime) {}

  // Returns `input` itself for kNone, and otherwise bytes that are valid until the next call.
  // Accepts only what Kafka's own consumer can read: one gzip member, Snappy with or without xerial
  // framing, one LZ4 frame with independent blocks, or Zstd frames. The error is kMessageTooLarge
  // if the result exceeds kMaxKafkaRecordsBytes, and kDecompressionFailed otherwise.
  Result<ByteSpan> decompress(KafkaCodec codec, ByteSpan input);

 private:
  Status gzip(ByteSpan input);
  Status snappy(ByteSpan input);
  Status snappy_block(ByteSpan input);
  Status lz4(ByteSpan input);
  Status zstd(ByteSpan input);
  // Makes the buffer larger than `bytes`. Fails if `bytes` exceeds the limit.
  Status grow_beyond(std::size_t bytes);

  ScratchBuffer buffer_;
  std::size_t used_ = 0;
};

}  // namespace andyx::batch
