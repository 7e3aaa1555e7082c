#include "server/app/cluster_restore.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "server/app/metadata_group.h"
#include "server/app/stopped_node.h"
#include "server/backup/catalog.h"
#include "server/backup/group_restore.h"
#include "server/backup/log_restore.h"
#include "server/broker/partition/log_ids.h"
#include "server/broker/tiering/partition_tier.h"
#include "server/broker/tiering/stored_objects.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/command.h"

namespace andyx::server {
namespace {

Result<BackupName> choose_backup(ObjectStore& store, BackupId wanted) {
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  if (wanted != 0) return find_backup(*backups, wanted);
  if (backups->empty())
    return fail(ErrorCode::kBadArgument, "the object store has no backup",
                "Check --object-store, including its prefix.");
  if (backups->back().consistent) return backups->back();
  const auto consistent = newest_consistent(*backups);
  return fail(
      ErrorCode::kBadArgument,
      fmt::format(
          "the newest backup, {} of {}, is not consistent: some partitions are outdated, and transactions may be split",
          backups->back().id.backup, backup_time_text(backups->back().time_us)),
      consistent
          ? fmt::format(
                "Select it with --backup, or the newest consistent one, of {}, with --backup {}.",
                backup_time_text(consistent->time_us), consistent->id.backup)
          : "Select it with --backup, because there is no consistent one.");
}

// The cluster may have been recovered after `restored` was taken, and the restore must continue
// above that recovery too. A newer backup that cannot be read must not prevent the restore.
Position positions_after_recoveries(ObjectStore& store, const BackupName& name,
                                    const Image& restored) {
  const auto backups = list_backups(store);
  if (!backups || backups->empty() || backups->back().id.backup == name.id.backup) return 0;
  const auto newest = load_backup(store, backups->back());
  if (!newest || newest->image->group == restored.group) return 0;
  return std::max(newest->image->position, restored.position) - restored.position;
}

// The chunks of a log are listed in the order of their offsets.
Status check_chunks_exist(RemoteStorage& remote, const LogBackup& log) {
  std::vector<ListedObject> page;
  return RemoteLog(&remote.cache, log.remote())
      .for_each_chunk([&](const ChunkSpan& chunk) -> Status {
        const std::string key = chunk_key(kChunkFolder, chunk);
        if (page.empty() || page.back().key < key) {
          auto listed =
              remote.store->list(key.substr(0, key.rfind('/') + 1), key.substr(0, key.size() - 1));
          ANDYX_TRY(listed);
          page = std::move(*listed);
        }
        const auto found = std::ranges::lower_bound(page, key, {}, &ListedObject::key);
        if (found != page.end() && found->key == key &&
            found->bytes > chunk.end_byte - chunk.first_byte)
          return {};
        return fail(ErrorCode::kObjectStoreUnavailable,
                    fmt::format("the object {} with the offsets {} to {} is missing or truncated",
                                key, chunk.from, chunk.to - 1),
                    "Put it back, or specify --allow-missing-chunks to restore everything else.");
      });
}

class ClusterRestore {
 public:
  ClusterRestore(const BackupArguments& arguments, RemoteStorage& remote,
                 const RestoreOutput& output, const BackupName& name, LoadedBackup backup)
      : arguments_(arguments),
        remote_(remote),
        output_(output),
        name_(name),
        manifest_(std::move(backup.manifest)),
        image_(*backup.image) {
    for (const Topic& topic : backup.image->topics) add_topic(topic);
  }

  Status run(NodeStorage& storage) {
    output_.progress(
        fmt::format("restoring backup {} of {}", name_.id.backup, backup_time_text(name_.time_us)));
    if (!arguments_.allow_missing_chunks) ANDYX_TRY(check_chunks());
    const RecoveryTarget target{arguments_.data_dir, arguments_.node_id};
    auto directory = open_directory(target, storage);
    ANDYX_TRY(directory);
    if (directory->membership)
      return fail(ErrorCode::kNotEmpty, target.data_dir + " already belongs to a cluster",
                  "Specify a new or empty directory.");
    storage::StorageShard& shard = *directory->shard;
    ANDYX_TRY(download(shard));
    const Uuid cluster = Uuid::random();
    // No backup shows the recoveries that followed the newest one.
    constexpr Position kUnseenRecoveries = 3;
    const Position skipped = positions_after_recoveries(*remote_.store, name_, image_) +
                             (kUnseenRecoveries * kLostPositions);
    const auto recorded = arguments_.take_over
                              ? continue_backups(cluster)
                              : ObjectId{name_.id.backup, 0};  // see RecordedBackup::is_drill()
    ANDYX_TRY(recorded);
    ANDYX_TRY(RecordBackupCommand{recorded->backup, recorded->nonce}.apply(image_, 0).status);
    const auto recovered = recover_on(shard, image_,
                                      {.group = next_group(image_.group),
                                       .alone = {{cluster, target.node_id, directory->disk_id}},
                                       .skipped_positions = skipped});
    for (const RestoredLog& log : logs_) report_log(shard, log);
    ANDYX_TRY(begin_group(directory->own(target), std::nullopt, *recovered, 0));
    ANDYX_TRY(shard.close());
    output_.result(
        fmt::format("restored backup {} as node {} of the new cluster {}: {}", name_.id.backup,
                    target.node_id, cluster.text(),
                    count_text(image_.topics.size() - (image_.group_topic() ? 1 : 0), "topic")));
    output_.result(
        "Start the node with the same --object-store options, and then restart all clients.");
    return {};
  }

