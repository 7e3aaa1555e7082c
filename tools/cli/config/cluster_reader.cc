#include "tools/cli/config/cluster_reader.h"

#include <fmt/format.h>

#include <mutex>
#include <set>
#include <utility>

#include "clients/text/choices.h"
#include "clients/text/show_text.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/escaped_text.h"
#include "protocol/base/kafka_group_name.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/metadata/protection.h"
#include "server/core/metadata/setting_keys.h"
#include "tools/cli/config/fields.h"
#include "tools/cli/request_pool.h"

namespace andyx::cli::config {
namespace {

// Stores a value, which is implied if it is the default. TOML cannot express invalid UTF-8, so that
// is replaced here, where it affects an export and a comparison alike.
void put(Object& object, Kind kind, std::string_view key, std::string text) {
  if (!is_utf8(text)) text = Json::parse(json_line(text)).get<std::string>();
  const Field* const field = find_field(kind, key);
  bool implied = false;
  if (field != nullptr) {
    const bool is_queue = !field->queue_fallback.empty() && object.text("type") == "queue";
    implied = text == (is_queue ? field->queue_fallback : field->fallback);
    if (field->setting != nullptr || kind == Kind::kGroup)
      text = canonical_value(*field, text).value_or(text);
  }
  object.values.insert_or_assign(std::string(key), Value{std::move(text), 0, implied});
}

const char* flag_text(bool flag) { return flag ? "true" : "false"; }

// Stores the settings and the retention limits that the object does not inherit.
void put_own(Object& object, const Id& id, const client::ScopeInfo& scope) {
  for (const client::Setting& setting : scope.settings) {
    if (setting.key == server::setting::kCleanupPolicy)
      object.compacted = setting.value.contains("compact");
    if (setting.key == server::setting::kReadOnly) object.read_only = setting.value == "true";
    if (setting.key == server::setting::kProtected) object.is_protected = setting.value == "true";
    if (setting.origin != id.path) continue;
    put(object, id.kind, setting.key, setting.value);
    object.implied = false;
  }
  object.retention = scope.retention.value_or(client::RetentionPolicy{});
  object.retention_origin = scope.retention_origin;
  if (!scope.retention || scope.retention_origin != id.path) return;
  object.implied = false;
  client::RetentionPolicy policy = *scope.retention;
  // Kafka clients can set a policy without limits, which overrides the inherited one.
  if (policy == client::RetentionPolicy{}) policy.hard_ms = limits::kMaxRetentionMs;
  for (const Field& field : fields()) {
    if (field.limit != nullptr && policy.*field.limit >= 0)
      put(object, id.kind, field.key, std::to_string(policy.*field.limit));
  }
}

Object topic_object(const client::TopicInfo& topic, std::uint32_t brokers,
                    std::uint32_t online_brokers) {
  // The server creates a dead-letter topic when it needs one.
  Object object{.implied = is_dead_letter_topic(topic.topic)};
  // A partition that is being moved has an additional replica.
  std::size_t replicas = limits::kMaxReplicationFactor;
  bool async = true;
  for (const client::PartitionInfo& partition : topic.partitions) {
    replicas = std::min(replicas, partition.replicas.size());
    async = async && !partition.observers.empty() && partition.in_sync.size() <= 1;
  }
  put(object, Kind::kTopic, "partitions", number(topic.partitions.size()));
  // The server reports replicas, and not the factor. A topic that was created during an outage has
  // too few of them for now, and an export must not make that permanent.
  const std::uint32_t default_factor = std::clamp(brokers, 1U, 3U);
  const bool is_default =
      replicas == default_factor || (replicas < default_factor && replicas == online_brokers);
  object.values["replication-factor"] = {number(replicas), 0, is_default};
  // With one replica, the server's description does not show whether a topic is async.
  if (replicas > 1) put(object, Kind::kTopic, "async", flag_text(async));
  return object;
}

Object subscription_object(const client::SubscriptionInfo& info) {
  constexpr Kind kKind = Kind::kSubscription;
  Object object;
  put(object, kKind, "type", std::string(tools::type_choices().word_of(info.type)));
  put(object, kKind, "mode", std::string(tools::mode_choices().word_of(info.mode)));
  put(object, kKind, "key-ordered", flag_text(info.key_ordered));
  for (const Field& field : fields()) {
    if (field.delivery_number != nullptr)
      put(object, kKind, field.key, number((info.delivery.*field.delivery_number).value_or(0)));
    if (field.delivery_age != nullptr)
      put(object, kKind, field.key, number((info.delivery.*field.delivery_age).value_or(0)));
    if (field.delivery_flag != nullptr)
      put(object, kKind, field.key,
          flag_text((info.delivery.*field.delivery_flag).value_or(false)));
    if (field.delivery_text != nullptr)
      put(object, kKind, field.key, (info.delivery.*field.delivery_text).value_or(""));
  }
  // An export has only the unlimited pause of a share group.
  const bool is_timed = info.paused && info.paused_until_us != 0;
  object.values["paused"] = {is_timed ? "temporarily" : flag_text(info.paused), 0,
                             is_timed || !info.paused || !is_share_group(info.name)};
  // Applications create temporary subscriptions and share groups while they run.
  object.implied = info.delivery.delete_after_idle_ms.value_or(0) != 0;
  if (!is_share_group(info.name)) return object;
  std::erase_if(object.values, [](const auto& entry) {
    return !find_field(Kind::kSubscription, entry.first)->of_share_group;
  });
  object.implied =
      std::ranges::all_of(object.values, [](const auto& entry) { return entry.second.implied; });
  return object;
}

Object user_object(const client::UserInfo& user, const std::string& scope) {
  constexpr Kind kKind = Kind::kUser;
  Object object{.implied = !is_within(user.kafka_namespace, scope)};
  put(object, kKind, "description", user.description);
  put(object, kKind, "certificate", flag_text(!user.has_secret));
  put(object, kKind, "expires", std::to_string(user.expires_us));
  put(object, kKind, "kafka-namespace", user.kafka_namespace);
  for (const Field& field : fields())
    if (field.belongs_to(kKind) && field.setting != nullptr) put(object, kKind, field.key, "0");
  for (const auto& [key, value] : user.quotas) put(object, kKind, key, value);
  for (const client::Grant& grant : user.grants) {
    const bool is_inside = is_within(grant.place, scope);
    object.values[std::string(kGrantPrefix) + grant.place] = {roles_of(grant), 0, !is_inside};
    if (is_inside) object.implied = false;
  }
  return object;
}

// Consumer groups and the subscription of `dead redrive` are positions, and not configuration.
bool is_configured(const client::SubscriptionInfo& info) {
  return !is_kafka_group(info.name) &&
         !(is_dead_letter_topic(info.topic) && info.name == "andyx.redrive");
}

class ClusterReader {
 public:
  ClusterReader(client::Client& client, const std::string& scope, std::vector<std::string>& notes)
      : admin_(client.admin()), acls_(client.acls()), groups_(client.groups()), notes_(notes) {
    config_.scope = scope;
  }

