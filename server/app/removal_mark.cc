#include "server/app/removal_mark.h"

#include <fmt/format.h>

#include <string>

#include "protocol/base/try.h"
#include "server/app/raft_directory.h"
#include "server/base/log.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr const char* kRemovedKey = "removed-from";

std::string current_group(storage::StorageShard& shard) {
  const Membership membership =
      read_membership(shard).value_or(std::nullopt).value_or(Membership{});
  return fmt::format("{}/{}", membership.cluster_id.text(), membership.group);
}

}  // namespace

void mark_removed(storage::StorageShard& shard) {
  if (const Status written = put_durably(shard, kRemovedKey, current_group(shard)); !written)
    log::warn("could not record that this node was removed", {{"error", written.error().message}});
}

Status check_removal_mark(storage::StorageShard& shard, NodeId node) {
  const auto row = shard.get(storage::Table::kMeta, kRemovedKey);
  ANDYX_TRY(row);
  if (*row != current_group(shard)) return {};
  return std::unexpected(removed_node_error(node));
}

}  // namespace andyx::server
