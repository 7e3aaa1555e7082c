// The chain hashes of the versions whose entries a MetadataCopy has dropped. They prove that a
// store which has fallen far behind holds an earlier state of the same history.
//
// The hashes are stored in blocks, which form a ring of 16 MiB. A lookup reads one block. Versions
// that the node has skipped, because it received a snapshot instead, have no hash.
//
// Thread: one at a time. All calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/metadata/metadata_log.h"

namespace andyx::server {

// Reads a row of storage::Table::kMeta.
using ReadRow = std::function<Result<std::optional<std::string>>(const std::string& key)>;

class ChainArchive {
 public:
  // The archive covers at least this many versions before the last one that was added.
  static constexpr Position kReach = 2'000'000;

  // Identifies the oldest version that the copy itself covers.
  struct Anchor {
    std::uint64_t store_id = 0;
    Position position = 0;
    std::uint64_t chain_hash = 0;

    bool operator==(const Anchor&) const = default;
  };

  explicit ChainArchive(ReadRow read) : read_(std::move(read)) {}

  // Call this first, and after each failed write. The archive starts empty unless it was last
  // written with this anchor, because version 0.4.0 changes a copy without updating the archive.
  Status load(const Anchor& anchor);
  // Returns nothing if the hash is not known.
  Result<std::optional<std::uint64_t>> hash_at(Position position) const;

  // Forgets all hashes. This becomes durable with the rows of the next call of add().
  void clear() { ++generation_; }
  // Returns the rows that add the hashes of consecutive versions, in which 0 stands for an unknown
  // one. Write them atomically with the change that gives the copy this anchor.
  std::vector<storage::StatePut> add(Position first, const std::vector<std::uint64_t>& hashes,
                                     const Anchor& anchor) const;

 private:
  struct Block;
  Result<Block> read_block(std::uint64_t number) const;

  ReadRow read_;
  std::uint64_t generation_ = 0;  // the blocks of other generations count as empty
};

}  // namespace andyx::server
