#include "server/api/levels.h"

#include <algorithm>

#include "protocol/base/try_done.h"
#include "server/api/settings_barrier.h"
#include "server/api/topics.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/follow.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/proposal.h"
#include "server/core/metadata/protection.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

// Where no level says anything, this node does.
std::string value_here(const CoreLoop& here, const LevelPath& path, const ShownSetting& shown) {
  const Node& node = here.node();
  if (!shown.value.empty()) return shown.value;
  if (shown.key == setting::kAuthorization)
    return std::string(word_of(node.config.access.authorization));
  if (shown.key == setting::kDefaultPartitions)
    return std::to_string(node.config.default_partitions);
  if (shown.key == setting::kMinInSync) {
    const auto topic =
        path.level == Level::kTopic ? here.image().find_topic(path.topic_name()) : nullptr;
    return std::to_string(topic ? topic->wanted_min_in_sync()
                                : default_min_in_sync(kDefaultReplicationFactor));
  }
  if (shown.key == setting::kMaxMessageBytes) return std::to_string(node.config.max_message_bytes);
  return {};
}

bool is_quota(std::string_view key) {
  return std::ranges::find(kQuotaKeys, key, &QuotaKey::key) != std::ranges::end(kQuotaKeys);
}

// The metadata know the bound of every node; this one may have a lower one.
Status check_here(const Node& node, std::string_view key, std::string_view value) {
  if (key == setting::kTiering && is_on(value) && !node.remote)
    return fail(ErrorCode::kBadArgument, "tiering needs an object store",
                "Start every node with the same --object-store.");
  if (key != setting::kMaxMessageBytes || value.empty()) return {};
  const std::uint64_t limit = node.config.max_message_bytes;
  if (number_of(value) <= limit) return {};
  return fail(ErrorCode::kBadArgument,
              std::string(key) + " must be at most " + std::to_string(limit) +
                  " (the node's max-message-bytes), but is " + std::to_string(number_of(value)),
              "Specify a smaller value, or raise max-message-bytes in the "
              "configuration of every node.");
}

// The default tenant is created with its first topic, but users can configure it before that.
bool is_pending_default(const Image& image, const LevelPath& path) {
  return path.level == Level::kTenant && path.path == "default" && !image.scopes.find(path);
}

// Runs `change` on the session's loop, after creating `path` if it is the missing default tenant.
void with_level(CoreLoop& here, const LevelPath& path, StatusDone done,
                std::move_only_function<void(StatusDone)> change) {
  if (!is_pending_default(here.image(), path)) return change(std::move(done));
  here.node().controller->propose(
      CreateScopeCommand{path.path, {}},
      [&here, done = std::move(done), change = std::move(change)](const Status& created) mutable {
        if (!created && created.error().code != ErrorCode::kScopeExists) return done(created);
        here.net_loop().post([done = std::move(done), change = std::move(change)]() mutable {
          change(std::move(done));
        });
      });
}

LevelDescription outline_level(const Image& image, const LevelPath& path) {
  LevelDescription out{.path = path, .children = count_children(image, path)};
  if (path.level == Level::kTopic) {
    const auto topic = image.find_topic(path.topic_name());
    out.active = topic->effective.tenant_active;
    out.created_us = topic->created_us;
    return out;
  }
  const auto scope = image.scopes.find(path);
  out.description = scope->description;
  out.active = image.scopes.find(LevelPath{Level::kTenant, path.topic_name().tenant})->active;
  out.created_us = scope->created_us;
  return out;
}

Result<LevelDescription> describe(const CoreLoop& here, const LevelPath& path) {
  const Image& image = here.image();
  if (path == cluster_scope()) {
    LevelDescription cluster{.path = path};
    cluster.retention = default_retention(image);
    const auto& values = cluster_settings(image).values;
    if (const auto found = values.find(setting::kReadOnly); found != values.end())
      cluster.settings.push_back({setting::kReadOnly, found->second, path.path});
    else
      cluster.settings.push_back({setting::kReadOnly, "false", {}});
    return cluster;
  }
  const Status there = check_exists(image, path);
  if (!there && !is_pending_default(image, path)) return std::unexpected(there.error());
  LevelDescription out = there ? outline_level(image, path) : LevelDescription{.path = path};
  out.settings = shown_settings(image, path);
  for (ShownSetting& shown : out.settings) shown.value = value_here(here, path, shown);
  out.retention = find_retention(image, path);
  const auto policy = find_setting_value(image, path, setting::kCleanupPolicy);
  const auto read_only = find_setting_value(image, path, setting::kReadOnly);
  out.retention_suspended =
      (policy && cleanup_policy_of(policy->value) == CleanupPolicy::kCompact) ||
      (read_only && is_on(read_only->value));
  return out;
}

