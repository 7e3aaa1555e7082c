#include "server/core/metadata/protection.h"

#include <fmt/format.h>

#include <string>

#include "protocol/base/try.h"
#include "server/core/metadata/effective.h"

namespace andyx::server {
namespace {

// `advice` is the start of the remedy, and is followed by a command. `state` completes the message
// "topic T", and is "is KEY" by default.
std::unexpected<Error> rejected_by_setting(const Image& image, const Topic& topic, ErrorCode code,
                                           std::string_view key, std::string_view advice,
                                           std::string_view state = {}) {
  const LevelPath own = LevelPath::of(topic.name);
  const auto found = find_setting_value(image, own, key);
  const LevelPath origin = found ? LevelPath::parse(found->origin).value_or(own) : own;
  std::string message = state.empty() ? fmt::format("topic {} is {}", own.path, key)
                                      : fmt::format("topic {} {}", own.path, state);
  std::string remedy =
      fmt::format("{} andyx-cli topic settings {} --set {}=false.", advice, topic.name.url(), key);
  if (origin != own) {
    message += fmt::format(", because it inherits {}=true from {}", key, origin.describe());
    remedy += fmt::format(" For the whole {0}, run andyx-cli {0} settings {1} --set {2}=false.",
                          level_name(origin.level), origin.path, key);
  }
  return fail(code, std::move(message), std::move(remedy));
}

constexpr std::string_view kMovedKeysAdvice =
    "Copy the messages to a new topic, because existing keys would no longer be found. If the topic "
    "is empty, turn key-index off, make the change, and turn it on again. To turn it off, run";

}  // namespace

Status check_unprotected(const Image& image, const Topic& topic) {
  if (!topic.effective.is_protected) return {};
  return rejected_by_setting(image, topic, ErrorCode::kProtected, setting::kProtected,
                             "To allow deleting and purging this topic, run");
}

Status check_unprotected(const Image& image, const LevelPath& scope) {
  for (const Topic* topic : topics_of(image, scope)) ANDYX_TRY(check_unprotected(image, *topic));
  return {};
}

Status check_writable(const Image& image, const Topic& topic) {
  if (!topic.effective.read_only) return {};
  return rejected_by_setting(
      image, topic, ErrorCode::kTopicReadOnly, setting::kReadOnly,
      "If the topic has moved, produce to its new cluster. To make it writable here, run");
}

Status check_may_add_partitions(const Image& image, const Topic& topic) {
  if (!topic.effective.key_index) return {};
  return rejected_by_setting(image, topic, ErrorCode::kBadArgument, setting::kKeyIndex,
                             kMovedKeysAdvice, "cannot get more partitions while it has key-index");
}

Status check_indexed_partitioners(const Image& before, const Image& after) {
  Status status;
  decltype(Image::topics_by_id)::each_difference(
      before.topics_by_id, after.topics_by_id, [&](const auto& was, const auto& is) {
        if (status && was->effective.key_index && is->effective.key_index &&
            was->effective.partitioner != is->effective.partitioner)
          status = rejected_by_setting(before, *was, ErrorCode::kBadArgument, setting::kKeyIndex,
                                       kMovedKeysAdvice,
                                       "cannot get another partitioner while it has key-index");
      });
  if (!status) status.error().cause = ErrorCause::kPartitionerIsIndexed;
  return status;
}

}  // namespace andyx::server