  Result<Config> read(const Config& file) {
    ANDYX_TRY(read_status());
    for (const Kind kind : {Kind::kTenant, Kind::kProduct, Kind::kComponent})
      ANDYX_TRY(list_scopes(kind));
    ANDYX_TRY(list_topics());
    ANDYX_TRY(list_users());
    ANDYX_TRY(list_groups());
    std::vector<Id> ids;
    if (config_.scope.empty()) ids.emplace_back();
    for (const auto& entry : config_.objects) {
      const Id& id = entry.first;
      if (id.kind <= Kind::kTopic && is_within(id.path, config_.scope)) ids.push_back(id);
    }
    ANDYX_TRY(run_requests("Reading the cluster", ids.size(), [&](std::size_t index) {
      return tolerate(read_details(ids[index]), "the settings of", ids[index].path);
    }));
    ANDYX_TRY(read_acls(file));
    for (const auto& [what, paths] : hidden_) {
      const std::string first = *paths.begin() == "*" ? "the cluster" : *paths.begin();
      notes_.push_back(fmt::format("you may not see {} {}", what, first));
      if (paths.size() > 1) notes_.back() += fmt::format(" and {} more", paths.size() - 1);
    }
    return std::move(config_);
  }

 private:
  // Ignores that something has been deleted since it was listed, or that the caller may not see it.
  Status tolerate(const Status& status, const std::string& what, const std::string& path) {
    if (status) return {};
    const ErrorCode code = status.error().code;
    if (code == ErrorCode::kUnknownTopic || code == ErrorCode::kUnknownScope) return {};
    if (code != ErrorCode::kUnauthorized) return status;
    const std::lock_guard lock(mutex_);
    hidden_[what].insert(path);
    return {};
  }

  Status read_status() {
    const auto status = admin_.cluster_status();
    ANDYX_TRY(status);
    for (const client::ClusterNode& node : status->nodes) {
      if ((node.roles & client::kRoleBroker) == 0 || node.draining) continue;
      ++config_.brokers;
      if (node.alive) ++online_brokers_;
    }
    if (online_brokers_ < config_.brokers || status->moves > 0 || status->under_replicated > 0) {
      notes_.emplace_back(
          "replicas are offline or moving, so a topic may show another replication factor than it "
          "was given");
    }
    return {};
  }

