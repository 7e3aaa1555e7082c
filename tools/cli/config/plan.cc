#include "tools/cli/config/plan.h"

#include <fmt/format.h>

#include <utility>

#include "protocol/base/kafka_group_name.h"
#include "protocol/base/limits.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/setting_keys.h"
#include "tools/cli/config/fields.h"
#include "tools/cli/config/file_writer.h"

namespace andyx::cli::config {
namespace {

Change change_of(const Id& id, const Object& wanted, const Object* current) {
  Change change{&id, &wanted, current};
  for (const auto& [key, value] : wanted.values) {
    if (current != nullptr) {
      const auto found = current->values.find(key);
      const bool is_known = found != current->values.end();
      // The cluster does not report these two, which matter only for the creation.
      if (is_known ? found->second.text == value.text : key == "from" || key == "async") continue;
    }
    change.keys.push_back(key);
  }
  return change;
}

// Checks the settings of a scope or a topic together, as they will be after the change.
Status check_settings(const Change& change) {
  const Id& id = *change.id;
  server::OwnSettings own;
  for (const server::SettingKey& setting : server::setting_keys()) {
    const std::string value = change.after(setting.key);
    if (!value.empty()) own.values.emplace(setting.key, value);
  }
  return server::check_compaction_settings(own, {static_cast<server::Level>(id.kind), id.path});
}

// Likewise for a group.
Status check_group(const Change& change) {
  std::map<std::string, std::string> values;
  for (const server::GroupSettingKey& key : server::group_setting_keys())
    if (!change.after(key.name).empty()) values.emplace(key.name, change.after(key.name));
  return server::check_group_settings(values);
}

void check_change(const Change& change, const Config& file, const Config& cluster,
                  Problems& problems) {
  const Id& id = *change.id;
  const auto report = [&](std::string_view key, const std::string& text) {
    problems.push_back(change.problem(key, text));
  };
  const auto amount = [&](std::string_view key) { return number_in(change.after(key)); };
  for (const std::string& key : change.keys) {
    if (change.current == nullptr) break;
    const std::string before = change.current->text(key);
    if (find_field(id.kind, key)->is_fixed)
      report(key, key + " is " + value_toml(id.kind, key, before) + ", and cannot be changed");
    if (key == "partitions" && amount(key) < number_in(before))
      report(key, "it has " + before + " partitions, and their number cannot be reduced");
  }
  if (is_scope(id.kind) || id.kind == Kind::kTopic || id.kind == Kind::kGroup) {
    const auto check = id.kind == Kind::kGroup ? check_group : check_settings;
    const Status valid = check(change);
    if (!valid) report("", valid.error().message);
  }
  if (change.sets("replication-factor") && amount("replication-factor") > cluster.brokers) {
    report(
        "replication-factor",
        fmt::format("a replication factor of {} requires that many brokers, but the cluster has {}",
                    amount("replication-factor"), cluster.brokers));
  }
  if (amount("retention") > 0 && amount("retention-soft") > amount("retention")) {
    report(change.sets("retention-soft") ? "retention-soft" : "retention",
           "retention-soft must not be longer than retention");
  }
  if (id.kind == Kind::kTopic && change.current == nullptr) {
    const Id tenant{Kind::kTenant, id.path.substr(0, id.path.find('/'))};
    const Object* const existing = cluster.find(tenant);
    if (existing != nullptr && existing->text("active") == "false" &&
        file.find(tenant)->text("active") != "true")
      report("", "it cannot be created while its tenant is deactivated");
  }
  const std::string type = change.after("type");
  if (change.after("key-ordered") == "true" && type != "shared" && type != "queue")
    report(change.sets("key-ordered") ? "key-ordered" : "type",
           "only the types shared and queue can be key-ordered");
  if (type == "queue" && change.wanted->text("mode") == "resilient")
    report("mode", "a queue is always nonresilient");
  if (const auto idle_ms = amount("delete-after-idle");
      idle_ms > 0 && idle_ms < limits::kMinSubscriptionIdleMs)
    report("delete-after-idle", "delete-after-idle must be 0 or at least one second");
  if (id.kind == Kind::kUser && change.after("certificate") != "true" && !is_password_name(id.name))
    report("", "such a name requires certificate = true");
}

using ChangesById = std::map<Id, Change>;

bool file_has_table(const Config& file, const Id& id) {
  const Object* const object = file.find(id);
  return object != nullptr && !object->implied;
}

// Returns true if the file describes all permissions at a place within its scope. Otherwise, they
// may belong to another file.
bool file_covers(const Config& file, std::string place) {
  if (!file.scope.empty() || file_has_table(file, Id{})) return true;
  while (!file_has_table(file, id_of_path(place))) {
    if (!place.contains('/')) return false;
    place.resize(place.rfind('/'));
  }
  return true;
}

bool can_prune_acl(const Config& file, const Id& id, const Object& acl, const Pruning& pruning) {
  const std::string principal = acl.text("principal");
  const std::string user = principal.substr(principal.find(':') + 1);
  if (user == pruning.caller) return false;
  const auto listed = file.objects.lower_bound(Id{Kind::kAcl, id.path});
  return (listed != file.objects.end() && listed->first.path == id.path) ||
         file_has_table(file, {Kind::kUser, "", user}) || file_covers(file, id.path);
}

// A scope, topic or subscription without a table in the file keeps everything, and such a user
// everything but its grants at the places that the file covers.
bool can_prune(const Config& file, const Id& id, const std::string& key, const Pruning& pruning) {
  const bool is_in_file = file_has_table(file, id);
  if (key.starts_with(kGrantPrefix)) {
    return id.name != pruning.caller &&
           (is_in_file || file_covers(file, key.substr(kGrantPrefix.size())));
  }
  const Field* const field = find_field(id.kind, key);
  if (field == nullptr || !is_in_file) return false;
  if (id.kind == Kind::kSubscription) return key != "type" && key != "mode" && key != "key-ordered";
  // A mirror sets these on its copies. Removing read-only would promote one without any check.
  if (id.kind == Kind::kTopic &&
      (key == "read-only" || key == "partitioner" || key == "retention-start"))
    return false;
  return id.kind == Kind::kGroup || field->setting != nullptr || field->limit != nullptr;
}

// A file that does not mention a pause neither ends it nor differs because of it.
bool is_surplus(const std::pair<const std::string, Value>& entry) {
  return !entry.second.implied && entry.first != "paused";
}

// Adds what `object` has beyond the file to the changes or to the extras.
void add_surplus(const Id& id, const Object& object, const Config& file,
                 const std::optional<Pruning>& pruning, ChangesById& changes, Plan& plan) {
  static const Object omitted;
  const Object* const wanted = file.find(id);
  if (wanted == nullptr && pruning && id.kind == Kind::kAcl &&
      can_prune_acl(file, id, object, *pruning)) {
    changes[id] = {.id = &id, .wanted = &object, .current = &object, .is_deletion = true};
    return;
  }
  if (id.kind == Kind::kSubscription && is_share_group(id.name) &&
      std::ranges::none_of(object.values, is_surplus))
    return;
  if (wanted == nullptr) plan.extras.push_back({&id, &object});
  const Change unchanged{&id, wanted != nullptr ? wanted : &omitted, &object};
  for (const auto& entry : object.values) {
    const std::string& key = entry.first;
    if (!is_surplus(entry) || unchanged.wanted->values.contains(key)) continue;
    if (pruning && can_prune(file, id, key, *pruning))
      changes.try_emplace(id, unchanged).first->second.keys.push_back(key);
    else if (wanted != nullptr)
      plan.extras.push_back({&id, &object, key});
  }
}

// Returns the scopes above a scope or a topic, from the nearest one to the cluster.
std::vector<Id> scopes_above(const Id& id) {
  std::vector<Id> scopes;
  for (std::string path = id.path; path.contains('/');) {
    path.resize(path.rfind('/'));
    scopes.push_back(id_of_path(path));
  }
  scopes.emplace_back();
  return scopes;
}

// The changes of the scopes above must be complete.
bool finds_retention_resumed(const Change& change, const ChangesById& changes) {
  constexpr std::string_view kKey = server::setting::kCleanupPolicy;
  if (change.current == nullptr || !change.sets(kKey)) return false;
  if (change.current->compacted) return change.after(kKey) != "compact";
  // An override must stay until its scope has stopped compacting.
  return change.removes(kKey) &&
         std::ranges::any_of(scopes_above(*change.id), [&](const Id& scope) {
           return changes.contains(scope) && changes.at(scope).resumes_retention;
         });
}

// Returns the policy that the object would inherit after all changes.
client::RetentionPolicy inherited_policy(const Change& change, const ChangesById& changes,
                                         const Config& cluster) {
  const bool compacts = change.after(server::setting::kCleanupPolicy).contains("compact") ||
                        (change.current != nullptr && change.current->compacted);
  for (const Id& scope : scopes_above(*change.id)) {
    if (scope.kind == Kind::kCluster && compacts) return {};
    const Object* const object = cluster.find(scope);
    if (changes.contains(scope)) {
      const client::RetentionPolicy policy = changes.at(scope).retention_after();
      if (policy != client::RetentionPolicy{}) return policy;
    } else if (object != nullptr && object->retention_origin == scope.path) {
      return object->retention;
    }
  }
  // The scopes above that of the file have not been read.
  const Object* const top = cluster.find(id_of_path(cluster.scope));
  return top != nullptr && top->retention_origin != cluster.scope ? top->retention
                                                                  : client::RetentionPolicy{};
}

void add_uninherited(Change& change, const ChangesById& changes, const Config& cluster) {
  const client::RetentionPolicy own = change.retention_after();
  const bool had_policy =
      change.current != nullptr && change.current->retention_origin == change.id->path;
  if (had_policy || own == client::RetentionPolicy{}) return;
  const client::RetentionPolicy inherited = inherited_policy(change, changes, cluster);
  for (const Field& field : fields()) {
    if (field.limit != nullptr && own.*field.limit < 0 && inherited.*field.limit >= 0)
      change.uninherited.emplace(field.key, std::to_string(inherited.*field.limit));
  }
}

}  // namespace

bool is_password_name(std::string_view name) {
  constexpr std::string_view kAllowed =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-@+:";
  return name.size() <= limits::kMaxNameBytes &&
         name.find_first_not_of(kAllowed) == std::string::npos;
}

std::string Change::after(std::string_view key) const {
  if (current == nullptr || wanted->values.contains(key)) return wanted->text(key);
  if (!sets(key)) return current->text(key);
  if (id->kind != Kind::kSubscription) return "";
  const Field& field = *find_field(id->kind, key);
  const bool is_queue = !field.queue_fallback.empty() && after("type") == "queue";
  return std::string(is_queue ? field.queue_fallback : field.fallback);
}

client::RetentionPolicy Change::retention_after() const {
  client::RetentionPolicy policy;
  for (const Field& field : fields()) {
    if (field.limit != nullptr && !after(field.key).empty())
      policy.*field.limit = number_in(after(field.key));
  }
  return policy;
}

Problem Change::problem(std::string_view key, const std::string& text) const {
  return {wanted->line_of(key), label_of(*id, *wanted) + ": " + text};
}

Plan make_plan(const Config& file, const Config& cluster, Problems& problems,
               const std::optional<Pruning>& pruning) {
  Plan plan;
  ChangesById changes;
  bool has_groups = false;
  for (const auto& [id, wanted] : file.objects) {
    Change change = change_of(id, wanted, cluster.find(id));
    const bool needs_creation =
        change.current == nullptr && id.kind != Kind::kCluster && id.kind != Kind::kGroup;
    has_groups = has_groups || id.kind == Kind::kGroup;
    if (change.keys.empty() && !needs_creation) continue;
    if (change.current == nullptr && id.kind == Kind::kSubscription && is_share_group(id.name))
      plan.absent_share_groups.push_back(&id);
    else
      changes.emplace(id, std::move(change));
  }
  for (const auto& [id, object] : cluster.objects) {
    // A file from before version 0.6.0 has no groups, and must still agree with its cluster.
    if (id.kind == Kind::kGroup && !has_groups) continue;
    // A temporary subscription is compared only if the file has it.
    if (!object.implied || (id.kind == Kind::kSubscription && file.find(id) != nullptr))
      add_surplus(id, object, file, pruning, changes, plan);
  }
  for (auto& [id, change] : changes) {
    if (is_scope(id.kind) || id.kind == Kind::kTopic) {
      change.resumes_retention = finds_retention_resumed(change, changes);
      add_uninherited(change, changes, cluster);
    }
    check_change(change, file, cluster, problems);
    plan.changes.push_back(change);
  }
  return plan;
}

}  // namespace andyx::cli::config
