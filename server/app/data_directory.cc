#include "server/app/data_directory.h"

#include <algorithm>
#include <cstring>
#include <unordered_set>

#include "protocol/base/try.h"
#include "protocol/net/environment.h"
#include "raft/store/store_directory.h"
#include "server/app/raft_directory.h"
#include "server/base/log.h"
#include "server/broker/loop/log_ids.h"
#include "server/cluster/membership.h"
#include "server/core/metadata/lineage.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr const char* kDiskIdKey = "disk-id";
constexpr const char* kLostIdentityKey = "identity-lost";
constexpr const char* kIncarnationKey = "incarnation";
constexpr const char* kStartsKey = "starts";
constexpr const char* kUnprovedKey = "ends-not-proved";

}  // namespace

bool is_new_directory(const storage::StorageShard& shard) {
  const auto stored = shard.get(storage::Table::kMeta, kDiskIdKey);
  return stored && !*stored;
}

Status restore_identity(storage::StorageShard& shard, const std::string& data_dir,
                        bool was_salvaged) {
  if (!has_store(data_dir)) return {};
  // If this start fails, the next one has nothing to salvage, but must still get here.
  if (was_salvaged) ANDYX_TRY(put_durably(shard, kLostIdentityKey, "1"));
  const auto is_lost = shard.get(storage::Table::kMeta, kLostIdentityKey);
  ANDYX_TRY(is_lost);
  if (!*is_lost) return {};
  const auto identity =
      raft::read_store_identity(store_path(data_dir)).value_or(raft::StoreIdentity{});
  const auto cluster = Uuid::parse(identity.cluster_id), disk = Uuid::parse(identity.disk_id);
  if (!cluster || !disk)
    return fail(
        ErrorCode::kIo,
        "cannot restore the identity of this node, because " + store_path(data_dir) +
            "/FORMAT and its mirror are missing, unreadable or corrupt",
        "Make the file readable, and start the node again. If it is lost, restore the data directory from a backup.");
  ANDYX_TRY(write_membership(shard, {*cluster, !has_known_other_nodes(data_dir)}));
  ANDYX_TRY(put_durably(shard, kDiskIdKey,
                        std::string(reinterpret_cast<const char*>(&*disk), sizeof *disk)));
  return remove_durably(shard, kLostIdentityKey);
}

Result<Uuid> disk_id_of(storage::StorageShard& shard) {
  auto stored = shard.get(storage::Table::kMeta, kDiskIdKey);
  if (!stored) return std::unexpected(stored.error());
  Uuid id;
  if (*stored) {
    if ((*stored)->size() != sizeof id)
      return fail(ErrorCode::kCorrupt, "the disk id in the data directory is corrupt");
    std::memcpy(&id, (*stored)->data(), sizeof id);
    return id;
  }
  id = Uuid::random();
  std::string bytes(sizeof id, '\0');
  std::memcpy(bytes.data(), &id, sizeof id);
  if (auto put = put_durably(shard, kDiskIdKey, std::move(bytes)); !put)
    return std::unexpected(put.error());
  return id;
}

Result<std::vector<std::uint64_t>> read_starts(const storage::StorageShard& shard) {
  std::vector<std::uint64_t> starts;
  // Versions before 0.3.0 write only the second row.
  for (const char* key : {kStartsKey, kIncarnationKey}) {
    const auto stored = shard.get(storage::Table::kMeta, key);
    if (!stored) return std::unexpected(stored.error());
    const std::string bytes = stored->value_or("");
    if (bytes.size() % sizeof(std::uint64_t) != 0)
      return fail(ErrorCode::kCorrupt, "the incarnation number in the data directory is corrupt");
    for (std::size_t at = 0; at < bytes.size(); at += sizeof(std::uint64_t)) {
      std::uint64_t start = 0;
      std::memcpy(&start, bytes.data() + at, sizeof start);
      if (starts.empty() || start > starts.back()) starts.push_back(start);
    }
  }
  if (starts.size() > kMaxStarts) starts.erase(starts.begin(), starts.end() - kMaxStarts);
  return starts;
}

Status write_starts(storage::StorageShard& shard, std::span<const std::uint64_t> starts) {
  if (starts.empty()) return {};
  const auto bytes = [](std::span<const std::uint64_t> numbers) {
    return std::string(reinterpret_cast<const char*>(numbers.data()), numbers.size_bytes());
  };
  return write_durably(shard, {{storage::Table::kMeta, kIncarnationKey, bytes(starts.last(1))},
                               {storage::Table::kMeta, kStartsKey,
                                bytes(starts.last(std::min(starts.size(), kMaxStarts)))}});
}

Result<std::uint64_t> next_incarnation(storage::StorageShard& shard, TimeUs now_us,
                                       std::uint64_t registered) {
  // While the clock is behind, copies of a directory would otherwise get the same number.
  constexpr std::uint64_t kMaxRandomStep = std::uint64_t{1} << 24U;
  auto starts = read_starts(shard);
  if (!starts) return std::unexpected(starts.error());
  const auto now = static_cast<std::uint64_t>(std::max<TimeUs>(now_us, 1));
  const std::uint64_t last = std::max(registered, starts->empty() ? 0 : starts->back());
  starts->push_back(now > last ? now : last + 1 + (net::environment().random() % kMaxRandomStep));
  if (auto written = write_starts(shard, *starts); !written)
    return std::unexpected(written.error());
  return starts->back();
}

Result<bool> ends_stay_proved(storage::StorageShard& shard, bool proved) {
  const auto noted = shard.get(storage::Table::kMeta, kUnprovedKey);
  if (!noted) return std::unexpected(noted.error());
  if (proved || *noted) return proved && !*noted;
  if (auto put = put_durably(shard, kUnprovedKey, "1"); !put) return std::unexpected(put.error());
  return false;
}

Status forget_unproved_ends(storage::StorageShard& shard) {
  return remove_durably(shard, kUnprovedKey);
}

void drop_orphan_logs(storage::StorageShard& shard, const Image& image, const KeptLogs& kept) {
  std::unordered_set<storage::LogId> known;
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) {
      known.insert(data_log(record.partition_id));
      known.insert(internal_log(record.partition_id));
    }
  }
  for (storage::LogId log : shard.logs()) {
    if (known.contains(log) || kept.contains(log)) continue;
    // A new partition may still get this id, and a dropped log would reject its appends.
    if (log / 2 >= image.next_partition_id &&
        shard.log_state(log).value_or(storage::LogState{}).end_offset == 0)
      continue;
    auto dropped = shard.drop_log(log);
    log::info("removed the log of a deleted topic",
              {{"log", log}, {"outcome", dropped ? "ok" : dropped.error().message}});
  }
}

}  // namespace andyx::server
