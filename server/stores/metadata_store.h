// A database that keeps the metadata log of one cluster, as StoreMetadataLog needs it. Every call
// blocks, for a few seconds at most (longer while it connects), and is done as a whole or not at
// all. One thread at a time.
//
// Errors: kTimedOut and kConnectionLost: perhaps done. All others: not done.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "server/metadata/metadata_log.h"

namespace andyx::server {

// What the formats below say; other ones are refused with kUnsupportedVersion.
inline constexpr std::uint32_t kMetadataStoreFormat = 1;
// Snapshots are written and read in parts.
inline constexpr std::size_t kSnapshotPartBytes = 1 << 20;

// Holds a claim for ever, where the metadata have moved to another place.
inline constexpr NodeId kMovedAway = 0xffffffff;

// Who may append. Another one has another token, so that a request which was held up on its way
// comes to nothing, even where the store has lost the latest epoch.
struct StoreClaim {
  std::string token;  // empty: nobody ever did
  ControllerEpoch epoch = 0;
  NodeId holder = 0;  // 0: it was given back
  std::uint32_t ttl_ms = 0;

  bool operator==(const StoreClaim&) const = default;
};

struct StoreHead {
  StoreClaim claim;
  std::uint64_t beats = 0;      // of the holder
  Position start = 0, end = 0;  // of the entries
  std::optional<Position> snapshot;
};

class MetadataStore {
 public:
  virtual ~MetadataStore() = default;

  // At any time; the other calls do it where they have to. Refuses a store whose settings would
  // lose what it has confirmed: kBadArgument names the setting. The other calls repeat that
  // check every two seconds.
  virtual Status connect() = 0;
  virtual Result<StoreHead> head() = 0;
  // `next`, where the token is `seen` still. False: it is not.
  virtual Result<bool> claim(const std::string& seen, const StoreClaim& next) = 0;
  virtual Result<bool> beat(const std::string& token) = 0;
  // False: the token or the end is another one.
  virtual Result<bool> append(Position expected, const std::string& token,
                              const std::vector<EntryBytes>& entries) = 0;
  // From `from` on, `count` or fewer: what is there of them without a gap.
  virtual Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) = 0;
  // Of the snapshot for that position, in order: number 0 is the first one, and begins it anew.
  // The parts stay private to this object until put_snapshot() or begin_anew() publishes them.
  virtual Status put_part(Position snapshot, std::uint64_t number, const EntryBytes& part) = 0;
  // Its parts are there: it is the snapshot now, where there is no newer one.
  virtual Status put_snapshot(Position snapshot) = 0;
  virtual Result<std::optional<ImageSnapshotBytes>> get_snapshot() = 0;
  virtual Status trim(Position before) = 0;
  // Instead of all that is there: the log goes on behind this snapshot, whose parts are there.
  // If `seen` is given, it fails unless the store still has that token and end.
  virtual Status begin_anew(const StoreClaim& claim, Position snapshot,
                            const std::optional<StoreHead>& seen) = 0;

  // For an operator: which one it is, without passwords, and what its durability is worth.
  virtual std::string name() const = 0;
  virtual std::string worth() const = 0;
  // Returns what to do if it has lost changes that the nodes cannot restore.
  virtual std::string manual_repair() const;
};

// Returns whether a call that has failed with this code may have taken effect.
inline bool perhaps_done(ErrorCode code) {
  return code == ErrorCode::kTimedOut || code == ErrorCode::kConnectionLost;
}

// Of the user of a database, asked for at each connection: it may have changed.
using StorePassword = std::function<Result<std::string>()>;

// Returns kDataLoss, with the remedy for a manual repair.
std::unexpected<Error> lost_metadata(const MetadataStore& store, const std::string& evidence);

// All parts of a snapshot, the last one shorter than kSnapshotPartBytes. `between` them others may
// use the store.
Status put_parts(MetadataStore& store, const ImageSnapshotBytes& snapshot,
                 const std::function<void()>& between);

}  // namespace andyx::server
