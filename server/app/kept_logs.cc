#include "server/app/kept_logs.h"
#include "server/runtime/durable_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <ranges>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/app/applied_metadata.h"
#include "server/base/log.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/log/abort_index.h"
#include "server/broker/log/due_rows.h"
#include "server/broker/log/partition_rows.h"
#include "server/broker/log/producer_snapshot.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/log_owner.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {
namespace {

constexpr const char* kKeptKey = "kept-logs";
// The logs that the operator has given up since the last start.
constexpr const char* kGivenUpKey = "given-up-logs";

using LogOwners = std::unordered_map<PartitionId, LogOwner>;

bool was_written(const storage::StorageShard& shard, storage::LogId log) {
  const auto state = shard.log_state(log);
  return state && state->end_offset > 0;
}

Result<LogOwners> read_owners(const storage::StorageShard& shard) {
  LogOwners owners;
  const Status read =
      shard.scan(storage::Table::kCursor, log_owner_key(0).substr(0, 1),
                 [&](std::string_view key, std::string_view row) {
                   owners.emplace(partition_of_state_key(key), LogOwner::decode(row));
                   return true;
                 });
  if (!read) return std::unexpected(read.error());
  return owners;
}

// Gives logs without an owner the one from the metadata that this node last applied. The metadata
// has been replaced since, so it might assign their ids to other topics.
void adopt_from_applied(const storage::StorageShard& shard, LogOwners& owners,
                        std::vector<storage::StatePut>& rows) {
  const auto applied = read_applied_image(shard);
  if (!applied || !*applied) return;
  for (const Topic& topic : (*applied)->topics) {
    for (const PartitionRecord& record : topic.partitions()) {
      const PartitionId id = record.partition_id;
      if (!was_written(shard, data_log(id)) && !was_written(shard, internal_log(id))) continue;
      const auto [owner, added] = owners.emplace(id, LogOwner::of(topic, record));
      if (added) rows.push_back(owner->second.row(id));
    }
  }
}

// What the metadata makes of the state that this node stores under a partition id.
enum class Assignment : std::uint8_t { kThisNode, kOtherNodes, kOtherTopic };
using Assignments = std::unordered_map<PartitionId, Assignment>;

Assignments assignments_of(const Image& image, const LogOwners& owners, NodeId self) {
  Assignments assignments;
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) {
      const auto owner = owners.find(record.partition_id);
      Assignment& assignment = assignments[record.partition_id];
      if (owner != owners.end() && !owner->second.matches(LogOwner::of(topic, record), image))
        assignment = Assignment::kOtherTopic;
      else if (std::ranges::count(record.replicas, self) == 0)
        assignment = Assignment::kOtherNodes;
      else
        assignment = Assignment::kThisNode;
    }
  }
  return assignments;
}

bool is_assigned(const Assignments& assignments, PartitionId id, Assignment to) {
  const auto found = assignments.find(id);
  return found != assignments.end() && found->second == to;
}

Status empty_partition(storage::StorageShard& shard, PartitionId id) {
  for (const storage::LogId log : {data_log(id), internal_log(id)}) {
    if (!was_written(shard, log)) continue;
    if (auto reset = shard.reset_log(log, 0, {}); !reset) return reset;
  }
  if (auto dropped = drop_due_rows(shard, id); !dropped) return dropped;
  return drop_abort_rows(shard, id);
}

// Deletes the rows of partitions that are neither assigned nor kept. If an id can still be opened,
// its owner is deleted last, so that the next one inherits nothing even after a crash. The logs and
// indexes of other ids are dropped later in the start, without a sync for each.
Status forget_partitions(storage::StorageShard& shard, const Image& image, const LogOwners& owners,
                         const Assignments& assignments, const KeptLogs& kept) {
  std::vector<storage::StatePut> rows;
  for (const auto& [id, owner] : owners) {
    if (is_assigned(assignments, id, Assignment::kThisNode) || kept.contains(data_log(id)) ||
        kept.contains(internal_log(id)))
      continue;
    if (assignments.contains(id) || id >= image.next_partition_id) {
      if (auto emptied = empty_partition(shard, id); !emptied) return emptied;
    }
    std::ranges::move(rows_to_delete(id), std::back_inserter(rows));
    auto deltas = ProducerSnapshot::delta_deletions(shard, id);
    ANDYX_TRY(deltas);
    std::ranges::move(*deltas, std::back_inserter(rows));
  }
  return rows.empty() ? Status{} : write_durably(shard, std::move(rows));
}

Result<KeptLogs> read_kept(const storage::StorageShard& shard, const char* key) {
  const auto stored = shard.get(storage::Table::kMeta, key);
  if (!stored) return std::unexpected(stored.error());
  KeptLogs logs;
  if (!*stored) return logs;
  const std::string& bytes = **stored;
  for (std::size_t at = 0; at + sizeof(storage::LogId) <= bytes.size();
       at += sizeof(storage::LogId)) {
    storage::LogId log = 0;
    std::memcpy(&log, bytes.data() + at, sizeof log);
    logs.insert(log);
  }
  return logs;
}

storage::StatePut kept_row(const char* key, const KeptLogs& logs) {
  if (logs.empty()) return {storage::Table::kMeta, key, std::nullopt};
  std::string bytes;
  for (const storage::LogId log : logs)
    bytes.append(reinterpret_cast<const char*>(&log), sizeof log);
  return {storage::Table::kMeta, key, std::move(bytes)};
}

// Those of a new group begin far above what was lost: nothing says what they have in common.
bool continues(const Image& image, const AppliedMark& mark) {
  if (image.group != mark.group || image.position < mark.position) return false;
  return image.position > mark.position || image.chain_hash == mark.chain_hash;
}

