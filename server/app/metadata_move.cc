#include "server/app/metadata_move.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "protocol/net/threads.h"
#include "server/app/applied_metadata.h"
#include "server/app/held_metadata.h"
#include "server/app/stopped_node.h"
#include "server/base/fetch.h"
#include "server/cluster/membership.h"
#include "server/core/metadata/apply.h"
#include "server/metadata/image_backup.h"
#include "server/metadata/recovered_image.h"
#include "server/metadata/snapshot.h"
#include "server/stores/metadata_copy.h"
#include "server/stores/open_store.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kEntriesAtOnce = 64;

struct Metadata {
  std::shared_ptr<const Image> image;  // null: there are none
  ControllerEpoch epoch = 0;
  Position skipped = 0;  // because of earlier recoveries; these versions do not make it newer
};

Result<Metadata> read_store(MetadataStore& store) {
  const auto head = store.head();
  if (!head) return std::unexpected(head.error());
  if (head->end == 0) return Metadata{};
  auto image = std::make_shared<const Image>();
  auto snapshot = store.get_snapshot();
  if (!snapshot) return std::unexpected(snapshot.error());
  if (*snapshot) {
    auto decoded = decode_snapshot((*snapshot)->bytes);
    if (!decoded) return std::unexpected(decoded.error());
    image = std::move(*decoded);
  }
  while (image->position < head->end) {
    const auto entries = store.read(image->position, kEntriesAtOnce);
    if (!entries) return std::unexpected(entries.error());
    if (entries->empty()) {
      return fail(ErrorCode::kDataLoss,
                  store.name() + " is missing entry " + std::to_string(image->position));
    }
    for (const EntryBytes& entry : *entries) {
      auto applied = apply_entry(*image, entry);
      if (!applied) return std::unexpected(applied.error());
      image = std::move(applied->image);
    }
  }
  return Metadata{std::move(image), head->claim.epoch};
}

Result<Metadata> read_raft(const RecoveryTarget& target, const StoppedNode& directory) {
  const auto held = read_held(target, directory);
  if (!held) return std::unexpected(held.error());
  if (!*held) return Metadata{};
  auto image = image_of(**held);
  if (!image) return std::unexpected(image.error());
  return Metadata{std::move(*image), (*held)->epoch};
}

// Nobody may decide anything while the metadata move.
Status check_idle(MetadataStore& store) {
  const auto before = store.head();
  if (!before) return std::unexpected(before.error());
  if (before->claim.holder == 0 || before->claim.holder == kMovedAway) return {};
  // Who holds it shows that within its time to live, or has lost it by then.
  net::sleep_for(std::chrono::milliseconds(before->claim.ttl_ms));
  const auto after = store.head();
  if (!after) return std::unexpected(after.error());
  if (after->beats == before->beats && after->end == before->end && after->claim == before->claim)
    return {};
  return fail(ErrorCode::kBadArgument,
              "node " + std::to_string(after->claim.holder) + " is still running as the controller",
              "Stop all metadata nodes, then run the command again.");
}

Status check_peers_away(const std::string& data_dir) {
  for (const KnownNode& node : read_known_nodes(data_dir)) {
    const net::Address peer{node.address.host, node.peer_port};
    if (node.peer_port == 0 || !is_listening(peer)) continue;
    return fail(ErrorCode::kBadArgument,
                "node " + std::to_string(node.node) + " is still running (" + peer.text() +
                    " accepts connections)",
                "Stop all metadata nodes, then run the command again.");
  }
  return {};
}

// From here on nobody goes on there by mistake.
Status retire(MetadataStore& store) {
  const auto head = store.head();
  if (!head) return std::unexpected(head.error());
  const auto retired = store.claim(head->claim.token, {.token = Uuid::random().text(),
                                                       .epoch = head->claim.epoch + 1,
                                                       .holder = kMovedAway,
                                                       .ttl_ms = 0});
  if (!retired) return std::unexpected(retired.error());
  return *retired ? Status{}
                  : fail(ErrorCode::kOverloaded, store.name() + " is in use",
                         "Stop all metadata nodes, then run the command again.");
}

