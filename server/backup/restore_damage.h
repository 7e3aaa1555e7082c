// What damaged objects have cost a restore. Values.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>
#include "server/core/backup/manifest.h"

namespace andyx::server {

struct RestoreLoss {
  enum class Kind : std::uint8_t {
    kMessages,      // the log has lost batches in their place
    kUnreadable,    // they stay in the store, and can be read again if the object is put back
    kTransactions,  // those that were open at `to`, from `from` on, have been aborted
    kPositions,     // the subscriptions continue from older positions
  };
  Kind kind{};
  std::string partition{};  // its name for people
  Offset from = 0, to = 0;
  std::string cause{};  // as in "bundles/000000000007-123 is missing"

  std::string describe() const;
};

struct RestoreDamage {
  std::set<std::string> objects{};    // their keys, also of those that have cost nothing
  std::vector<RestoreLoss> losses{};  // at most a few for each damaged block or bundle of a log
  // Manifest entries that make the next backup replace the damaged chunks from the disk.
  std::vector<LogBackup> shortened_logs{};
  bool has_damaged_bundle = false;

  // Extends the last loss if `loss` continues it.
  void add(RestoreLoss loss);
  // Returns one line for each loss, by partition.
  std::vector<std::string> describe() const;
};

}  // namespace andyx::server
