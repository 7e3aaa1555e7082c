// A node's durable copy of a metadata log that is stored in a database: a snapshot, the entries
// since the snapshot before it, and the chain hashes of earlier versions. Each change is atomic.
//
// Thread: one at a time. All calls block.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/metadata/metadata_log.h"
#include "server/stores/chain_archive.h"

namespace andyx::server {

class MetadataCopy {
 public:
  // Rows of storage::Table::kMeta. A write that fails may have taken effect, but not after a later
  // read has succeeded.
  struct Rows {
    ReadRow read;
    std::function<Status(std::vector<storage::StatePut>)> write{};
  };
  // This is stored as it is.
  struct Head {
    std::uint64_t store_id = 0;  // identifies the database and the cluster
    Position first = 0, snapshot = 0, end = 0;
    std::uint64_t chain_hash = 0;  // at the end
    ControllerEpoch epoch = 0;
    std::uint64_t slot = 0, parts = 0;  // of the snapshot, which alternates between two slots
  };

  explicit MetadataCopy(Rows rows) : rows_(std::move(rows)), archive_(rows_.read) {}

  // Reads the head if that is necessary. Call it first, and after each failure.
  Status load();
  const Head& head() const { return head_; }

  // Returns kDataLoss if the entries do not continue this history.
  Status append(const std::vector<EntryBytes>& entries);
  Status set_epoch(ControllerEpoch epoch);
  // Replaces the snapshot with a later one of this history, and drops the entries before the old
  // one unless they are recent.
  Status compact(const ImageSnapshotBytes& snapshot);
  // Replaces everything, except for the hashes if the snapshot belongs to the same history.
  enum class History : std::uint8_t { kSame, kOther };
  Status reset(std::uint64_t store_id, const std::optional<ImageSnapshotBytes>& snapshot,
               History history);

  // Returns nothing if the copy does not cover the position.
  Result<std::optional<std::uint64_t>> chain_hash_at(Position position) const;
  Result<std::shared_ptr<const Image>> image() const;

 private:
  Result<EntryBytes> read_row(const std::string& key) const;
  std::vector<std::uint64_t> hashes_through(Position last) const;
  Status replace_snapshot(Head next, const EntryBytes& bytes, Position drop_below,
                          std::vector<storage::StatePut> puts);
  Status commit(const Head& next, std::vector<storage::StatePut> puts);

  Rows rows_;
  ChainArchive archive_;
  Head head_;
  bool is_loaded_ = false;
};

}  // namespace andyx::server
