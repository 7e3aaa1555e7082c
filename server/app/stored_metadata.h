// The metadata log of a node that keeps it in a database (server/stores), at its start: begins a
// cluster there, or goes on with its own.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/app/metadata_start.h"

namespace andyx::server {

struct Node;

// How long a controller may be silent before another node takes its place.
inline constexpr std::uint32_t kStoreClaimMs = 1'000;

struct StoredMetadata {
  std::unique_ptr<MetadataLog> log;
  Membership membership;
  std::string store;  // for operators: which, and what it is worth
};

// Blocks. kBadArgument: the store would lose what it confirms, or the node keeps its metadata in
// Raft; kDataLoss: the store has less than this node has seen, or nothing of its cluster, and
// cannot be repaired.
Result<StoredMetadata> open_stored_metadata(Node& host, const NodeSpec& node,
                                            const JoinCluster& join);

// Returns kNodeConflict if a controller is renewing its claim in the cluster's database. Blocks for
// the duration of a claim. Succeeds immediately if this node does not use a database.
Status check_store_is_unused(const Config& config, const Uuid& cluster_id);

}  // namespace andyx::server
