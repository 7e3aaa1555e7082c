#include "server/broker/source/log_owner.h"

#include <cstring>
#include <limits>

#include "server/base/log.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/write_queue.h"

namespace andyx::server {
namespace {

// The topic's path follows.
struct LogOwnerHeader {
  TopicId topic;
  std::uint32_t index;
  TimeUs created_us;
  std::uint64_t excluded_group;
};
static_assert(sizeof(LogOwnerHeader) == 24);

}  // namespace

LogOwner LogOwner::of(const Topic& topic, const PartitionRecord& record) {
  return {.topic = topic.id,
          .index = record.index,
          .created_us = topic.created_us,
          .path = topic.name.path()};
}

LogOwner LogOwner::unknown_to(const Image& image, TimeUs now_us) {
  return {.created_us = now_us, .excluded_group = image.group};
}

LogOwner LogOwner::decode(std::string_view row) {
  LogOwnerHeader header{};
  if (row.size() < sizeof header) return {.created_us = std::numeric_limits<TimeUs>::min()};
  std::memcpy(&header, row.data(), sizeof header);
  return {header.topic, header.index, header.created_us, header.excluded_group,
          std::string(row.substr(sizeof header))};
}

bool LogOwner::matches(const LogOwner& claimant, const Image& image) const {
  if (topic != 0) return *this == claimant;
  return image.group != excluded_group && claimant.created_us < created_us;
}

storage::StatePut LogOwner::row(PartitionId id) const {
  const LogOwnerHeader header{topic, index, created_us, excluded_group};
  return {storage::Table::kCursor, log_owner_key(id),
          std::string(reinterpret_cast<const char*>(&header), sizeof header) + path};
}

std::string LogOwner::describe() const {
  return topic == 0 ? "an unknown topic" : path + " partition " + std::to_string(index);
}

Status claim_logs(const storage::StorageShard& shard, WriteQueue& writes, const Image& image,
                  const Topic& topic, const PartitionRecord& record) {
  const auto row = shard.get(storage::Table::kCursor, log_owner_key(record.partition_id));
  if (!row) return fail(row.error().code, row.error().message);
  const LogOwner claimant = LogOwner::of(topic, record);
  if (*row) {
    const LogOwner owner = LogOwner::decode(**row);
    if (owner == claimant) return {};
    if (!owner.matches(claimant, image)) {
      log::error("keeping a log whose partition id the metadata assigns to another topic",
                 {{"belongs_to", owner.describe()}, {"assigned_to", claimant.describe()}});
      // Clients receive this message, so it must not name the other topic.
      return fail(ErrorCode::kCorrupt,
                  "its id belongs to the log of another topic, which this node has kept since the "
                  "metadata was restored; see the node's log",
                  "To keep that log, delete the unavailable topic and create it again, or move "
                  "this replica to another node. To delete all kept logs, stop the node and run "
                  "andyx-server metadata free-kept-logs.");
    }
  }
  // If this write is lost, the next start takes the owner from the metadata that was last applied.
  writes.add({}, {claimant.row(record.partition_id)}, [](ErrorCode) {}, Awaited::kNo);
  return {};
}

}  // namespace andyx::server
