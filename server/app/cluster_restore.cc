#include "server/app/cluster_restore.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <ranges>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "server/app/metadata_group.h"
#include "server/app/stopped_node.h"
#include "server/app/unfinished_restore.h"
#include "server/backup/catalog.h"
#include "server/backup/complete_backup.h"
#include "server/backup/group_restore.h"
#include "server/backup/log_restore.h"
#include "server/broker/log/partition_rows.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/stored_objects.h"
#include "server/broker/tiering/partition_tier.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/command.h"
#include "server/core/metadata/setting_keys.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

Result<BackupName> choose_backup(const std::vector<BackupName>& backups, BackupId wanted) {
  if (wanted != 0) return find_backup(backups, wanted);
  if (backups.empty())
    return fail(ErrorCode::kBadArgument, "the object store has no backup",
                "Check --object-store, including its prefix.");
  if (backups.back().consistent) return backups.back();
  const auto consistent = newest_consistent(backups);
  return fail(
      ErrorCode::kBadArgument,
      fmt::format(
          "the newest backup, {} of {}, is not consistent: some partitions are outdated, and transactions may be split",
          backups.back().id.backup, backup_time_text(backups.back().time_us)),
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

// Returns the ids of the partitions for which an earlier attempt may have written something.
Result<std::set<PartitionId>> partitions_of_earlier_attempts(const storage::StorageShard& shard) {
  std::set<PartitionId> ids;
  for (const storage::LogId log : shard.logs()) ids.insert(log / 2);
  ANDYX_TRY(shard.scan(storage::Table::kCursor, restore_checkpoint_key(0).substr(0, 1),
                       [&](std::string_view key, std::string_view) {
                         ids.insert(partition_of_state_key(key));
                         return true;
                       }));
  return ids;
}

class ClusterRestore {
 public:
  ClusterRestore(const BackupArguments& arguments, NodeStorage& storage, ObjectStore& store,
                 const RestoreOutput& output)
      : arguments_(arguments),
        storage_(storage),
        output_(output),
        target_{arguments.data_dir, arguments.node_id},
        downloader_(store, {.on_retry = output.progress,
                            .on_progress = output.progress,
                            .on_unreadable = output.progress}),
        store_(downloader_.store()) {}

  Status run() {
    // A new directory is created only once the backup has passed the first checks.
    if (check_is_data_directory(target_.data_dir)) ANDYX_TRY(open_target());
    ANDYX_TRY(open_chosen_backup());
    for (const Topic& topic : backup_.image->topics) add_topic(topic);
    const auto plan = plan_restore(downloader_, backup_.manifest, logs_,
                                   arguments_.contents ? UINT64_MAX : kDefaultCheckedBytes);
    ANDYX_TRY(plan);
    if (!arguments_.allow_missing_chunks) {
      const auto expected = assess_restore(downloader_, backup_, *plan, false);
      ANDYX_TRY(expected);
      ANDYX_TRY(check_losses(*expected));
    }
    output_.progress(fmt::format("{} needs space for up to {} MB of messages", target_.data_dir,
                                 1 + plan->local_bytes / 1'000'000));
    if (!directory_) ANDYX_TRY(open_target());
    const auto damage = download(*plan);
    ANDYX_TRY(damage);
    ANDYX_TRY(check_losses(*damage));
    ANDYX_TRY(rewrite_groups());
    const auto lines = describe_logs();
    const Uuid cluster = Uuid::random();
    ANDYX_TRY(found_cluster(cluster, *damage));
    for (const std::string& line : lines) output_.result(line);
    if (net::wall_time_us() < backup_.name.time_us)
      output_.result(
          "warning: this machine's clock is behind the time of the backup, so the versions of keys can repeat. Correct the clock before you start the node.");
    report_damage(*plan, *damage);
    output_.result(
        fmt::format("restored backup {} as node {} of the new cluster {}: {}",
                    backup_.name.id.backup, target_.node_id, cluster.text(),
                    count_text(image_.topics.size() - (image_.group_topic() ? 1 : 0), "topic")));
    output_.result(
        "Start the node with the same --object-store options, and then restart all clients.");
    return {};
  }

 private:
  // ---- The backup ----

  Status open_chosen_backup() {
    auto listed = list_backups(store_);
    ANDYX_TRY(listed);
    backups_ = std::move(*listed);
    // The original cluster keeps adding backups during a drill, which would never finish.
    const bool continues_drill =
        arguments_.backup == 0 && !arguments_.take_over && find_backup(backups_, unfinished_);
    const auto chosen = choose_backup(backups_, continues_drill ? unfinished_ : arguments_.backup);
    ANDYX_TRY(chosen);
    chosen_ = *chosen;
    for (const BackupName& name : std::views::reverse(backups_)) {
      if (name != chosen_ && (!name.consistent || name.id.backup > chosen_.id.backup ||
                              name.time_us > chosen_.time_us))
        continue;
      auto opened = open_backup(store_, backups_, name);
      ANDYX_TRY(opened);
      if (opened->value) return use_backup(std::move(*opened->value));
      if (name == chosen_) manifest_damage_ = opened->damage;
    }
    return fail(ErrorCode::kDataLoss,
                manifest_damage_ + ", and no older backup is consistent and has an intact manifest",
                "Put the object back from a copy of the store.");
  }

  Status use_backup(OpenedBackup backup) {
    backup_ = std::move(backup);
    image_ = *backup_.image;
    const BackupId id = backup_.name.id.backup;
    output_.progress(fmt::format("{} backup {} of {}",
                                 unfinished_ == id ? "continuing to restore" : "restoring", id,
                                 backup_time_text(backup_.name.time_us)));
    if (!backup_.image_damage.empty()) metadata_losses_.push_back(describe_older_image(backup_));
    for (const TopicId added : backup_.added_topics) {
      metadata_losses_.push_back(
          fmt::format("{} gets the messages of a partition whose topic is unknown, because {}",
                      image_.find_topic(added)->name.path(), backup_.image_damage));
    }
    if (!manifest_damage_.empty())
      metadata_losses_.push_back(fmt::format("all changes from {} to {} are lost, because {}",
                                             backup_time_text(backup_.name.time_us),
                                             backup_time_text(chosen_.time_us), manifest_damage_));
    return note_later_bundles();
  }

  // A missing manifest cannot be told from a backup that the disaster has interrupted.
  Status note_later_bundles() {
    const BackupId next = backups_.back().id.backup + 1;
    if (backup_.name != backups_.back()) return {};
    std::string after = object_key(kBundleFolder, {next, 0});
    after.pop_back();
    const auto later = store_.list(kBundleFolder, after);
    ANDYX_TRY(later);
    if (!later->empty())
      output_.progress(
          later->back().key +
          " belongs to a later backup without a manifest, which was not finished or not copied");
    return {};
  }

  void add_topic(Topic topic) {
    const bool is_compacted = topic.effective.compaction.enabled();
    const bool is_added = std::ranges::count(backup_.added_topics, topic.id) != 0;
    for (const PartitionRecord& record : topic.partitions()) {
      const LogOwner owner = LogOwner::of(topic, record);
      const LogBackup* const log = backup_.manifest.find(record.partition_id);
      if (log == nullptr) {
        absent_.push_back(owner.describe() + ": not in this backup");
        continue;
      }
      logs_.push_back({.source = *log,
                       .target = record.partition_id,
                       .owner = owner,
                       .is_compacted = is_compacted,
                       .keeps_positions = !is_added,
                       .has_subscriptions = !topic.subscriptions.empty()});
      // The original cluster of a drill is going to merge and delete the small chunks.
      if (log->small_chunks.count != 0)
        logs_.back().source.local_from = std::min(log->local_from, log->small_chunks.from);
      if (!log->remote().empty() && !is_compacted && !topic.internal()) note_remote_messages(topic);
      if (!manifest_damage_.empty() && !topic.internal())
        metadata_losses_.push_back(fmt::format("{}: any offsets from {} on are lost, because {}",
                                               owner.describe(), log->end, manifest_damage_));
    }
    put_topic(image_, std::move(topic));
  }

  // ---- Damage ----

  std::vector<std::string> describe_losses(const RestoreDamage& damage) const {
    std::vector<std::string> lines = metadata_losses_;
    for (std::string& line : damage.describe()) lines.push_back(std::move(line));
    return lines;
  }

  Status check_losses(const RestoreDamage& damage) {
    const std::vector<std::string> lines = describe_losses(damage);
    if (lines.empty() || arguments_.allow_missing_chunks) return {};
    output_.progress("with --allow-missing-chunks, the result would be as follows:");
    for (const std::string& line : lines) output_.progress("  " + line);
    const auto complete = find_complete_backup(downloader_, backups_, {.damaged = damage.objects});
    std::string other = "No backup is complete.";
    if (!complete) other = "Run andyx-server backup verify to find a complete backup.";
    if (complete && *complete)
      other = fmt::format("To restore the newest complete backup, of {}, specify --backup {}.",
                          backup_time_text((*complete)->time_us), (*complete)->id.backup);
    return fail(
        ErrorCode::kDataLoss,
        fmt::format("backup {} needs objects that are missing or corrupt, so it was not restored",
                    chosen_.id.backup),
        "Put them back, or specify --allow-missing-chunks to restore everything else. " + other);
  }

  void report_damage(const RestorePlan& plan, const RestoreDamage& damage) const {
    for (const std::string& line : describe_losses(damage)) output_.result(line);
    if (damage.losses.empty()) {
      for (const std::string& key : damage.objects)
        output_.result(key + " is missing or corrupt, but nothing is lost");
    }
    if (plan.unchecked_bytes != 0)
      output_.result(fmt::format(
          "{} MB of chunks stay in the store, and only their sizes were checked. To read them, run andyx-server backup verify --contents.",
          plan.unchecked_bytes / 1'000'000));
  }

  // ---- The directory ----

  storage::StorageShard& shard() const { return *directory_->shard; }

  Status open_target() {
    // Sorting would disturb the reads of the restored logs.
    auto opened = open_directory(target_, storage_, {.sorts_generations = false});
    ANDYX_TRY(opened);
    directory_ = std::move(*opened);
    const auto mark = shard().get(storage::Table::kMeta, kUnfinishedRestoreKey);
    ANDYX_TRY(mark);
    if (*mark) unfinished_ = number_of(**mark);
    if (*mark || !directory_->membership) return {};
    return fail(
        ErrorCode::kNotEmpty, target_.data_dir + " already belongs to a cluster",
        "Specify a new or empty directory. If nodes were started without their data, stop all of them, and empty their directories.");
  }

  Result<RestoreDamage> download(const RestorePlan& plan) {
    ANDYX_TRY(put_durably(shard(), kUnfinishedRestoreKey, std::to_string(backup_.name.id.backup)));
    auto others = partitions_of_earlier_attempts(shard());
    ANDYX_TRY(others);
    for (const RestoredLog& log : logs_) others->erase(log.target);
    for (const PartitionId id : *others) {
      ANDYX_TRY(write_durably(shard(), rows_to_delete(id)));
      ANDYX_TRY(empty_replica(shard(), id));
    }
    return restore_logs(downloader_, backup_, plan, shard(),
                        {.allows_losses = arguments_.allow_missing_chunks,
                         .keeps_checkpoints = true,
                         .later_damage = manifest_damage_});
  }

  // A rewrite can be repeated, but if it is interrupted, that log must be downloaded again.
  Status rewrite_groups() {
    const auto groups = image_.group_topic();
    if (!groups) return {};
    for (const PartitionRecord& record : groups->partitions()) {
      const PartitionId id = record.partition_id;
      if (LogSource(shard(), data_log(id)).state().end_offset == 0) continue;
      const std::string key = restore_checkpoint_key(id);
      const auto checkpoint = shard().get(storage::Table::kCursor, key);
      ANDYX_TRY(checkpoint);
      ANDYX_TRY(write_durably(shard(), {{storage::Table::kCursor, key, std::nullopt}}));
      ANDYX_TRY(rewrite_restored_groups(shard(), id, record.main_epoch, image_));
      ANDYX_TRY(write_durably(shard(), {{storage::Table::kCursor, key, *checkpoint}}));
    }
    return {};
  }

  Status found_cluster(const Uuid& cluster, const RestoreDamage& damage) {
    // No backup shows the recoveries that followed the newest one.
    constexpr Position kUnseenRecoveries = 3;
    const Position skipped = positions_after_recoveries(store_, backup_.name, image_) +
                             (kUnseenRecoveries * kLostPositions);
    const auto recorded = arguments_.take_over
                              ? continue_backups(cluster, damage)
                              : ObjectId{backup_.name.id.backup, 0};  // see is_drill()
    ANDYX_TRY(recorded);
    ANDYX_TRY(RecordBackupCommand{recorded->backup, recorded->nonce}.apply(image_, 0).status);
    const auto recovered = recover_on(shard(), image_,
                                      {.group = next_group(image_.group),
                                       .alone = {{cluster, target_.node_id, directory_->disk_id}},
                                       .skipped_positions = skipped});
    ANDYX_TRY(begin_group(directory_->own(target_), std::nullopt, *recovered, 0));
    std::vector<storage::StatePut> rows{
        {storage::Table::kMeta, kUnfinishedRestoreKey, std::nullopt}};
    for (const RestoredLog& log : logs_)
      rows.push_back({storage::Table::kCursor, restore_checkpoint_key(log.target), std::nullopt});
    ANDYX_TRY(write_durably(shard(), std::move(rows)));
    return shard().close();
  }

  // A copy of the manifest is the new owner's first backup, so no later chunk of the former counts.
  Result<ObjectId> continue_backups(const Uuid& cluster, const RestoreDamage& damage) {
    const auto owner = take_over(store_, cluster);
    ANDYX_TRY(owner);
    // The former owner may have deleted it meanwhile.
    ANDYX_TRY(get_existing(store_, backup_.name.key()));
    Manifest manifest = backup_.manifest;
    for (const LogBackup& log : damage.shortened_logs)
      *std::ranges::lower_bound(manifest.logs, log.partition, {}, &LogBackup::partition) = log;
    // A tail that is continued needs all later bundles, also those without a section of its log.
    if (damage.has_damaged_bundle) {
      for (LogBackup& log : manifest.logs) log.tail_began_us = 0;
    }
    BackupName copy = backup_.name;
    copy.id = {owner->first_backup, net::environment().random()};
    copy.is_root = true;
    copy.consistent = copy.consistent && damage.shortened_logs.empty() &&
                      !damage.has_damaged_bundle && backup_.image_damage.empty();
    ANDYX_TRY(put_bytes(store_, copy.key(), encode_object(manifest)));
    return copy.id;
  }

  std::vector<std::string> describe_logs() {
    ChunkCache cache(store_, 16 * limits::kMiB, 1);
    cache.wait_without_limit();
    std::vector<std::string> lines = absent_;
    for (const RestoredLog& log : logs_) {
      const Topic& topic = *image_.find_topic(log.owner.topic);
      if (topic.internal()) continue;
      const RemoteRange range = PartitionTier::recover(shard(), log.target).value_or(RemoteRange{});
      const LogSource source(shard(), data_log(log.target), {&cache, range});
      std::string& line = lines.emplace_back(fmt::format("{}: starts at offset {}, continues at {}",
                                                         log.owner.describe(), log.source.start,
                                                         source.state().end_offset));
      if (topic.effective.key_index) line += " and then skips the offsets of lost versions";
      if (!log.source.has_messages) line += "; its messages were not backed up";
      const std::int64_t ms = topic.effective.retention.hard_ms;
      if (ms == kNotSet) continue;
      const Offset kept = source.coarse().find_time(net::wall_time_us() - ms * 1'000).value_or(0);
      if (kept > log.source.start)
        line += fmt::format(
            "; the offsets below {} have expired, and are deleted when the node starts", kept);
    }
    cache.stop();
    return lines;
  }

  const BackupArguments& arguments_;
  NodeStorage& storage_;
  const RestoreOutput& output_;
  const RecoveryTarget target_;
  Downloader downloader_;
  ObjectStore& store_;
  std::optional<StoppedNode> directory_;
  BackupId unfinished_ = 0;  // the backup of an earlier attempt
  std::vector<BackupName> backups_;
  BackupName chosen_;
  std::string manifest_damage_;  // if it is not empty, backup_ is older than chosen_
  OpenedBackup backup_;
  Image image_;
  std::vector<RestoredLog> logs_;
  std::vector<std::string> absent_, metadata_losses_;
};

}  // namespace

Status restore_cluster(const BackupArguments& arguments, NodeStorage& storage,
                       const RestoreOutput& output) {
  const auto store = storage.open_objects(arguments.store);
  ANDYX_TRY(store);
  return ClusterRestore(arguments, storage, **store, output).run();
}

}  // namespace andyx::server