// Names the first few topics, so that the operator knows what freeing the logs would delete.
std::string topics_of(const KeptLogs& logs, const LogOwners& owners) {
  constexpr std::size_t kMaxListed = 20;
  std::set<std::string> topics;
  for (const storage::LogId log : logs) {
    const auto owner = owners.find(log / 2);
    topics.insert(owner == owners.end() || owner->second.topic == 0 ? "(unknown)"
                                                                    : owner->second.path);
  }
  std::string text;
  for (const std::string& topic : topics | std::views::take(kMaxListed))
    text += (text.empty() ? "" : ", ") + topic;
  return topics.size() > kMaxListed ? text + " and more" : text;
}

void say(const KeptLogs& logs, const LogOwners& owners, const Image& image,
         const std::string& data_dir, NodeId self) {
  const std::string of = " --data-dir " + data_dir;
  log::warn(
      "keeping logs that the metadata does not assign to this node",
      {{"logs", logs.size()},
       {"topics", topics_of(logs, owners)},
       {"why",
        "the metadata was restored or recovered, and differs from the metadata "
        "that this node last used"},
       {"version", image.position},
       {"to_have_them_back", "stop the node, then run andyx-server metadata restore FILE --force" +
                                 of + " --node-id " + std::to_string(self) +
                                 " with a backup that contains their topics"},
       {"to_free_their_space",
        "stop the node, then run andyx-server metadata free-kept-logs" + of}});
}

}  // namespace

Result<KeptLogs> logs_to_keep(storage::StorageShard& shard, const Image& image, NodeId self,
                              const std::string& data_dir,
                              const std::vector<PartitionId>& offline) {
  const auto before = read_kept(shard, kKeptKey);
  if (!before) return std::unexpected(before.error());
  const auto given_up = read_kept(shard, kGivenUpKey);
  if (!given_up) return std::unexpected(given_up.error());
  auto owners = read_owners(shard);
  // Corrupt rows must not stop the node. A partition whose own row is corrupt fails to open later.
  const bool knows_owners = owners.has_value();
  if (!owners && owners.error().code != ErrorCode::kCorrupt) return std::unexpected(owners.error());
  if (!owners) owners = LogOwners{};
  // A damaged one proves nothing; nor does the lack of one where the metadata were recovered.
  const auto mark = read_applied_mark(shard);
  const bool current = mark && (*mark ? continues(image, **mark) : image.group == 0);
  std::vector<storage::StatePut> rows;
  if (!current && knows_owners) adopt_from_applied(shard, *owners, rows);
  const Assignments assignments = assignments_of(image, *owners, self);
  const LogOwner unknown = LogOwner::unknown_to(image, net::wall_time_us());
  KeptLogs logs = knows_owners ? KeptLogs{} : *before;
  for (const storage::LogId log : shard.logs()) {
    const PartitionId id = log / 2;
    if (!was_written(shard, log) || is_assigned(assignments, id, Assignment::kThisNode)) continue;
    const bool foreign =
        is_assigned(assignments, id, Assignment::kOtherTopic) && !given_up->contains(log);
    if (current && !before->contains(log) && !foreign) continue;
    logs.insert(log);
    if (knows_owners && id >= image.next_partition_id && owners->emplace(id, unknown).second)
      rows.push_back(unknown.row(id));
  }
  for (const PartitionId id : offline) {
    if (!is_assigned(assignments, id, Assignment::kThisNode) &&
        (!current || before->contains(data_log(id))))
      logs.insert({data_log(id), internal_log(id)});
  }
  if (logs != *before) rows.push_back(kept_row(kKeptKey, logs));
  if (!given_up->empty()) rows.push_back(kept_row(kGivenUpKey, {}));
  if (!rows.empty()) {
    if (auto written = write_durably(shard, std::move(rows)); !written)
      return std::unexpected(written.error());
  }
  if (auto forgotten = forget_partitions(shard, image, *owners, assignments, logs); !forgotten) {
    log::warn("could not delete the state of partitions that are not assigned to this node",
              {{"error", forgotten.error().message}});
    logs.insert(given_up->begin(), given_up->end());  // other nodes must still not read them
  }
  if (!logs.empty()) say(logs, *owners, image, data_dir, self);
  return logs;
}

std::string describe_kept_logs(const storage::StorageShard& shard, const KeptLogs& logs,
                               std::size_t max_listed) {
  std::set<PartitionId> ids;
  for (const storage::LogId log : logs) ids.insert(log / 2);
  std::string text;
  std::size_t listed = 0;
  for (const PartitionId id : ids) {
    if (listed++ == max_listed)
      return fmt::format("{}, and {} more", text, ids.size() - max_listed);
    const auto row = shard.get(storage::Table::kCursor, log_owner_key(id));
    StoredPartition stored;
    if (const auto state = shard.log_state(data_log(id))) {
      stored.start = state->start_offset;
      stored.end = state->end_offset;
    }
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ",
                        row && *row ? LogOwner::decode(**row).describe()
                                    : fmt::format("the partition with id {} on another disk", id),
                        stored.offsets());
  }
  return text;
}

Result<KeptLogs> read_kept_logs(const storage::StorageShard& shard) {
  return read_kept(shard, kKeptKey);
}

Result<std::size_t> give_up_kept_logs(storage::StorageShard& shard) {
  const auto logs = read_kept(shard, kKeptKey);
  if (!logs) return std::unexpected(logs.error());
  if (logs->empty()) return 0;
  const Status written =
      write_durably(shard, {kept_row(kKeptKey, {}), kept_row(kGivenUpKey, *logs)});
  if (!written) return std::unexpected(written.error());
  return logs->size();
}

}  // namespace andyx::server
