#include "server/backup/opened_backup.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <algorithm>
#include <ranges>
#include <set>
#include <utility>
#include "server/backup/catalog.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/effective.h"
#include "server/metadata/image_backup.h"
#include "server/metadata/recovered_image.h"

namespace andyx::server {
namespace {

using StoredImage = StoredValue<std::shared_ptr<const Image>>;

Result<StoredImage> download_image(ObjectStore& store, ObjectId id) {
  const std::string key = object_key(kImageFolder, id);
  const auto bytes = store.get(key, std::nullopt);
  ANDYX_TRY(bytes);
  if (!*bytes) return StoredImage{.damage = key + " is missing"};
  const auto read = read_backup(std::vector((*bytes)->span().begin(), (*bytes)->span().end()));
  if (read) return StoredImage{read->image};
  return StoredImage{.damage = fmt::format("{} is corrupt ({})", key, read.error().message)};
}

Result<StoredImage> read_stored_image(ObjectStore& store, ObjectId id) {
  return repeat_if_damaged([&] { return download_image(store, id); },
                           [](const StoredImage& image) { return image.value.has_value(); });
}

// The messages of a log stay readable although its name and its settings are lost.
Status add_topics_for_unknown_logs(OpenedBackup& backup, Image& image) {
  std::set<PartitionId> known;
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) known.insert(record.partition_id);
  }
  image.next_topic_id += kLostIds;  // group offsets can refer to the ids of the lost topics
  for (const LogBackup& log : backup.manifest.logs) {
    image.next_partition_id = std::max(image.next_partition_id, log.partition + 1);
    if (known.contains(log.partition) || log.start == log.end) continue;
    const auto name = TopicName::parse(fmt::format("recovered-{}", log.partition));
    ANDYX_TRY(name);
    auto own = configured(image, *name, {},
                          {.soft_ms = kNotSet, .hard_ms = kNotSet, .size_bytes = kNotSet});
    ANDYX_TRY(own);
    make_levels(image, *name, backup.name.time_us);
    Topic topic;
    topic.id = image.next_topic_id++;
    topic.name = *name;
    topic.own = std::move(*own);
    topic.created_us = backup.name.time_us;
    topic.effective = effective_settings(image, topic);
    PartitionRecord record;
    record.partition_id = log.partition;
    record.main = 1;
    record.main_epoch = log.epoch + 1;
    record.replicas = record.in_sync = {record.main};
    topic.put_partition(std::move(record));
    ++image.partition_count;
    backup.added_topics.push_back(topic.id);
    put_topic(image, std::move(topic));
  }
  return {};
}

Status use_older_image(ObjectStore& store, const std::vector<BackupName>& backups,
                       OpenedBackup& backup) {
  Image image;
  image.feature_level = kOldestServedLevel;
  BackupId tried = backup.manifest.image.backup;
  for (const BackupName& name : std::views::reverse(backups)) {
    if (name.image >= tried || !have_same_owner(name.image, tried)) continue;
    const auto manifest = read_stored<Manifest>(store, name.key());
    ANDYX_TRY(manifest);
    if (!manifest->value) continue;
    tried = name.image;
    const auto older = read_stored_image(store, manifest->value->image);
    ANDYX_TRY(older);
    if (!older->value) continue;
    image = **older->value;
    backup.older_image = name;
    break;
  }
  ANDYX_TRY(add_topics_for_unknown_logs(backup, image));
  backup.image = std::make_shared<const Image>(std::move(image));
  return {};
}

}  // namespace

Result<StoredValue<OpenedBackup>> open_backup(ObjectStore& store,
                                              const std::vector<BackupName>& backups,
                                              const BackupName& name) {
  auto manifest = read_stored<Manifest>(store, name.key());
  ANDYX_TRY(manifest);
  if (!manifest->value) return StoredValue<OpenedBackup>{.damage = manifest->damage};
  const auto image = read_stored_image(store, manifest->value->image);
  ANDYX_TRY(image);
  OpenedBackup backup{.name = name,
                      .manifest = std::move(*manifest->value),
                      .image = image->value.value_or(nullptr),
                      .image_damage = image->damage};
  for (const BackupName& other : backups) {
    if (other.id.backup < name.id.backup && have_same_owner(other.id.backup, name.id.backup))
      backup.earlier.push_back(other);
  }
  if (!backup.image) ANDYX_TRY(use_older_image(store, backups, backup));
  return StoredValue<OpenedBackup>{std::move(backup)};
}

std::string describe_older_image(const OpenedBackup& backup) {
  const std::string lost =
      backup.older_image
          ? "the changes to topics, subscriptions, users, schemas and settings after " +
                backup_time_text(backup.older_image->time_us)
          : "the names of the topics, and all subscriptions, groups, users, schemas and settings";
  return fmt::format("{} are lost, because {}", lost, backup.image_damage);
}

std::string backup_time_text(TimeUs time_us) {
  return fmt::format("{:%FT%TZ}", fmt::gmtime(time_us / 1'000'000));
}

}  // namespace andyx::server
