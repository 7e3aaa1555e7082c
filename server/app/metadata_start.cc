#include "server/app/metadata_start.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "protocol/base/count_text.h"
#include "raft/host/peer_book.h"
#include "server/app/applied_metadata.h"
#include "server/app/held_metadata.h"
#include "server/app/metadata_group.h"
#include "server/base/log.h"
#include "server/base/memory_limit.h"
#include "server/broker/loop/node.h"
#include "server/core/metadata/command.h"
#include "server/core/metadata/metadata_peer.h"
#include "server/metadata/recovered_image.h"
#include "storage/files/twin_place.h"

namespace andyx::server {
namespace {

// The node goes on as a new peer with an empty store, which the others fill: what the old one voted
// for and confirmed counts no more. Its messages stay.
Result<Membership> become_new_peer(Config config, NodeSpec node, const Membership& before,
                                   std::uint32_t life, storage::StorageShard& shard,
                                   NodeStorage& disk, const JoinCluster& join,
                                   std::vector<net::Address> others) {
  config.join = std::move(others);
  node.peer_life = life;
  node.new_peer = true;
  auto joined = join(config, node);
  if (!joined) return std::unexpected(joined.error());
  if (joined->cluster_id != before.cluster_id) {
    return fail(ErrorCode::kWrongCluster,
                config.data_dir + " belongs to cluster " + before.cluster_id.text() +
                    ", but the nodes that it contacted belong to cluster " +
                    joined->cluster_id.text(),
                "Check --data-dir and --join.");
  }
  const Membership membership{before.cluster_id, false, joined->metadata_group,
                              std::max(life, joined->peer_life)};
  if (auto taken = take_empty_store(config, node, membership, shard, disk); !taken)
    return std::unexpected(taken.error());
  return membership;
}

void log_raft(raft::LogLevel level, std::string_view line) {
  switch (level) {
    case raft::LogLevel::kDebug:
    case raft::LogLevel::kInfo:
      return log::debug("raft", {{"message", line}});
    case raft::LogLevel::kWarn:
      return log::warn("raft", {{"message", line}});
    case raft::LogLevel::kError:
    case raft::LogLevel::kFatal:
      return log::error("raft", {{"message", line}});
  }
}

bool is_empty(const raft::RaftStore& store) {
  const auto snapshot = store.snapshot();
  return store.last_index() == 0 && store.initial_state().hard.empty() &&
         (!snapshot || (*snapshot)->meta.index == 0);
}

// A store as it was found at start.
struct FoundStore {
  std::unique_ptr<raft::RaftStore> store;  // null: its peer must not go on with it
  Error lost;                              // why
  std::optional<MetadataLogContent> held;  // what it has all the same
};

// Against what this node is known to have had there: `must_exist` says that it was in use.
Result<FoundStore> open_store(const raft::StoreOptions& options, const Membership& membership,
                              bool must_exist, const std::optional<AppliedMark>& mark,
                              NodeStorage& disk) {
  const bool was_there = std::filesystem::exists(options.path);
  const auto lost = [](Error why, std::optional<MetadataLogContent> held = {}) {
    return FoundStore{nullptr, std::move(why), std::move(held)};
  };
  auto store = disk.open_raft_store(options);
  if (!store && is_loss(store.error())) return lost(store.error());
  if (!store) return std::unexpected(store.error());
  for (const std::string& file : (*store)->mended())
    log::warn("repaired a file from its mirror", {{"file", file}});
  // That of a later life was made, empty, before anything named it.
  const bool may_be_new = !must_exist && (was_there || membership.peer_life == 0);
  if (is_empty(**store) && !may_be_new)
    return lost({ErrorCode::kDataLoss, options.path + " is missing"});
  if (!must_exist) return FoundStore{std::move(*store), {}, {}};
  auto held = content_of(**store);
  if (!held && is_loss(held.error())) return lost(held.error());
  if (!held) return std::unexpected(held.error());
  if (mark && mark->group == membership.group &&
      (!*held || !has_come_to(**held, mark->position, mark->chain_hash))) {
    const std::string tail = *held ? std::to_string((*held)->tail()) : "0";
    return lost({ErrorCode::kDataLoss, options.path + " contains metadata version " + tail +
                                           ", but this node had already applied version " +
                                           std::to_string(mark->position)},
                std::move(*held));
  }
  return FoundStore{std::move(*store), {}, {}};
}

raft::StoreOptions store_options(const Config& config, const NodeSpec& node,
                                 const Membership& membership) {
  raft::StoreOptions options{.path = store_path(config.data_dir),
                             .identity = store_identity(membership, node.node_id, node.disk_id)};
  options.cache_bytes = std::min(options.cache_bytes, memory_limit_bytes(config) / 32);
  return options;
}

raft::HostOptions host_options(const Config& config, const NodeSpec& node,
                               const Membership& membership,
                               std::unique_ptr<raft::RaftStore> store) {
  raft::HostOptions options;
  options.store = store_options(config, node, membership);
  options.listen = config.peer_address();
  if (membership.founder) options.bootstrap_voters = {options.store.identity.peer};
  // The timeout of 300 ms must exceed the round trip between regions, or no leader keeps its role.
  constexpr std::uint32_t kElectionTicks = 15;
  options.election_ticks = config.failure_timeout.scale(kElectionTicks);
  options.disk_hang_ms = config.failure_timeout.scale(options.disk_hang_ms);
  constexpr std::uint32_t kPulseMs = 500;
  options.pulse_ms = config.failure_timeout.scale(kPulseMs);
  options.log = log_raft;
  options.open_store = [opened = std::make_shared<std::unique_ptr<raft::RaftStore>>(
                            std::move(store))](const raft::StoreOptions&) {
    return Result<std::unique_ptr<raft::RaftStore>>(std::move(*opened));
  };
  return options;
}

// There is nobody to take the metadata from. What was only put back too old goes on by itself, with
// what the shard knows better; where Raft's store cannot be read, the operator has to agree.
Result<Membership> go_on_alone(const Config& config, const NodeSpec& node, const Membership& before,
                               const FoundStore& lost, storage::StorageShard& shard,
                               NodeStorage& disk) {
  const std::string of_node =
      " --data-dir " + config.data_dir + " --node-id " + std::to_string(node.node_id);
  if (!lost.held && !config.accept_data_loss) {
    return fail(ErrorCode::kDataLoss, "this node's metadata is lost: " + lost.lost.message,
                "To restore a backup, run: andyx-server metadata restore FILE --force" + of_node +
                    "; or, to continue with this node's newest copy, run: andyx-server "
                    "metadata force-recover" +
                    of_node + " --accept-data-loss");
  }
  const auto found = find_metadata(shard, before.cluster_id, lost.held);
  if (!found) return std::unexpected(found.error());
  const auto recovered =
      recover_on(shard, *found->image,
                 {.group = next_group(before.group), .alone = {}, .survivor = node.node_id});
  log::warn("continuing from an earlier version of the metadata",
            {{"why", lost.lost.message},
             {"version", found->image->position},
             {"has", counts_of(*found->image)}});
  return begin_group({config.data_dir, node.node_id, node.disk_id, shard, disk}, before, *recovered,
                     found->epoch);
}

// The book helps to refuse peers that come with another disk; the metadata refuse their nodes
// before. So a damaged one is begun anew.
Status put_damaged_book_aside(const std::string& store) {
  const std::string path = store + ".peers";
  const auto book = raft::PeerBook::open(path);
  if (book || book.error().code != ErrorCode::kCorrupt) return {};
  log::warn("the registry of metadata peers is corrupt and will be rebuilt", {{"file", path}});
  std::error_code error;
  std::filesystem::remove(files::copy_path(path), error);
  if (!error) std::filesystem::rename(path, path + ".damaged", error);
  if (error) return fail(ErrorCode::kIo, "cannot rename " + path + ": " + error.message());
  return {};
}

// A store that runs out of space stops its peer for good. So half of what must stay free is kept
// for what makes room, and for the votes and terms that it has to write. An append with both goes
// through: it is small.
RaftMetadataLogOptions::RefuseAppend refusal_on_full_disk(const Config& config,
                                                          const storage::StorageShard& shard) {
  const std::uint64_t reserve =
      config.min_free_bytes != 0 ? config.min_free_bytes : 2 * config.generation_bytes;
  const std::uint64_t least = reserve / 2;
  return [&shard, least](const std::vector<EntryBytes>& entries) -> std::optional<Error> {
    if (!std::ranges::all_of(entries, adds_something)) return std::nullopt;
    const storage::ShardStatus status = shard.status();
    if (status.error != ErrorCode::kDiskFull || status.free_bytes >= least) return std::nullopt;
    return Error{ErrorCode::kDiskFull,
                 "the disk has only " + count_text(status.free_bytes, "byte") +
                     " free, but adding metadata requires " + std::to_string(least)};
  };
}

// What becomes of a peer that has lost a part of its store, or is to give it up.
Result<Membership> replace_lost_store(const Config& config, const NodeSpec& node,
                                      const Membership& before, bool alone, const FoundStore& lost,
                                      storage::StorageShard& shard, NodeStorage& disk,
                                      const JoinCluster& join,
                                      const std::vector<net::Address>& known) {
  if (alone || !join) return go_on_alone(config, node, before, lost, shard, disk);
  log::warn(
      "this node is rejoining the metadata voters with an empty store; its "
      "messages are kept",
      {{"why", lost.lost.message},
       {"if_nobody_leads_them",
        "if a majority of the voters is permanently lost, run andyx-server "
        "metadata force-recover on one of the other nodes"}});
  if (known.empty()) {
    return fail(ErrorCode::kUnreachable,
                lost.lost.message +
                    "; this node must fetch the metadata from another node, but does not "
                    "know the address of any",
                "Start this node with --join HOST:PORT, specifying another node of the "
                "cluster.");
  }
  return become_new_peer(config, node, before, before.peer_life + 1, shard, disk, join, known);
}

}  // namespace

Status take_empty_store(const Config& config, const NodeSpec& node, const Membership& membership,
                        storage::StorageShard& shard, NodeStorage& disk) {
  {
    auto made = disk.without_reserve().open_raft_store(
        {.path = store_path(config.data_dir, membership),
         .identity = store_identity(membership, node.node_id, node.disk_id)});
    if (!made) return std::unexpected(made.error());
  }
  if (auto written = write_new_peer(shard, membership); !written) return written;
  return put_store_in_place(config.data_dir, membership);
}

Result<Membership> first_membership(const Config& config, const NodeSpec& node,
                                    const JoinCluster& join) {
  if (config.join.empty()) return Membership{Uuid::random(), true};
  if (!join)
    return fail(ErrorCode::kBadArgument, "this program cannot join a cluster",
                "Remove --join, or run andyx-server.");
  NodeSpec fresh = node;
  fresh.empty = fresh.new_peer = true;
  auto joined = join(config, fresh);
  if (!joined) return std::unexpected(joined.error());
  return Membership{joined->cluster_id, joined->founder, joined->metadata_group, joined->peer_life};
}

Result<StartedMetadata> start_metadata_log(const Config& config, const NodeSpec& node,
                                           storage::StorageShard& shard, NodeStorage& disk,
                                           const JoinCluster& join,
                                           const std::vector<net::Address>& known,
                                           const tls::Sides& tls,
                                           const std::shared_ptr<auth::ClusterSecrets>& secrets) {
  auto must_exist = is_in_raft(shard);
  if (!must_exist) return std::unexpected(must_exist.error());
  auto membership = read_membership(shard);
  if (!membership) return std::unexpected(membership.error());
  const bool met = membership->has_value();
  if (!met) {
    if (*must_exist)
      return fail(ErrorCode::kCorrupt, "the cluster id in the data directory is missing");
    auto first = first_membership(config, node, join);
    if (!first) return std::unexpected(first.error());
    // The store of a later peer must exist before the membership names it.
    const Status written = first->peer_life == 0
                               ? write_membership(shard, *first)
                               : take_empty_store(config, node, *first, shard, disk);
    if (!written) return std::unexpected(written.error());
    *membership = *first;
  }
  std::vector<net::Address> newer;
  if (met && join)
    newer = nodes_of_newer_group(node, (*membership)->cluster_id, (*membership)->group, known,
                                 tls.client, cluster_credentials(config, secrets));
  if (!newer.empty()) {
    log::warn(
        "the metadata was forcibly recovered while this node was offline; "
        "rejoining the cluster",
        {{"cluster", (*membership)->cluster_id.text()}});
    auto again = become_new_peer(config, node, **membership, (*membership)->peer_life, shard, disk,
                                 join, std::move(newer));
    if (!again) return std::unexpected(again.error());
    *membership = *again;
    *must_exist = false;
  }
  const auto in_database = is_in_database(shard);
  if (!in_database) return std::unexpected(in_database.error());
  if (*in_database) {
    return fail(ErrorCode::kBadArgument,
                "this node stores its metadata in a database, but --metadata-store is "
                "not set",
                "Start it with --metadata-store, or move the metadata to Raft with "
                "andyx-server metadata copy. If you already moved it on another node, "
                "start that node first.");
  }
  if (auto placed = put_store_in_place(config.data_dir, **membership); !placed)
    return std::unexpected(placed.error());
  const auto mark = read_applied_mark(shard);
  const std::optional<AppliedMark> applied = mark ? *mark : std::nullopt;
  const auto asked = is_new_peer_asked(shard);
  if (!asked) return std::unexpected(asked.error());
  // An outdated directory may date from before the other peers joined.
  const bool alone = applied && !*asked ? applied->other_peers == 0 : known.empty();
  auto found = *asked && !alone
                   ? FoundStore{nullptr, {ErrorCode::kDataLoss, "a rejoin was requested"}, {}}
                   : open_store(store_options(config, node, **membership), **membership,
                                *must_exist, applied, disk);
  if (found && !found->store) {
    auto anew =
        replace_lost_store(config, node, **membership, alone, *found, shard, disk, join, known);
    if (!anew) return std::unexpected(anew.error());
    *membership = *anew;
    found = open_store(store_options(config, node, **membership), **membership, false, {}, disk);
    if (found && !found->store) return std::unexpected(found->lost);
  }
  if (!found) return std::unexpected(found.error());
  if (auto settled = put_damaged_book_aside(store_path(config.data_dir)); !settled)
    return std::unexpected(settled.error());
  RaftMetadataLogOptions options{
      .host = host_options(config, node, **membership, std::move(found->store)),
      .refuse_append = refusal_on_full_disk(config, shard)};
  options.host.tls = tls;
  options.host.secret = {.secrets = config.access.cluster_secret.empty() ? nullptr : secrets,
                         .names = config.access.node_names,
                         .required = config.access.required};
  auto opened = RaftMetadataLog::open(std::move(options));
  if (!opened) return std::unexpected(opened.error());
  return StartedMetadata{std::move(*opened), **membership};
}

Result<Uuid> join_without_peer(const Config& config, const NodeSpec& node,
                               storage::StorageShard& shard, const JoinCluster& join) {
  auto membership = read_membership(shard);
  if (!membership) return std::unexpected(membership.error());
  if (*membership) return (*membership)->cluster_id;
  if (config.join.empty()) {
    return fail(ErrorCode::kBadArgument, "a node without the metadata role cannot create a cluster",
                "Specify --join with the address of a node in an existing cluster, or "
                "add metadata to --roles.");
  }
  auto joined = first_membership(config, node, join);
  if (!joined) return std::unexpected(joined.error());
  if (auto written = write_membership(shard, {joined->cluster_id, false}); !written)
    return std::unexpected(written.error());
  return joined->cluster_id;
}

Status confirm_metadata_log(storage::StorageShard& shard) {
  const auto in_raft = is_in_raft(shard);
  if (!in_raft) return std::unexpected(in_raft.error());
  return *in_raft ? Status{} : confirm_in_raft(shard);
}

}  // namespace andyx::server
