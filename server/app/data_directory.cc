#include "server/app/data_directory.h"

#include <algorithm>
#include <cstring>
#include <unordered_set>

#include "server/base/log.h"
#include "server/broker/log_ids.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr const char* kDiskIdKey = "disk-id";
constexpr const char* kIncarnationKey = "incarnation";
constexpr const char* kUnprovedKey = "ends-not-proved";

}  // namespace

bool is_new_directory(const storage::StorageShard& shard) {
  const auto stored = shard.get(storage::Table::kMeta, kDiskIdKey);
  return stored && !*stored;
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

Result<std::uint64_t> next_incarnation(storage::StorageShard& shard, TimeUs now_us) {
  auto stored = shard.get(storage::Table::kMeta, kIncarnationKey);
  if (!stored) return std::unexpected(stored.error());
  auto incarnation = static_cast<std::uint64_t>(std::max<TimeUs>(now_us, 1));
  if (*stored) {
    std::uint64_t last = 0;
    if ((*stored)->size() != sizeof last)
      return fail(ErrorCode::kCorrupt, "the incarnation number in the data directory is corrupt");
    std::memcpy(&last, (*stored)->data(), sizeof last);
    if (incarnation <= last) incarnation = last + 1;
  }
  std::string bytes(sizeof incarnation, '\0');
  std::memcpy(bytes.data(), &incarnation, sizeof incarnation);
  if (auto put = put_durably(shard, kIncarnationKey, std::move(bytes)); !put)
    return std::unexpected(put.error());
  return incarnation;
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
    auto dropped = shard.drop_log(log);
    log::info("removed the log of a deleted topic",
              {{"log", log}, {"outcome", dropped ? "ok" : dropped.error().message}});
  }
}

}  // namespace andyx::server