// Returns the newer of the node's two copies, or null if it has none.
Result<std::shared_ptr<const Image>> read_kept(const StoppedNode& directory) {
  auto applied = read_applied_image(*directory.shard);
  MetadataCopy copy({.read = [&](const std::string& key) {
    return directory.shard->get(storage::Table::kMeta, key);
  }});
  if (!copy.load() || copy.head().end <= (applied && *applied ? (*applied)->position : 0))
    return applied;
  auto copied = copy.image();
  return copied && (*copied)->cluster_id == directory.membership->cluster_id ? copied : applied;
}

// Of "kept" and "backup:FILE", which may lack something that was decided since: so what was given
// out then is not given out again. Nothing: `from` is neither.
Result<std::optional<Metadata>> read_other(const std::string& from, const StoppedNode& directory) {
  constexpr std::string_view kBackup = "backup:";
  std::shared_ptr<const Image> image;
  if (from == "kept") {
    auto kept = read_kept(directory);
    if (!kept) return std::unexpected(kept.error());
    if (!*kept)
      return fail(ErrorCode::kBadArgument, "this node has no local copy of the metadata",
                  "Run the command on another metadata node, or specify --from backup:FILE.");
    image = std::move(*kept);
  } else if (from.starts_with(kBackup)) {
    const std::string path = from.substr(kBackup.size());
    std::ifstream file(path, std::ios::binary);
    const std::vector<std::uint8_t> bytes{std::istreambuf_iterator<char>(file), {}};
    if (!file.is_open() || file.bad())
      return fail(ErrorCode::kIo, path + " cannot be read",
                  "Check the path and the file's permissions.");
    auto backup = read_backup(bytes);
    if (!backup)
      return fail(backup.error().code, path + ": " + backup.error().message,
                  backup.error().specific_remedy);
    image = std::move(backup->image);
  } else {
    return std::nullopt;
  }
  if (image->cluster_id != directory.membership->cluster_id)
    return fail(ErrorCode::kWrongCluster,
                "this metadata belongs to a different cluster, " + image->cluster_id.text(),
                "Specify a backup of the cluster that this data directory belongs to.");
  const auto recovered = recover_on(
      *directory.shard, *image, {.group = next_group(image->group), .alone = {}, .survivor = 0});
  return Metadata{recovered, 0, recovered->position - image->position - kLostPositions};
}

std::string version_of(const Image& image) {
  return "version " + std::to_string(image.position) + " (" + counts_of(image) + ")";
}

// Why what is there may not be replaced; empty: it may.
Result<std::string> in_the_way(MetadataStore& store, const Metadata& there, const Metadata& from) {
  if (!there.image) return std::string();
  const auto head = store.head();
  if (!head) return std::unexpected(head.error());
  if (head->claim.holder == kMovedAway) return std::string();
  const bool used = head->claim.holder != 0 || head->beats != 0 || head->snapshot != head->end;
  if (!used && there.image->position <= from.image->position) return std::string();
  return "the target already contains " + version_of(*there.image) +
         (used ? " and has been in use" : "") + "; specify --force to replace it with " +
         version_of(*from.image);
}

Result<std::string> to_store(const Metadata& from, const MetadataStoreConfig& config,
                             const Uuid& cluster, bool force) {
  auto store = open_metadata_store(config, cluster.text());
  if (!store) return std::unexpected(store.error());
  const auto there = read_store(**store);
  if (!there && !force) return std::unexpected(there.error());
  const auto head = (*store)->head();
  const bool current = there && there->image && head && head->claim.holder != kMovedAway;
  const bool as_new =
      !from.image || (current && there->image->position >= from.image->position - from.skipped);
  if (current && as_new && !force)
    return (*store)->name() + " already contains the metadata: " + version_of(*there->image);
  if (!from.image)
    return fail(ErrorCode::kBadArgument, "the source contains no metadata to copy",
                "Specify the store that the cluster currently uses with --from.");
  if (auto idle = check_idle(**store); !idle && !force) return std::unexpected(idle.error());
  const auto why = there ? in_the_way(**store, *there, from) : std::string();
  if (!why) return std::unexpected(why.error());
  if (!why->empty() && !force) return fail(ErrorCode::kNotEmpty, (*store)->name() + ": " + *why);
  const StoreClaim claim{.token = Uuid::random().text(),
                         .epoch = std::max(from.epoch, there ? there->epoch : 0) + 1,
                         .holder = 0,
                         .ttl_ms = 0};
  const ImageSnapshotBytes snapshot{from.image->position, encode_snapshot(*from.image)};
  if (auto put = put_parts(**store, snapshot, [] {}); !put) return std::unexpected(put.error());
  if (auto begun = (*store)->begin_anew(claim, snapshot.position, std::nullopt); !begun)
    return std::unexpected(begun.error());
  const auto written = read_store(**store);
  if (!written) return std::unexpected(written.error());
  if (written->image->hash() != from.image->hash())
    return fail(ErrorCode::kCorrupt,
                (*store)->name() + " returned metadata that differs from what was written",
                "Check the database, then copy the metadata again with --force.");
  return (*store)->name() + " now contains the metadata: " + version_of(*from.image);
}

}  // namespace

