#include "server/core/metadata/backup_records.h"

#include <fmt/format.h>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/command.h"
#include "server/core/metadata/key_versions.h"

namespace andyx::server {
namespace {

constexpr const char* kLastBackupKey = "store.last-backup";
constexpr const char* kRestoreSourceKey = "store.restore-source";
constexpr const char* kRemoteMessagesKey = "store.remote-messages";

std::uint64_t second_number_of(std::string_view value) {
  return number_of(value.substr(value.find(' ') + 1));
}

}  // namespace

std::optional<RecordedBackup> recorded_backup(const Image& image) {
  const auto& values = cluster_settings(image).values;
  const auto found = values.find(kLastBackupKey);
  if (found == values.end()) return std::nullopt;
  return RecordedBackup{number_of(found->second), second_number_of(found->second)};
}

std::optional<RestoreSource> restore_source(const Topic& topic) {
  const auto found = topic.own.values.find(kRestoreSourceKey);
  if (found == topic.own.values.end()) return std::nullopt;
  const std::string& value = found->second;
  RestoreSource source{number_of(value), static_cast<TopicId>(second_number_of(value))};
  for (std::size_t end = value.find('\n'); end != std::string::npos;) {
    const std::size_t begin = end + 1;
    end = value.find('\n', begin);
    source.unreadable.insert(value.substr(begin, end - begin));
  }
  return source;
}

bool may_have_remote_messages(const Topic& topic) {
  return topic.effective.tiering.enabled || topic.own.values.contains(kRemoteMessagesKey);
}

void note_remote_messages(Topic& topic) { topic.own.values.emplace(kRemoteMessagesKey, "true"); }

Status check_may_compact(const Topic& topic) {
  if (!may_have_remote_messages(topic)) return {};
  return fail(
      ErrorCode::kBadArgument,
      topic.name.path() +
          " cannot be compacted, because it may have messages that are only in the object store",
      "Set cleanup-policy=delete on that topic, or copy its messages to a new, compacted topic.");
}

Status check_remote_topics(const Image& before, const Image& after) {
  Status status;
  decltype(Image::topics_by_id)::each_difference(before.topics_by_id, after.topics_by_id,
                                                 [&](const auto& was, const auto& is) {
                                                   if (status && is->effective.compaction.enabled())
                                                     status = check_may_compact(*was);
                                                 });
  return status;
}

Outcome RecordBackupCommand::apply(Image& image, TimeUs) const {
  if (backup <= recorded_backup(image).value_or(RecordedBackup{}).backup)
    return refused(ErrorCode::kNoController, "another controller has begun this backup");
  OwnSettings own = cluster_settings(image);
  own.values.insert_or_assign(kLastBackupKey, fmt::format("{} {}", backup, nonce));
  put_cluster_settings(image, std::move(own));
  for (const TopicId id : restored) {
    if (!image.find_topic(id)) continue;
    Topic topic = *image.find_topic(id);
    topic.own.values.erase(kRestoreSourceKey);
    put_topic(image, std::move(topic));
  }
  return {};
}

Outcome RestoreTopicCommand::apply(Image& image, TimeUs time_us) const {
  Outcome created = create.apply(image, time_us);
  if (!created.status) return created;
  Topic topic = *image.find_topic(create.name);
  topic.own.values.emplace(kRestoreSourceKey, fmt::format("{} {}", backup, source));
  if (!topic.effective.compaction.enabled()) note_remote_messages(topic);
  note_restored_state(image, topic);
  for (PartitionRecord partition : topic.partitions().records()) {
    partition.main_epoch = std::max(partition.main_epoch, main_epoch);
    topic.put_partition(std::move(partition));
  }
  put_topic(image, std::move(topic));
  return created;
}

Outcome SalvageTopicCommand::apply(Image& image, TimeUs time_us) const {
  Outcome created = restore.apply(image, time_us);
  if (!created.status) return created;
  Topic topic = *image.find_topic(restore.create.name);
  for (const std::string& key : unreadable) topic.own.values[kRestoreSourceKey] += '\n' + key;
  put_topic(image, std::move(topic));
  return created;
}

}  // namespace andyx::server
