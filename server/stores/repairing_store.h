// Wraps a MetadataStore so that every entry is on this node's disk before the node confirms or
// applies it, and writes the metadata back if the store loses entries (docs/internals/metadata.md).
// While a repair is pending, the store appears to be unreachable.
//
// Thread: one at a time, which also runs the callbacks.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/core/cluster/introduction.h"
#include "server/stores/metadata_copy.h"
#include "server/stores/metadata_store.h"

namespace andyx::server {

// The reports of all other metadata nodes. A node that has not responded has none.
using StoreReports = std::map<NodeId, std::optional<StoreReport>>;

struct StoreRepairOptions {
  NodeId node = 0;
  std::uint64_t store_id = 0;  // a store with another id than last time is never overwritten
  Position known = 0;          // the version that this node had applied before it started
  bool repairs = true;
  std::uint64_t retry_ms = 250;
  // After a start, the previous controller has this long to report changes that only it has.
  std::uint64_t await_controller_ms = 10'000;
  MetadataCopy::Rows rows;
  std::function<void(const StoreReport&)> publish;
  std::function<StoreReports(const Image&)> ask_others;
  std::function<void()> on_repaired;  // called on one node for each repair
  // Returns MetadataStore::manual_repair() for a node that has seen this version.
  std::function<std::string(Position)> manual_repair;
};

std::unique_ptr<MetadataStore> make_repairing_store(std::unique_ptr<MetadataStore> store,
                                                    StoreRepairOptions options);

}  // namespace andyx::server
