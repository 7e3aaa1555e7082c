#include "server/backup/topic_restore.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <mutex>
#include <ranges>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/backup/catalog.h"
#include "server/backup/log_restore.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/placement.h"
#include "server/core/metadata/proposal.h"
#include "server/core/metadata/setting_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

// Retention would delete old messages as soon as they are back, so the new topic keeps everything.
TopicConfigChange config_of_restored(const Topic& source) {
  TopicConfigChange config{.soft_ms = kNotSet, .hard_ms = kNotSet, .size_bytes = kNotSet};
  for (const auto& [key, value] : source.own.values) {
    if (key == setting::kTiering && source.effective.compaction.enabled()) continue;
    if (key != setting::kCleanupPolicy && find_setting(key, Level::kTopic))
      config.settings.emplace_back(key, value);
  }
  config.settings.emplace_back(setting::kCleanupPolicy,
                               source.effective.compaction.enabled() ? "compact" : "delete");
  return config;
}

Result<RestoreTopicCommand> restore_command(const Image& image, const TopicName& name,
                                            BackupId backup, const Manifest& manifest,
                                            const Topic& source) {
  const auto has_messages = [&](const PartitionRecord& record) {
    const LogBackup* const log = manifest.find(record.partition_id);
    return log != nullptr && log->start < log->end;
  };
  if (std::ranges::none_of(source.partitions(), has_messages))
    return fail(
        ErrorCode::kBadArgument,
        fmt::format("backup {} has no messages of {}", backup, source.name.path()),
        "If the topic was purged or excluded from backups, select an earlier backup with --backup.");

  const TopicProposal proposal{
      .name = name,
      .partitions = static_cast<std::uint32_t>(source.partitions().size()),
      .replication_factor =
          source.default_factor ? 0 : std::min(source.replication_factor, count_brokers(image)),
      .async = source.async,
      .config = config_of_restored(source)};
  const auto resolved = resolve(image, proposal);
  ANDYX_TRY(resolved);
  const MainEpoch last_epoch =
      std::ranges::max(source.partitions(), {}, &PartitionRecord::main_epoch).main_epoch;
  return RestoreTopicCommand{backup, source.id, last_epoch + 1,
                             resolved->command.get<CreateTopicCommand>()};
}

}  // namespace

Result<RestoreTopicCommand> plan_topic_restore(ObjectStore& store, const Image& image,
                                               const BackupRequest& request) {
  const auto name = TopicName::parse(request.topic), new_name = TopicName::parse(request.new_name);
  ANDYX_TRY(name);
  ANDYX_TRY(new_name);
  if (image.find_topic(*new_name))
    return fail(ErrorCode::kTopicExists, new_name->path() + " already exists",
                "Specify another name with --as.");
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  if (request.backup != 0) ANDYX_TRY(find_backup(*backups, request.backup));
  BackupId searched_image = 0;
  std::optional<Result<RestoreTopicCommand>> of_existing;
  for (const BackupName& backup : std::views::reverse(*backups)) {
    const bool is_wanted =
        request.backup == 0 ? backup.consistent : backup.id.backup == request.backup;
    if (!is_wanted || std::exchange(searched_image, backup.image) == backup.image) continue;
    const auto loaded = load_backup(store, backup);
    ANDYX_TRY(loaded);
    const auto source = loaded->image->find_topic(*name);
    if (!source) continue;
    // A producer can create a deleted topic again, so a deleted one of this name takes precedence.
    if (!image.find_topic(source->id))
      return restore_command(image, *new_name, backup.id.backup, loaded->manifest, *source);
    if (!of_existing)
      of_existing = restore_command(image, *new_name, backup.id.backup, loaded->manifest, *source);
    if (source->created_us < backups->front().time_us) break;
  }
  if (of_existing) return *of_existing;
  return fail(
      ErrorCode::kBadArgument,
      (request.backup == 0 ? "no consistent backup has a topic " : "that backup has no topic ") +
          name->path(),
      "Check the name, or select another backup with --backup.");
}

void TopicRestorer::add(std::shared_ptr<const Topic> topic, std::uint32_t partition,
                        StatusDone done) {
  const std::scoped_lock lock(mutex_);
  Waiting& waiting = waiting_[topic->id];
  if (!waiting.topic || waiting.topic->partitions().size() <= partition)
    waiting.topic = std::move(topic);
  waiting.partitions[partition] = std::move(done);
  if (waiting.partitions.size() > 1) return;
  worker_.submit([this, id = waiting.topic->id] {
    std::unique_lock held(mutex_);
    Waiting taken = std::move(waiting_.extract(id).mapped());
    held.unlock();
    const Status status = restore(taken);
    for (auto& [index, then] : taken.partitions) then(status);
  });
}

Status TopicRestorer::restore(const Waiting& waiting) {
  const Topic& topic = *waiting.topic;
  const RestoreSource source = restore_source(topic).value();
  const auto backups = list_backups(*remote_.store);
  ANDYX_TRY(backups);
  const auto name = find_backup(*backups, source.backup);
  ANDYX_TRY(name);
  const auto backup = load_backup(*remote_.store, *name);
  ANDYX_TRY(backup);
  std::vector<RestoredLog> logs;
  for (const auto& [index, done] : waiting.partitions) {
    const PartitionRecord& target = topic.partitions()[index];
    const PartitionRecord* const original = backup->image->find_partition(source.topic, index);
    const LogOwner owner = LogOwner::of(topic, target);
    if (const LogBackup* log =
            original == nullptr ? nullptr : backup->manifest.find(original->partition_id))
      logs.push_back({*log, target.partition_id, owner, topic.effective.compaction.enabled()});
    else
      ANDYX_TRY(write_durably(shard_, {owner.row(target.partition_id)}));
  }
  return restore_logs(remote_, shard_, backup->manifest, logs, [](const RestoreProgress&) {});
}

}  // namespace andyx::server