Result<std::string> copy_metadata(const RecoveryTarget& target, const MetadataStoreConfig& from,
                                  const MetadataStoreConfig& to, bool force) {
  if (from.url == to.url)
    return fail(ErrorCode::kBadArgument, "--from and --to specify the same store",
                "Specify the current store with --from and the new store with --to.");
  if (auto checked = check_is_data_directory(target.data_dir); !checked)
    return std::unexpected(checked.error());
  auto directory = open_directory(target);
  if (!directory) return std::unexpected(directory.error());
  if (!directory->membership)
    return fail(ErrorCode::kBadArgument, target.data_dir + " does not belong to a cluster",
                "Specify the data directory of a metadata node with --data-dir.");
  const Membership& member = *directory->membership;
  Result<Metadata> source = Metadata{};
  std::unique_ptr<MetadataStore> left;  // where they were
  auto other = read_other(from.url, *directory);
  if (!other) return std::unexpected(other.error());
  if (*other) {
    if (to.is_raft())
      return fail(ErrorCode::kBadArgument,
                  "this command cannot copy a backup or the node's local copy into Raft",
                  "Use andyx-server metadata restore for a backup, or andyx-server "
                  "metadata force-recover for the local copy.");
    source = std::move(**other);
  } else if (from.is_raft()) {
    if (auto away = check_peers_away(target.data_dir); !away && !force)
      return std::unexpected(away.error());
    source = read_raft(target, *directory);
  } else {
    auto store = open_metadata_store(from, member.cluster_id.text());
    if (!store) return std::unexpected(store.error());
    left = std::move(*store);
    if (auto idle = check_idle(*left); !idle && !force) return std::unexpected(idle.error());
    source = read_store(*left);
  }
  if (!source) return std::unexpected(source.error());
  std::string done;
  if (to.is_raft()) {
    if (!source->image)
      return fail(ErrorCode::kBadArgument, "the source contains no metadata to copy",
                  "Specify the store that the cluster currently uses with --from.");
    const auto group = next_group(std::max(source->image->group, member.group));
    const auto image =
        recover_on(*directory->shard, *source->image,
                   {.group = group, .alone = {}, .survivor = 0, .is_complete = true});
    const auto begun = begin_group(directory->own(target), member, *image, source->epoch);
    if (!begun) return std::unexpected(begun.error());
    done = "node " + std::to_string(target.node_id) +
           " now stores the metadata in Raft as the only voter: " + version_of(*image) +
           ". Start this node first, then start the other metadata nodes without "
           "--metadata-store so that they join it";
  } else {
    auto copied = to_store(*source, to, member.cluster_id, force);
    if (!copied) return copied;
    if (auto noted = confirm_in_database(*directory->shard); !noted)
      return std::unexpected(noted.error());
    done = std::move(*copied) +
           (*other ? ". You do not need to run this command on the other metadata nodes; "
                     "start all of them"
                   : ". Run the same command on the other metadata nodes, then start all of "
                     "them with this --metadata-store");
  }
  if (left) {
    if (auto retired = retire(*left); !retired) return std::unexpected(retired.error());
  }
  if (auto closed = directory->shard->close(); !closed) return std::unexpected(closed.error());
  return done;
}

}  // namespace andyx::server
