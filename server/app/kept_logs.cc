#include "server/app/kept_logs.h"
#include "server/runtime/durable_rows.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "server/app/applied_metadata.h"
#include "server/base/log.h"
#include "server/broker/partition/log_ids.h"

namespace andyx::server {
namespace {

constexpr const char* kKeptKey = "kept-logs";

// All that hold something.
KeptLogs unclaimed_logs(const storage::StorageShard& shard, const Image& image, NodeId self) {
  KeptLogs logs;
  for (const storage::LogId log : shard.logs()) {
    const auto state = shard.log_state(log);
    if (state && state->end_offset > 0) logs.insert(log);
  }
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (std::ranges::find(record.replicas, self) == record.replicas.end()) continue;
      logs.erase(data_log(record.partition_id));
      logs.erase(internal_log(record.partition_id));
    }
  }
  return logs;
}

Result<KeptLogs> read_kept(const storage::StorageShard& shard) {
  const auto stored = shard.get(storage::Table::kMeta, kKeptKey);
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

Status write_kept(storage::StorageShard& shard, const KeptLogs& logs) {
  if (logs.empty()) return remove_durably(shard, kKeptKey);
  std::string bytes;
  for (const storage::LogId log : logs)
    bytes.append(reinterpret_cast<const char*>(&log), sizeof log);
  return put_durably(shard, kKeptKey, std::move(bytes));
}

// Those of a new group begin far above what was lost: nothing says what they have in common.
bool continues(const Image& image, const AppliedMark& mark) {
  if (image.group != mark.group || image.position < mark.position) return false;
  return image.position > mark.position || image.chain_hash == mark.chain_hash;
}

void say(std::size_t logs, const Image& image, const std::string& data_dir, NodeId self) {
  const std::string of = " --data-dir " + data_dir;
  log::warn(
      "keeping logs that the metadata does not assign to this node",
      {{"logs", logs},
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
                              const std::string& data_dir) {
  const auto before = read_kept(shard);
  if (!before) return std::unexpected(before.error());
  // A damaged one proves nothing; nor does the lack of one where the metadata were recovered.
  const auto mark = read_applied_mark(shard);
  const bool current = mark && (*mark ? continues(image, **mark) : image.group == 0);
  if (current && before->empty()) return KeptLogs{};
  KeptLogs logs = unclaimed_logs(shard, image, self);
  if (current) std::erase_if(logs, [&](storage::LogId log) { return !before->contains(log); });
  if (logs != *before) {
    if (auto written = write_kept(shard, logs); !written) return std::unexpected(written.error());
  }
  if (!logs.empty()) say(logs.size(), image, data_dir, self);
  return logs;
}

Result<std::size_t> give_up_kept_logs(storage::StorageShard& shard) {
  const auto logs = read_kept(shard);
  if (!logs) return std::unexpected(logs.error());
  if (auto written = write_kept(shard, {}); !written) return std::unexpected(written.error());
  return logs->size();
}

}  // namespace andyx::server
