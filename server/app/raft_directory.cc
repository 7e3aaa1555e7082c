#include "server/app/raft_directory.h"
#include "server/runtime/durable_rows.h"

#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

#include "protocol/base/durable_file.h"
#include "server/core/metadata/metadata_peer.h"
#include "storage/files/twin_place.h"

namespace andyx::server {
namespace {

constexpr const char* kClusterIdKey = "cluster-id";
constexpr const char* kInRaftKey = "metadata-in-raft";
constexpr const char* kInDatabaseKey = "metadata-in-database";
constexpr const char* kNewPeerKey = "metadata-new-peer";

constexpr std::size_t kIdBytes = sizeof(Uuid);
constexpr std::size_t kGroupAt = kIdBytes + 1;
constexpr std::size_t kLifeAt = kGroupAt + sizeof Membership::group;
constexpr std::size_t kAllBytes = kLifeAt + sizeof Membership::peer_life;

namespace fs = std::filesystem;

std::string replaced_path(const std::string& data_dir) {
  return store_path(data_dir) + ".replaced";
}

Result<bool> has_row(const storage::StorageShard& shard, const char* key) {
  const auto stored = shard.get(storage::Table::kMeta, key);
  if (!stored) return std::unexpected(stored.error());
  return stored->has_value();
}

// As short as in earlier versions where it says no more than they did.
storage::StatePut membership_row(const Membership& membership) {
  std::string bytes(kAllBytes, '\0');
  std::memcpy(bytes.data(), &membership.cluster_id, kIdBytes);
  bytes[kIdBytes] = membership.founder ? 1 : 0;
  std::memcpy(bytes.data() + kGroupAt, &membership.group, sizeof membership.group);
  std::memcpy(bytes.data() + kLifeAt, &membership.peer_life, sizeof membership.peer_life);
  if (membership.peer_life == 0) bytes.resize(membership.group == 0 ? kGroupAt : kLifeAt);
  return {storage::Table::kMeta, kClusterIdKey, std::move(bytes)};
}

}  // namespace

Result<std::optional<Membership>> read_membership(storage::StorageShard& shard) {
  auto stored = shard.get(storage::Table::kMeta, kClusterIdKey);
  if (!stored) return std::unexpected(stored.error());
  if (!*stored) return std::nullopt;
  const std::string& bytes = **stored;
  if (bytes.size() != kGroupAt && bytes.size() != kLifeAt && bytes.size() != kAllBytes)
    return fail(ErrorCode::kCorrupt, "the cluster id in the data directory is corrupt");
  Membership membership;
  std::memcpy(&membership.cluster_id, bytes.data(), kIdBytes);
  membership.founder = bytes[kIdBytes] != 0;
  if (bytes.size() >= kLifeAt)
    std::memcpy(&membership.group, bytes.data() + kGroupAt, sizeof membership.group);
  if (bytes.size() == kAllBytes)
    std::memcpy(&membership.peer_life, bytes.data() + kLifeAt, sizeof membership.peer_life);
  return membership;
}

Status write_membership(storage::StorageShard& shard, const Membership& membership) {
  return write_durably(shard, {membership_row(membership)});
}

// Together: without the second row an empty store is taken for a new one, which the old peer's must
// never be.
Status write_new_peer(storage::StorageShard& shard, const Membership& membership) {
  return write_durably(shard, {membership_row(membership),
                               {storage::Table::kMeta, kInRaftKey, std::nullopt},
                               {storage::Table::kMeta, kInDatabaseKey, std::nullopt},
                               {storage::Table::kMeta, kNewPeerKey, std::nullopt}});
}

Status confirm_in_raft(storage::StorageShard& shard) {
  return write_durably(shard, {{storage::Table::kMeta, kInRaftKey, "1"},
                               {storage::Table::kMeta, kInDatabaseKey, std::nullopt}});
}

Result<bool> is_in_raft(storage::StorageShard& shard) { return has_row(shard, kInRaftKey); }

Status confirm_in_database(storage::StorageShard& shard) {
  return write_durably(shard, {{storage::Table::kMeta, kInDatabaseKey, "1"},
                               {storage::Table::kMeta, kInRaftKey, std::nullopt}});
}
Result<bool> is_in_database(storage::StorageShard& shard) { return has_row(shard, kInDatabaseKey); }

Status ask_for_new_peer(storage::StorageShard& shard) {
  return put_durably(shard, kNewPeerKey, "1");
}
Result<bool> is_new_peer_asked(storage::StorageShard& shard) { return has_row(shard, kNewPeerKey); }

raft::StoreIdentity store_identity(const Membership& membership, NodeId node, const Uuid& disk_id) {
  std::string group = membership.cluster_id.text();
  if (membership.group != 0) group += '/' + std::to_string(membership.group);
  return {std::move(group), peer_of(node, membership.peer_life), disk_id.text()};
}

std::string store_path(const std::string& data_dir) { return data_dir + "/raft"; }
std::string store_path(const std::string& data_dir, const Membership& membership) {
  std::string path = store_path(data_dir) + '.' + std::to_string(membership.group);
  if (membership.peer_life != 0) path += '.' + std::to_string(membership.peer_life);
  return path;
}

Status put_store_in_place(const std::string& data_dir, const Membership& membership) {
  const std::string fresh = store_path(data_dir, membership);
  std::error_code error;
  if (!fs::exists(fresh, error)) return {};
  if (fs::exists(store_path(data_dir), error)) {
    // An earlier one can be the only copy of what a first, mistaken recovery has replaced.
    std::string replaced = replaced_path(data_dir);
    for (int number = 2; fs::exists(replaced, error); ++number)
      replaced = replaced_path(data_dir) + '-' + std::to_string(number);
    if (Status moved = rename_durably(store_path(data_dir), replaced); !moved) return moved;
  }
  // The second copies go with it. Whichever of the two is not in its place is made from the other.
  const std::string copy = files::copy_path(store_path(data_dir));
  fs::remove_all(copy, error);
  if (!error && fs::exists(files::copy_path(fresh), error)) {
    fs::rename(files::copy_path(fresh), copy, error);
  }
  if (error) return fail(ErrorCode::kIo, "cannot replace " + copy + ": " + error.message());
  return rename_durably(fresh, store_path(data_dir));
}

bool has_store(const std::string& data_dir) {
  std::error_code error;
  return fs::exists(store_path(data_dir), error) ||
         fs::exists(files::copy_path(store_path(data_dir)), error) ||
         fs::exists(replaced_path(data_dir), error);
}

Status remove_unfinished_stores(const std::string& data_dir) {
  const std::string prefix = fs::path(store_path(data_dir) + '.').filename();
  std::error_code error;
  std::vector<fs::path> unfinished;
  for (const auto& entry : fs::directory_iterator(data_dir, error)) {
    const std::string name = entry.path().filename();
    const bool numbered = name.size() > prefix.size() && name.starts_with(prefix) &&
                          name.find_first_not_of("0123456789.", prefix.size()) == std::string::npos;
    if (numbered) unfinished.push_back(entry.path());
  }
  for (const fs::path& path : unfinished) {
    if (!error) fs::remove_all(files::copy_path(path), error);
    if (!error) fs::remove_all(path, error);
  }
  if (error) return fail(ErrorCode::kIo, "cannot clean up " + data_dir + ": " + error.message());
  return {};
}

}  // namespace andyx::server
