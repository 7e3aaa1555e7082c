// What a level sets of its own: settings, and its retention policy.
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/effective.h"

namespace andyx::server {
namespace {

// All of them, or none.
Result<OwnSettings> with_settings(const Image& image, OwnSettings own,
                                  const SetSettingsCommand& command, Level level) {
  for (const auto& [asked, wanted] : command.settings) {
    const auto key = find_setting(asked, level);
    if (!key) return std::unexpected(key.error());
    const std::string name((*key)->key);
    if (auto usable = require_feature_level(image, (*key)->feature_level, "the setting " + name);
        !usable)
      return std::unexpected(usable.error());
    if (wanted.empty()) {
      own.values.erase(name);
      continue;
    }
    auto value = check_value(**key, wanted);
    if (!value) return std::unexpected(value.error());
    own.values.insert_or_assign(name, std::move(*value));
  }
  return own;
}

Status check_bound(std::string_view what, std::int64_t& value, std::int64_t most) {
  if (value < 0) value = kNotSet;
  if (value == kNotSet || (value >= 1 && value <= most)) return {};
  return fail(ErrorCode::kBadArgument,
              std::string(what) + " must be from 1 to " + std::to_string(most) + ", but is " +
                  std::to_string(value),
              "Specify a value in that range, or leave it unset.");
}

Result<RetentionPolicy> checked(RetentionPolicy policy) {
  for (auto status :
       {check_bound("soft retention (in ms)", policy.soft_ms, limits::kMaxRetentionMs),
        check_bound("hard retention (in ms)", policy.hard_ms, limits::kMaxRetentionMs),
        check_bound("size retention (in bytes)", policy.size_bytes, limits::kMaxRetentionBytes)}) {
    if (!status) return std::unexpected(status.error());
  }
  if (policy == RetentionPolicy{}) {
    return fail(ErrorCode::kBadArgument, "the retention policy sets no limit",
                "Specify soft, hard or size retention.");
  }
  if (policy.hard_ms != kNotSet && policy.soft_ms > policy.hard_ms) {
    return fail(ErrorCode::kBadArgument,
                "soft retention (" + std::to_string(policy.soft_ms) +
                    " ms) must not be longer than hard retention (" +
                    std::to_string(policy.hard_ms) + " ms)",
                "Shorten soft retention, or lengthen hard retention.");
  }
  return policy;
}

OwnSettings own_of(const Image& image, const LevelPath& path) {
  if (path.level == Level::kTopic) return image.find_topic(path.topic_name())->own;
  return image.scopes.find(path)->own;
}

// The level is there.
void put_own(Image& image, const LevelPath& path, OwnSettings own) {
  if (path.level == Level::kTopic) {
    Topic changed = *image.find_topic(path.topic_name());
    changed.own = std::move(own);
    set_effective(image, changed, effective_settings(image, changed));
    put_topic(image, std::move(changed));
    return;
  }
  Scope changed = *image.scopes.find(path);
  changed.own = std::move(own);
  image.scopes.put(std::make_shared<const Scope>(std::move(changed)));
  refresh_topics(image, path);
}

Result<LevelPath> existing(const Image& image, const std::string& text) {
  auto path = LevelPath::parse(text);
  if (!path) return path;
  if (auto status = check_exists(image, *path); !status) return std::unexpected(status.error());
  return path;
}

}  // namespace

Outcome SetSettingsCommand::apply(Image& image, TimeUs) const {
  const auto where = existing(image, path);
  if (!where) return {.status = std::unexpected(where.error())};
  auto own = with_settings(image, own_of(image, *where), *this, where->level);
  if (!own) return {.status = std::unexpected(own.error())};
  put_own(image, *where, std::move(*own));
  return {};
}

Outcome SetRetentionCommand::apply(Image& image, TimeUs) const {
  const auto where = existing(image, path);
  if (!where) return {.status = std::unexpected(where.error())};
  OwnSettings own = own_of(image, *where);
  own.retention.reset();
  if (policy) {
    const auto good = checked(*policy);
    if (!good) return {.status = std::unexpected(good.error())};
    own.retention = *good;
  }
  put_own(image, *where, std::move(own));
  return {};
}

}  // namespace andyx::server
