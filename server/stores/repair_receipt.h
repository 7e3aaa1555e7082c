// Decides which node reports a repair, so that it is reported once, whichever node completes it.
//
// A repair writes a claim whose token marks it as not reported yet. The node that replaces this
// claim reports the repair, and the store lets only one node replace it. The repairing node does so
// immediately. If it fails to, the claim expires like any other, and the next controller reports.
//
// Thread: one at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/stores/metadata_store.h"

namespace andyx::server {

class RepairReceipt {
 public:
  // Returns the claim with which `node` repairs a store that it has found at version `found`.
  static StoreClaim claim_for(NodeId node, ControllerEpoch epoch, Position found);
  // Returns `found` if this is the token of such a claim.
  static std::optional<Position> found_version(const std::string& token);

  // These return the found version of a repair that this node must now report.
  std::optional<Position> on_claim(const std::string& seen, const StoreClaim& next,
                                   const Result<bool>& outcome);
  std::optional<Position> on_head(const StoreHead& head);

 private:
  struct Attempt {
    std::string seen;
    StoreClaim next;
  };
  std::optional<Attempt> unconfirmed_;  // may have replaced the claim of a repair
};

}  // namespace andyx::server
