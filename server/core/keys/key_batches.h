// Finds the keys and the single messages in record batches of any kind. An empty key counts as no
// key. Pure functions; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "protocol/batch/partitioner.h"
#include "server/core/batch/batch_editor.h"
#include "storage/key_index.h"

namespace andyx::server {

using storage::KeyRow;

storage::KeyHash hash_key(std::string_view key, std::uint64_t seed);

// What one batch means for the keys of its partition.
struct KeyBatch {
  enum class Marker : std::uint8_t { kNone, kCommit, kAbort };

  Offset from = 0, to = 0;
  ProducerId transaction_of = 0;  // 0: it belongs to no transaction
  Marker marker = Marker::kNone;
  std::vector<KeyRow> rows{};
  bool is_lost = false;  // Its keys are unknown.

  void move_to(Offset base_offset);
};

struct KeyPlacement {
  std::uint32_t partition = 0, partitions = 1;
  batch::Partitioner partitioner{};
  std::uint8_t known_misfits = 0;  // other partitioners that list_keys() need not try
  TimeUs redriven_until_us = 0;    // see redriven_keys_until_us()

  bool holds(std::string_view key) const {
    return partitions == 1 || batch::partition_of_key(key, partitions, partitioner) == partition;
  }
};

// Returns the keys of the batch that the editor has open, within [from, to). A redriven batch has
// none, just as it supersedes nothing in compaction, unless version 0.5.0 may have indexed it.
KeyBatch list_keys(batch::BatchEditor& editor, std::uint64_t seed, const KeyPlacement& placement,
                   Offset from = 0, Offset to = kNoOffset);

struct MisplacedKey {
  std::uint32_t record = 0;  // its index in the batch
  Error error;
};
// Returns the first record whose key belongs to another partition. `is_kafka` selects the remedy.
std::optional<MisplacedKey> find_misplaced_key(std::span<const batch::RecordKey> records,
                                               const KeyPlacement& placement,
                                               bool is_kafka = false);

// Returns the message at `offset` as a separate native batch. Fails with kUnknownKey if the batch
// has no message with this key there, and with kCorrupt if the message was lost on all replicas.
Result<SharedBytes> extract_message(const SharedBytes& stored, Offset offset, std::string_view key);

}  // namespace andyx::server
