#include "server/broker/tiering/replica_restores.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include "server/base/log.h"
#include "server/broker/disks/loop_disks.h"
#include "server/broker/log/partition_rows.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/source/remote_storage.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {

bool ReplicaRestores::delays(const std::shared_ptr<const Topic>& topic,
                             const PartitionRecord& record) {
  constexpr std::uint64_t kRestoreRetryMs = 5'000;
  const PartitionId id = record.partition_id;
  if (running_.contains(id)) return true;
  if (!restore_source(*topic)) return false;
  // A restore writes this row last.
  const auto owner = loop_.node().shard->get(storage::Table::kCursor, log_owner_key(id));
  if (!owner || *owner) return false;
  running_[id] = loop_.node().remote ? "" : ", but this node has no --object-store";
  if (!loop_.node().remote) return true;
  loop_.node().remote->restore_replica(
      topic, record.index, [this, topic, index = record.index, id](const Status& status) {
        loop_.net_loop().post([=, this] {
          if (status) return finish(topic->id, index, id);
          log::error("cannot restore a replica; retrying", {{"topic", topic->name.path()},
                                                            {"partition", index},
                                                            {"error", status.error().message}});
          running_[id] = ": " + status.error().message;
          loop_.deadlines().add(loop_.net_loop().now_ms() + kRestoreRetryMs, alive_,
                                [=, this] { finish(topic->id, index, id); });
        });
      });
  return true;
}

Status ReplicaRestores::check_restored(PartitionId id) const {
  const auto found = running_.find(id);
  if (found == running_.end()) return {};
  const Node& node = loop_.node();
  const PartitionRef* const ref = loop_.image().loads.replicas_of(node.config.node_id).find(id);
  const std::string progress = ref != nullptr && node.remote && node.remote->describe_restore
                                   ? node.remote->describe_restore(ref->topic)
                                   : "";
  return fail(ErrorCode::kNotMain,
              "the partition is still being restored" + found->second +
                  (progress.empty() ? "" : ": " + progress),
              "Try again later.");
}

void ReplicaRestores::finish(TopicId topic, std::uint32_t index, PartitionId id) {
  const PartitionRecord* const record = loop_.image().find_partition(topic, index);
  const auto reopen = [=, this] {
    running_.erase(id);
    loop_.reopen(topic, index);
  };
  if (record != nullptr && std::ranges::count(record->replicas, loop_.node().config.node_id) != 0)
    return reopen();
  loop_.off_loop([=, this] {
    (void)empty_replica(*loop_.node().shard, id);  // the next start removes what is left
    loop_.net_loop().post([=, this] {
      disks_.release(id);
      reopen();
    });
  });
}

}  // namespace andyx::server
