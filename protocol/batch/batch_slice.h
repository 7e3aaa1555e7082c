// A part of a record batch as a batch of its own: for consumers that get one message of many. Any
// thread.
#pragma once

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"

namespace andyx::batch {

class BatchReader;

// Records [first, first + count) of a verified batch, uncompressed, with the server's fields and
// the producer's times of the original, and no producer stamp (it is not what the producer sent).
// Asserts the range. kDecompressionFailed when the body is damaged.
Result<SharedBytes> slice_batch(ByteSpan batch, std::uint32_t first, std::uint32_t count);
// The same for a batch that is open already, which is cheaper for several slices.
Result<SharedBytes> slice_batch(const BatchReader& reader, std::uint32_t first,
                                std::uint32_t count);

// Returns the records of a verified batch from offset `from` on, which must be inside it, or fewer
// if they do not fit into one batch without compression. If the result reaches the end of the batch
// it keeps the producer stamp, so that a replica that stores it expects the producer's next
// sequence.
Result<SharedBytes> batch_from(ByteSpan batch, Offset from);

}  // namespace andyx::batch
