#include "server/app/stored_metadata.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "server/app/applied_metadata.h"
#include "server/app/manual_repair.h"
#include "server/app/store_repair_link.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/cluster/introductions.h"
#include "server/stores/open_store.h"
#include "server/stores/store_metadata_log.h"

namespace andyx::server {
namespace {

// That it is the store of this cluster, and has what this node has seen.
Status check_content(MetadataStore& store, const Config& config, const Membership& membership,
                     Position known) {
  const auto head = store.head();
  if (!head) return std::unexpected(head.error());
  const std::string cluster = membership.cluster_id.text();
  if (head->claim.holder == kMovedAway) {
    return fail(ErrorCode::kBadArgument,
                "the metadata of cluster " + cluster + " has been moved from " + store.name() +
                    " to another store",
                "Specify the new store with --metadata-store.");
  }
  if (head->end == 0 && (known != 0 || !membership.founder)) {
    return fail(
        ErrorCode::kBadArgument, store.name() + " contains no metadata for cluster " + cluster,
        "Specify the same --metadata-store as on the other metadata nodes. If "
        "they use Raft, omit the option. To move the metadata to this store, first run "
        "andyx-server metadata copy." +
            (known == 0
                 ? ""
                 : " If the previous store is lost: " + manual_repair_remedy(config, known)));
  }
  if (head->end >= known) return {};
  return fail(ErrorCode::kDataLoss,
              store.name() + " contains outdated metadata for cluster " + cluster +
                  ": it has version " + std::to_string(head->end) +
                  ", but this node had already applied version " + std::to_string(known),
              manual_repair_remedy(config, known));
}

}  // namespace

Status check_store_is_unused(const Config& config, const Uuid& cluster_id) {
  if (config.metadata_store.is_raft() || (config.roles & kMetadataRole) == 0) return {};
  const auto store = open_metadata_store(config.metadata_store, cluster_id.text());
  if (!store) return std::unexpected(store.error());
  const auto before = (*store)->head();
  if (!before) return std::unexpected(before.error());
  net::sleep_for(std::chrono::milliseconds(
      std::clamp(before->claim.ttl_ms, kStoreClaimMs, FailureTimeout::kMaxMs)));
  const auto after = (*store)->head();
  if (!after) return std::unexpected(after.error());
  if (after->claim == before->claim && after->beats == before->beats) return {};
  return fail(ErrorCode::kNodeConflict,
              "this node has a new address, and node " + std::to_string(after->claim.holder) +
                  ", which it cannot reach, is using its metadata in " + (*store)->name(),
              "Add that node's address to --join. If this data directory is a copy, run "
              "andyx-server metadata fork on it to make it part of an independent cluster.");
}

Result<StoredMetadata> open_stored_metadata(Node& host, const NodeSpec& node,
                                            const JoinCluster& join) {
  const Config& config = host.config;
  storage::StorageShard& shard = *host.shard;
  const auto in_raft = is_in_raft(shard);
  if (!in_raft) return std::unexpected(in_raft.error());
  if (*in_raft) {
    return fail(ErrorCode::kBadArgument,
                "this node stores its metadata in Raft, but --metadata-store specifies a "
                "database",
                "Remove --metadata-store, or stop all metadata nodes and move the "
                "metadata with andyx-server metadata copy.");
  }
  auto membership = read_membership(shard);
  if (!membership) return std::unexpected(membership.error());
  const bool met = membership->has_value();
  if (!met) {  // before another node knows of this one
    if (auto fits = open_metadata_store(config.metadata_store, ""); !fits)
      return std::unexpected(fits.error());
    auto first = first_membership(config, node, join);
    if (!first) return std::unexpected(first.error());
    *membership = *first;
  }
  const std::string cluster = (*membership)->cluster_id.text();
  const auto mark = read_applied_mark(shard);
  if (!mark) return std::unexpected(mark.error());
  const Position known = *mark ? (*mark)->position : 0;
  auto store = open_metadata_store(config.metadata_store, cluster);
  const bool away = !store && store.error().code == ErrorCode::kUnreachable && met;
  if (away) {
    log::warn("the metadata store is unreachable; waiting for it",
              {{"message", store.error().message},
               {"remedy", store.error().specific_remedy.empty()
                              ? "Check the database, and the network between it and this node."
                              : store.error().specific_remedy}});
    store = await_metadata_store(config.metadata_store, cluster);
  }
  if (!store) return std::unexpected(store.error());
  if (!away &&
      (!met || host.introductions->with([](const Whereabouts& all) { return all.moving(); })))
    ANDYX_TRY(check_content(**store, config, **membership, known));
  const auto link = std::make_shared<StoreRepairLink>(host);
  store = make_repairing_store(std::move(*store), link->options((*membership)->cluster_id, known));
  if (!away && met) {
    // The node must run for a repair, which the store reports as being unreachable. It also waits
    // for a store that has failed since it was opened.
    if (auto fits = check_content(**store, config, **membership, known);
        !fits && fits.error().code != ErrorCode::kUnreachable && !perhaps_done(fits.error().code))
      return std::unexpected(fits.error());
  }
  if (!met) {
    if (auto written = write_membership(shard, **membership); !written)
      return std::unexpected(written.error());
  }
  if (auto noted = confirm_in_database(shard); !noted) return std::unexpected(noted.error());
  std::string description = (*store)->name();
  description += away ? ", which was unreachable when this node started" : ": " + (*store)->worth();
  return StoredMetadata{
      open_store_metadata_log(std::move(*store),
                              {.node = node.node_id, .known = known, .problems = host.problems},
                              [link] { link->close(); }),
      **membership, std::move(description)};
}

}  // namespace andyx::server
