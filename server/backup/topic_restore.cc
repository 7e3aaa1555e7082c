#include "server/backup/topic_restore.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/backup/catalog.h"
#include "server/backup/log_restore.h"
#include "server/backup/stored_chunks.h"
#include "server/base/log.h"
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

// Returns the backup and the topic in it. A backup that is skipped because of damage is a loss only
// if it may have a newer state of the topic.
Result<std::pair<OpenedBackup, std::shared_ptr<const Topic>>> find_topic_in_backups(
    ObjectStore& store, const Image& image, const TopicName& name, BackupId wanted,
    std::vector<std::string>& losses) {
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  if (wanted != 0) ANDYX_TRY(find_backup(*backups, wanted));
  BackupId searched_image = 0;
  std::multimap<BackupId, std::string> skipped;  // by the image
  std::optional<std::pair<OpenedBackup, std::shared_ptr<const Topic>>> found;
  for (const BackupName& backup : std::views::reverse(*backups)) {
    const bool may_be_older = wanted == 0 || !skipped.empty();
    const bool is_wanted = backup.id.backup == wanted || (may_be_older && backup.consistent);
    if (!is_wanted || searched_image == backup.image) continue;
    auto opened = open_backup(store, *backups, backup);
    ANDYX_TRY(opened);
    const auto source = opened->value ? opened->value->image->find_topic(name) : nullptr;
    const std::string& damage = opened->value ? opened->value->image_damage : opened->damage;
    if (opened->value) searched_image = backup.image;
    if (!source && damage.empty()) skipped.erase(backup.image);
    if (!source && !damage.empty())
      skipped.emplace(backup.image,
                      fmt::format("backup {} of {} is not used, because {}", backup.id.backup,
                                  backup_time_text(backup.time_us), damage));
    if (!source) continue;
    // A producer can create a deleted topic again, so a deleted one of this name takes precedence.
    const bool is_deleted = !image.find_topic(source->id);
    if (is_deleted || !found) {
      found.emplace(std::move(*opened->value), source);
      for (auto& [id, line] : std::exchange(skipped, {})) losses.push_back(std::move(line));
    }
    if (is_deleted || source->created_us < backups->front().time_us) break;
  }
  if (found) return std::move(*found);
  return fail(ErrorCode::kBadArgument,
              (wanted == 0 ? "no consistent backup has a topic " : "that backup has no topic ") +
                  name.path() + (skipped.empty() ? "" : "; " + skipped.rbegin()->second),
              "Check the name, or select another backup with --backup.");
}

// Reads the indexes and one byte of each object that the replicas need, and marks the unreadable
// ones as damaged. A client waits, so the replicas get those that remain after a minute.
Status probe_planned_objects(Downloader& downloader, RestorePlan& plan) {
  const net::Instant deadline = net::steady_now() + std::chrono::minutes(1);
  DownloadQueue queue(downloader, 0);
  const auto probe = [&](const std::string& key, const ChunkSpan* chunk) {
    const auto read = [&store = downloader.store(), key, chunk, deadline]() -> Result<bool> {
      if (net::steady_now() > deadline) return false;
      if (chunk != nullptr) ANDYX_TRY(read_stored_index(store, *chunk));
      ANDYX_TRY(store.get(key, ByteRange{0, 1}));
      return true;
    };
    return queue.add(0, read, [](bool) { return Status(); });
  };
  for (const PlannedBundle& bundle : plan.bundles) {
    if (bundle.bytes.value_or(0) > 0)
      ANDYX_TRY(probe(object_key(kBundleFolder, bundle.id), nullptr));
  }
  for (const PlannedLog& log : plan.logs) {
    for (const PlannedChunk& chunk : log.chunks) {
      if (!chunk.is_damaged) ANDYX_TRY(probe(chunk_key(kChunkFolder, chunk.span), &chunk.span));
    }
  }
  ANDYX_TRY(queue.finish());
  const std::set<std::string>& unreadable = downloader.unreadable();
  for (PlannedBundle& bundle : plan.bundles) {
    if (unreadable.contains(object_key(kBundleFolder, bundle.id))) bundle.bytes.reset();
  }
  for (PlannedLog& log : plan.logs) {
    for (PlannedChunk& chunk : log.chunks)
      chunk.is_damaged =
          chunk.is_damaged || unreadable.contains(chunk_key(kChunkFolder, chunk.span));
  }
  return {};
}

// A client waits for this, so the messages are read only if that takes seconds. The replicas find
// any other corruption.
Status find_topic_losses(Downloader& downloader, const OpenedBackup& backup, const Topic& source,
                         const OnDamagedObject& on_damage, std::vector<std::string>& losses) {
  if (!backup.image_damage.empty()) losses.push_back(describe_older_image(backup));
  std::vector<RestoredLog> logs;
  for (const PartitionRecord& record : source.partitions()) {
    if (const LogBackup* const log = backup.manifest.find(record.partition_id))
      logs.push_back({*log, record.partition_id, LogOwner::of(source, record),
                      source.effective.compaction.enabled()});
  }
  auto plan = plan_restore(downloader, backup.manifest, logs, kDefaultCheckedBytes);
  ANDYX_TRY(plan);
  const bool is_small = plan->local_bytes <= kDefaultCheckedBytes;
  if (!is_small) ANDYX_TRY(probe_planned_objects(downloader, *plan));
  const auto damage = assess_restore(downloader, backup, *plan, is_small);
  ANDYX_TRY(damage);
  for (const std::string& key : damage->objects) on_damage(key);
  for (std::string& line : damage->describe()) losses.push_back(std::move(line));
  return {};
}