void add_protected_topics(const Image& before, const Image& after, LevelDescription& level) {
  constexpr std::uint32_t kMaxNamedTopics = 100;
  for (const Topic* topic : topics_of(after, level.path)) {
    const auto was = topic->effective.is_protected ? before.find_topic(topic->id) : nullptr;
    if (was && has_kept_lifetime(before, *was, after, *topic) &&
        ++level.protected_topic_count <= kMaxNamedTopics)
      level.protected_topics.push_back(topic->name.path());
  }
}

// Clients configure a topic after creating it, when it can already be protected. If that rejects
// the command, this repeats it for a topic that has never had a message.
template <typename Change>
void propose_policy(CoreLoop& here, const Change& command, StatusDone done) {
  here.node().controller->propose(
      command, [&here, command, respond = std::move(done)](const Status& changed) mutable {
        if (changed || changed.error().code != ErrorCode::kProtected) return respond(changed);
        find_unused_topic(here, command.path,
                          [&here, repeated = command, changed,
                           next = std::move(respond)](TopicId unused) mutable {
                            if (unused == 0) return next(changed);
                            repeated.unused_topic = unused;
                            here.node().controller->propose(std::move(repeated), std::move(next));
                          });
      });
}

// Describes the level when all nodes know the change, and the changed `settings` are in effect.
StatusDone then_describe(CoreLoop& here, const LevelPath& path, Done<LevelDescription> done,
                         const Settings& settings = {}) {
  StatusDone respond = [&here, path,
                        before = path.level == Level::kTopic ? nullptr : here.image_pointer(),
                        done = std::move(done)](const Status& changed) mutable {
    if (!changed) return done(std::unexpected(changed.error()));
    auto level = describe(here, path);
    if (level && before) add_protected_topics(*before, here.image(), *level);
    done(std::move(level));
  };
  return when_all_know(
      here, [&here, path, settings, next = std::move(respond)](const Status& changed) mutable {
        if (!changed) return next(changed);
        await_settings(here, path, settings, std::move(next));
      });
}

// Unlike LevelPath::parse(), this also accepts the cluster.
Result<LevelPath> policy_path(const Admission& admitted) {
  const std::string_view path = admitted.resource().path;
  return path == kClusterPath ? cluster_scope() : LevelPath::parse(path);
}

Result<LevelDescription> describe(const Admission& admitted) {
  const auto path = policy_path(admitted);
  if (!path) return std::unexpected(path.error());
  return describe(admitted.loop(), *path);
}

void change_cluster_settings(CoreLoop& here, const Settings& settings,
                             Done<LevelDescription> done) {
  ConfigureClusterCommand command;
  for (const auto& [key, value] : settings) {
    if (key != setting::kReadOnly)
      return done(fail(ErrorCode::kBadArgument, "the cluster has no setting " + quoted(key),
                       "Only read-only can be set on the cluster. Set the others on a tenant."));
    command.config.settings.emplace_back(key, value);
  }
  here.node().controller->propose(std::move(command),
                                  then_describe(here, cluster_scope(), std::move(done), settings));
}

void set_retention(const Admission& admitted, std::optional<RetentionPolicy> policy,
                   Done<LevelDescription> done) {
  const auto path = policy_path(admitted);
  if (!path) return done(std::unexpected(path.error()));
  CoreLoop& here = admitted.loop();
  with_level(here, *path, then_describe(here, *path, std::move(done)),
             [&here, command = SetRetentionCommand{path->path, policy}](StatusDone described) {
               propose_policy(here, command, std::move(described));
             });
}

Status check_cluster_administrator(Session& session, std::string_view what) {
  if (session.is_node()) return {};
  Status may = session.access().check(session, Right::kOperate, Place::cluster());
  if (!may)
    may.error().message.insert(0,
                               "only a cluster administrator can set " + std::string(what) + ": ");
  return may;
}

}  // namespace

Status check_quotas(Session& session) { return check_cluster_administrator(session, "quotas"); }

Result<LevelDescription> describe_level(Admitted<Action::kLevelDescribe> admitted) {
  const auto path = LevelPath::parse(admitted.resource().path, Level::kComponent);
  if (!path) return std::unexpected(path.error());
  if (auto there = check_exists(admitted.image(), *path); !there)
    return std::unexpected(there.error());
  return describe(admitted.loop(), *path);
}

Result<LevelDescription> show_settings(Admitted<Action::kSettingsShow> admitted) {
  return describe(admitted);
}

Result<LevelDescription> show_retention(Admitted<Action::kRetentionShow> admitted) {
  return describe(admitted);
}

