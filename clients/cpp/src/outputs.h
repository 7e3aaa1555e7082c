// The encoded outputs of one acknowledgement. Once they are queued, the batches do not change, and
// the consumer's mutex guards the rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "andyx/consumer.h"
#include "protocol/base/shared_bytes.h"

namespace andyx::client {

struct Outputs {
  struct Batch {
    TopicId topic_id = 0;
    std::uint32_t partition = 0;
    SharedBytes bytes;
  };
  std::vector<Batch> batches;  // one for each target partition
  std::size_t size_bytes = 0;
  std::uint64_t number = 0;    // in the order of the consumer's calls
  bool is_awaited = false;     // A caller waits for the outcome, so flush_answers() omits it.
  bool changes_keys = false;   // A target has a key index.
  bool dropped = false;        // The server did not write them in the first attempt.
  std::uint32_t attempts = 0;  // how often it was sent
  std::optional<Status> outcome;
};

// Looks up the topics, and fills in the batches of `encoded`. Blocks, so it must not run on the
// client's thread.
Status encode_outputs(ClientImpl& client, std::uint32_t input_partition,
                      std::span<const Output> outputs, Outputs& encoded);

}  // namespace andyx::client