 private:
  void add_topic(Topic topic) {
    const bool is_compacted = topic.effective.compaction.enabled();
    for (const PartitionRecord& record : topic.partitions()) {
      const LogBackup* const log = manifest_.find(record.partition_id);
      if (log == nullptr) {
        output_.result(LogOwner::of(topic, record).describe() + ": not in this backup");
        continue;
      }
      logs_.push_back({*log, record.partition_id, LogOwner::of(topic, record), is_compacted});
      if (!log->remote().empty() && !is_compacted && !topic.internal()) note_remote_messages(topic);
    }
    put_topic(image_, std::move(topic));
  }

  void show_progress(const auto& text) {
    if (net::steady_now() < shown_ + std::chrono::seconds(1)) return;
    shown_ = net::steady_now();
    output_.progress(text());
  }

  Status check_chunks() {
    std::vector<net::Promise<Status>> checks(logs_.size());
    for (std::size_t i = 0, started = 0; i < logs_.size(); ++i) {
      for (; started < std::min(logs_.size(), i + remote_.threads); ++started)
        remote_.readers.submit(
            [&remote = remote_, log = logs_[started].source, check = checks[started]] {
              check.set(check_chunks_exist(remote, log));
            });
      Status checked = checks[i].get();
      if (!checked) checked.error().message.insert(0, logs_[i].owner.describe() + ": ");
      ANDYX_TRY(checked);
      show_progress([&] {
        return fmt::format("checked the chunks of {} of {} partitions", i + 1, logs_.size());
      });
    }
    return {};
  }

  Status download(storage::StorageShard& shard) {
    shard.upgrade_format(storage::Format::kLogIndex);
    ANDYX_TRY(restore_logs(remote_, shard, manifest_, logs_, [&](const RestoreProgress& done) {
      show_progress([&] {
        return fmt::format(
            "prepared {} of {} partitions, applied {} of {} bundles, downloaded {} MB", done.logs,
            logs_.size(), done.bundles, manifest_.bundles.size(), done.bytes / 1'000'000);
      });
    }));
    if (const auto groups = image_.group_topic()) {
      for (const PartitionRecord& record : groups->partitions())
        ANDYX_TRY(rewrite_restored_groups(shard, record.partition_id, record.main_epoch, image_));
    }
    return {};
  }

  // A copy of the manifest is the new owner's first backup, so no later chunk of the former counts.
  Result<ObjectId> continue_backups(const Uuid& cluster) {
    ObjectStore& store = *remote_.store;
    const auto owner = take_over(store, cluster);
    ANDYX_TRY(owner);
    ANDYX_TRY(get_existing(store, name_.key()));  // the former owner may have deleted it meanwhile
    BackupName copy = name_;
    copy.id = {owner->first_backup, net::environment().random()};
    copy.is_root = true;
    ANDYX_TRY(put_bytes(store, copy.key(), encode_object(manifest_)));
    return copy.id;
  }

  void report_log(storage::StorageShard& shard, const RestoredLog& log) {
    const Topic& topic = *image_.find_topic(log.owner.topic);
    if (topic.internal()) return;
    const RemoteRange range = PartitionTier::recover(shard, log.target).value_or(RemoteRange{});
    const LogSource source(shard, data_log(log.target), {&remote_.cache, range});
    std::string line = fmt::format("{}: starts at offset {}, continues at {}", log.owner.describe(),
                                   log.source.start, source.state().end_offset);
    if (!log.source.has_messages) line += "; its messages were not backed up";
    if (const std::int64_t ms = topic.effective.retention.hard_ms; ms != kNotSet) {
      const Offset kept = source.coarse().find_time(net::wall_time_us() - ms * 1'000).value_or(0);
      if (kept > log.source.start)
        line += fmt::format(
            "; the offsets below {} have expired, and are deleted when the node starts", kept);
    }
    output_.result(line);
  }

  const BackupArguments& arguments_;
  RemoteStorage& remote_;
  const RestoreOutput& output_;
  const BackupName name_;
  const Manifest manifest_;
  Image image_;
  std::vector<RestoredLog> logs_;
  net::Instant shown_ = net::steady_now();
};

}  // namespace

Status restore_cluster(const BackupArguments& arguments, NodeStorage& storage,
                       const RestoreOutput& output) {
  auto store = storage.open_objects(arguments.store);
  ANDYX_TRY(store);
  RemoteStorage remote(std::move(*store), 1'024 * limits::kMiB);
  remote.cache.wait_without_limit();
  const auto name = choose_backup(*remote.store, arguments.backup);
  ANDYX_TRY(name);
  auto backup = load_backup(*remote.store, *name);
  ANDYX_TRY(backup);
  return ClusterRestore(arguments, remote, output, *name, std::move(*backup)).run(storage);
}

std::string backup_time_text(TimeUs time_us) {
  return fmt::format("{:%FT%TZ}", fmt::gmtime(time_us / 1'000'000));
}

}  // namespace andyx::server