  Status list_scopes(Kind kind) {
    std::vector<std::string> parents;
    if (kind == Kind::kTenant) parents.emplace_back();
    for (const auto& entry : config_.objects)
      if (static_cast<int>(entry.first.kind) + 1 == static_cast<int>(kind))
        parents.push_back(entry.first.path);
    return run_requests("Listing the scopes", parents.size(), [&](std::size_t index) -> Status {
      const auto scopes = admin_.scopes().list(parents[index]);
      if (!scopes)
        return tolerate(std::unexpected(scopes.error()), "the contents of", parents[index]);
      const std::lock_guard lock(mutex_);
      for (const client::ScopeInfo& scope : *scopes) {
        const bool is_inside = is_within(scope.path, config_.scope);
        if (!is_inside && !is_within(config_.scope, scope.path)) continue;
        Object& object = config_.objects[{kind, scope.path}];
        put(object, kind, "description", scope.description);
        if (kind == Kind::kTenant) put(object, kind, "active", flag_text(scope.active));
        object.implied = !is_inside;
      }
      return {};
    });
  }

  Status list_topics() {
    const auto topics = admin_.list_topics(config_.scope);
    ANDYX_TRY(topics);
    for (const client::TopicInfo& topic : *topics) {
      if (is_within(topic.topic, config_.scope))
        config_.objects[{Kind::kTopic, topic.topic}] =
            topic_object(topic, config_.brokers, online_brokers_);
    }
    return {};
  }

  Status list_users() {
    const auto users = admin_.users().list();
    if (!users) return tolerate(std::unexpected(users.error()), "the users of", "*");
    for (const client::UserInfo& user : *users)
      config_.objects[{Kind::kUser, "", user.name}] = user_object(user, config_.scope);
    return {};
  }

  Status list_groups() {
    const auto groups = groups_.list_configured();
    if (!groups) return tolerate(std::unexpected(groups.error()), "the groups of", "*");
    for (const client::GroupInfo& group : *groups) {
      if (!is_within(group.name_space, config_.scope)) continue;
      if (!is_utf8(group.id)) {
        notes_.push_back("a group of " + group.name_space +
                         " is omitted, because its id is not UTF-8");
        continue;
      }
      Object& object = config_.objects[{Kind::kGroup, group.name_space, group.id}];
      for (const auto& [key, value] : group.configs) put(object, Kind::kGroup, key, value);
    }
    return {};
  }

  Status read_details(const Id& id) {
    auto scope = admin_.scopes().retention(id.path);
    ANDYX_TRY(scope);
    if (id.kind != Kind::kCluster) {
      auto with_settings = admin_.scopes().settings(id.path);
      ANDYX_TRY(with_settings);
      scope->settings = std::move(with_settings->settings);
    }
    Result<std::vector<client::SubscriptionInfo>> subscriptions;
    if (id.kind == Kind::kTopic) subscriptions = admin_.list_subscriptions(id.path);
    ANDYX_TRY(subscriptions);
    const std::lock_guard lock(mutex_);
    Object& object = config_.objects.try_emplace(id, Object{.implied = true}).first->second;
    put_own(object, id, *scope);
    for (const client::SubscriptionInfo& info : *subscriptions) {
      if (!is_configured(info)) continue;
      Object subscription = subscription_object(info);
      if (!subscription.implied) object.implied = false;
      config_.objects[{Kind::kSubscription, id.path, info.name}] = std::move(subscription);
    }
    return {};
  }

  Status read_acls(const Config& file) {
    std::set<std::string> found{"default/default/default"};
    for (const Config* config : {&file, &std::as_const(config_)}) {
      for (const auto& [id, object] : config->objects) {
        if (id.kind == Kind::kComponent || id.kind == Kind::kAcl) found.insert(id.path);
        if (id.kind == Kind::kUser) found.insert(object.text("kafka-namespace"));
      }
    }
    std::vector<std::string> paths;
    for (const std::string& path : found)
      if (!path.empty() && is_within(path, config_.scope)) paths.push_back(path);
    return run_requests("Reading the ACLs", paths.size(), [&](std::size_t index) -> Status {
      const auto acls = acls_.list(paths[index]);
      if (!acls) return tolerate(std::unexpected(acls.error()), "the ACLs of", paths[index]);
      const std::lock_guard lock(mutex_);
      for (const client::Acl& acl : *acls) {
        Object object;
        for (const Field& field : fields())
          if (field.acl_part != nullptr) put(object, Kind::kAcl, field.key, acl.*field.acl_part);
        config_.objects.emplace(id_of_acl(object), object);
      }
      return {};
    });
  }

  client::Admin admin_;
  client::Acls acls_;
  client::Groups groups_;
  std::vector<std::string>& notes_;
  std::uint32_t online_brokers_ = 0;
  std::mutex mutex_;  // guards the members below while requests run concurrently
  Config config_;
  std::map<std::string, std::set<std::string>> hidden_;  // the paths, by what is hidden there
};

}  // namespace

Result<Config> read_cluster(client::Client& client, const Config& file,
                            std::vector<std::string>& notes) {
  return ClusterReader(client, file.scope, notes).read(file);
}

}  // namespace andyx::cli::config