Result<std::vector<LevelDescription>> list_levels(Admitted<Action::kLevelList> admitted,
                                                  std::string_view parent, std::string_view after,
                                                  std::size_t most) {
  const Session& session = admitted.session();
  const Image& image = admitted.image();
  LevelPath all{Level::kTenant, ""};  // of what is listed, the level and what its paths begin with
  if (!parent.empty()) {
    const auto path = LevelPath::parse(parent, Level::kProduct);
    if (!path) return std::unexpected(path.error());
    if (auto there = check_exists(image, *path); !there) return std::unexpected(there.error());
    all = {below(path->level), path->path + '/'};
  }
  auto it = image.scopes.lower_bound(all);
  if (!after.empty()) {
    const auto last = LevelPath::parse(after, Level::kComponent);
    if (!last) return std::unexpected(last.error());
    if (last->level != all.level || !last->path.starts_with(all.path)) {
      return fail(ErrorCode::kBadArgument,
                  last->describe() + " is not a direct child of the path being listed",
                  "Continue the listing after the last path of the previous page.");
    }
    it = first_behind(image.scopes, *last);
  }
  std::vector<LevelDescription> levels;
  for (; it != image.scopes.end() && levels.size() < most; ++it) {
    if (it->where.level != all.level || !it->where.path.starts_with(all.path)) break;
    if (session.access().shows(session, it->where))
      levels.push_back(outline_level(image, it->where));
  }
  return levels;
}

void create_level(Admitted<Action::kLevelCreate> admitted, std::string description,
                  Done<LevelDescription> done) {
  const auto path = LevelPath::parse(admitted.resource().path, Level::kComponent);
  if (!path) return done(std::unexpected(path.error()));
  CoreLoop& here = admitted.loop();
  here.node().controller->propose(CreateScopeCommand{path->path, std::move(description)},
                                  then_describe(here, *path, std::move(done)));
}

void change_description(Admitted<Action::kLevelCreate> admitted, std::string description,
                        Done<LevelDescription> done) {
  const auto path = LevelPath::parse(admitted.resource().path, Level::kComponent);
  ANDYX_TRY_DONE(done, path);
  CoreLoop& here = admitted.loop();
  here.node().controller->propose(CreateScopeCommand{path->path, std::move(description), true},
                                  then_describe(here, *path, std::move(done)));
}

void delete_level(Admitted<Action::kLevelDelete> admitted, StatusDone done) {
  const auto path = LevelPath::parse(admitted.resource().path, Level::kComponent);
  if (!path) return done(std::unexpected(path.error()));
  propose(admitted.loop(), DeleteScopeCommand{path->path}, std::move(done));
}

void activate_tenant(Admitted<Action::kTenantActivate> admitted, bool active, StatusDone done) {
  const auto path = LevelPath::parse(admitted.resource().path, Level::kTenant);
  if (!path) return done(std::unexpected(path.error()));
  propose(admitted.loop(), ActivateTenantCommand{path->path, active}, std::move(done));
}

void change_settings(Admitted<Action::kSettingsSet> admitted, Done<LevelDescription> done) {
  const auto path = policy_path(admitted);
  if (!path) return done(std::unexpected(path.error()));
  CoreLoop& here = admitted.loop();
  const Settings& settings = admitted.resource().settings;
  if (*path == cluster_scope()) return change_cluster_settings(here, settings, std::move(done));
  for (const auto& [key, value] : settings) {
    if (auto good = check_here(here.node(), key, value); !good)
      return done(std::unexpected(good.error()));
  }
  if (std::ranges::any_of(settings, is_quota, &Settings::value_type::first)) {
    if (auto may = check_quotas(admitted.session()); !may)
      return done(std::unexpected(may.error()));
  }
  if (std::ranges::count(settings, setting::kUserNames, &Settings::value_type::first) > 0) {
    if (auto may = check_cluster_administrator(admitted.session(), setting::kUserNames); !may)
      return done(std::unexpected(may.error()));
  }
  SetSettingsCommand command{path->path, settings};
  with_level(here, *path, then_describe(here, *path, std::move(done), settings),
             [&here, command = std::move(command)](StatusDone described) {
               propose_policy(here, command, std::move(described));
             });
}

void change_retention(Admitted<Action::kRetentionSet> admitted, RetentionPolicy policy,
                      Done<LevelDescription> done) {
  set_retention(admitted, policy, std::move(done));
}

void delete_retention(Admitted<Action::kRetentionDelete> admitted, Done<LevelDescription> done) {
  set_retention(admitted, std::nullopt, std::move(done));
}

}  // namespace andyx::server