std::unexpected<Error> incomplete_topic(const std::vector<std::string>& losses) {
  constexpr std::size_t kMaxListedLosses = 20;
  std::string message = "the backup of the topic is incomplete";
  for (std::size_t i = 0; i < std::min(losses.size(), kMaxListedLosses); ++i)
    message += (i == 0 ? ": " : "; ") + losses[i];
  if (losses.size() > kMaxListedLosses)
    message += fmt::format("; and {} more", losses.size() - kMaxListedLosses);
  return fail(
      ErrorCode::kDataLoss, message,
      "Put the objects back, select another backup with --backup, or specify --allow-missing-chunks to restore everything else.");
}

}  // namespace

Result<SalvageTopicCommand> plan_topic_restore(ObjectStore& store, const Image& image,
                                               const BackupRequest& request,
                                               const OnDamagedObject& on_damage) {
  const auto name = TopicName::parse(request.topic), new_name = TopicName::parse(request.new_name);
  ANDYX_TRY(name);
  ANDYX_TRY(new_name);
  if (image.find_topic(*new_name))
    return fail(ErrorCode::kTopicExists, new_name->path() + " already exists",
                "Specify another name with --as.");
  // The delays stay short, because a client waits, and a shutdown cannot interrupt them.
  const net::Instant deadline = net::steady_now() + std::chrono::seconds(100);
  std::vector<std::string> losses;
  DownloadOptions options{.memory_bytes = 16 * limits::kMiB,
                          .patience = std::chrono::seconds(15),
                          .is_wanted = [deadline] { return net::steady_now() < deadline; }};
  // An unreadable object must be accepted even if it costs no message, or the replicas would wait
  // for it. This thread uses `losses` only while no download is in flight.
  options.on_unreadable = [&](const std::string& line) { losses.push_back(line); };
  Downloader downloader(store, std::move(options));
  const auto found =
      find_topic_in_backups(downloader.store(), image, *name, request.backup, losses);
  ANDYX_TRY(found);
  const auto& [backup, source] = *found;
  auto command = restore_command(image, *new_name, backup.name.id.backup, backup.manifest, *source);
  ANDYX_TRY(command);
  const Status checked = find_topic_losses(downloader, backup, *source, on_damage, losses);
  if (!request.allows_missing_chunks) {
    ANDYX_TRY(checked);
    if (!losses.empty()) return incomplete_topic(losses);
  }
  constexpr std::size_t kMaxUnreadableObjects = 256;
  const std::set<std::string>& unreadable = downloader.unreadable();
  if (unreadable.size() > kMaxUnreadableObjects)
    return fail(
        ErrorCode::kObjectStoreUnavailable,
        fmt::format("more than {} objects of the topic are unreadable", kMaxUnreadableObjects),
        "Check the object store and its permissions.");
  return SalvageTopicCommand{{unreadable.begin(), unreadable.end()}, std::move(*command)};
}

TopicRestorer::TopicRestorer(RemoteStorage& remote, storage::StorageShard& shard)
    : remote_(remote), shard_(shard) {
  remote_.describe_restore = [this](TopicId topic) {
    const std::scoped_lock lock(mutex_);
    return topic == running_ ? progress_ : "";
  };
}

void TopicRestorer::stop() {
  is_stopping_ = true;
  worker_.stop();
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
  const auto show = [this, id = topic.id](const std::string& line) {
    const std::scoped_lock lock(mutex_);
    running_ = id;
    progress_ = line;
  };
  show("");
  DownloadOptions options{.memory_bytes = remote_.buffer_bytes / 2,
                          .is_wanted = [this] { return !is_stopping_; },
                          .on_retry =
                              [&](const std::string& line) {
                                log::warn("cannot download a restored topic",
                                          {{"topic", topic.name.path()}, {"error", line}});
                                show(line);
                              },
                          .on_progress = show,
                          .given_up = source.unreadable};
  Downloader downloader(*remote_.store, std::move(options));
  const auto backups = list_backups(downloader.store());
  ANDYX_TRY(backups);
  const auto name = find_backup(*backups, source.backup);
  ANDYX_TRY(name);
  const auto opened = open_backup(downloader.store(), *backups, *name);
  ANDYX_TRY(opened);
  if (!opened->value) return fail(ErrorCode::kDataLoss, opened->damage);
  const OpenedBackup& backup = *opened->value;
  if (!backup.image->find_topic(source.topic))
    return fail(ErrorCode::kDataLoss, "the backup lacks the topic: " + backup.image_damage);
  std::vector<RestoredLog> logs;
  for (const auto& [index, done] : waiting.partitions) {
    const PartitionRecord& target = topic.partitions()[index];
    const PartitionRecord* const original = backup.image->find_partition(source.topic, index);
    const LogOwner owner = LogOwner::of(topic, target);
    if (const LogBackup* log =
            original == nullptr ? nullptr : backup.manifest.find(original->partition_id))
      logs.push_back({*log, target.partition_id, owner, topic.effective.compaction.enabled()});
    else
      ANDYX_TRY(write_durably(shard_, {owner.row(target.partition_id)}));
  }
  const auto plan = plan_restore(downloader, backup.manifest, logs, 0);
  ANDYX_TRY(plan);
  // The controller has already rejected the losses that it found, unless they were accepted.
  const auto damage = restore_logs(downloader, backup, *plan, shard_, {.allows_losses = true});
  ANDYX_TRY(damage);
  for (const std::string& line : damage->describe())
    log::error("a restored topic is incomplete", {{"loss", line}});
  return {};
}

}  // namespace andyx::server
