#include "tools/cli/config/steps.h"

#include <fmt/format.h>

#include <atomic>
#include <set>

#include "clients/text/choices.h"
#include "clients/text/cluster_time.h"
#include "protocol/auth/crypto.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/core/metadata/protection.h"
#include "server/core/metadata/setting_keys.h"
#include "tools/cli/config/fields.h"
#include "tools/cli/new_topic_settings.h"
#include "tools/cli/request_pool.h"

namespace andyx::cli::config {
namespace {

// A phase starts when the previous one has ended. The order keeps an intermediate state from
// deleting messages that the final state retains: subscriptions hold back soft retention, and
// compaction and read-only suspend retention.
enum class Phase : std::uint8_t {
  kActivation,
  kCreation,
  kExistingProtection,
  kSettings,
  kCleanupPolicy,
  kRetention,
  kResumedRetention,
  kKeyIndex,  // after the partitioner, which it fixes
  kWritable,
  kNewProtection,  // after the policy, which it fixes
  kAccess,
  kRevocation,
  kLiftedDenial,  // after the ACLs that it has restricted are gone
  kLockout,       // what can make the server reject the caller's further requests
  kDeactivation
};

// Within a phase, all values are set before any is removed.
struct Stage {
  Phase phase{};
  bool removes = false;

  auto operator<=>(const Stage&) const = default;
};

// One request, or a few for one object. Only a step for ACLs has several changes.
using Step = std::vector<const Change*>;

Phase phase_of_setting(const Change& change, std::string_view key) {
  using enum Phase;
  if (key == server::setting::kAuthorization || key == server::setting::kEncryption)
    return kLockout;
  if (key == server::setting::kKeyIndex) return kKeyIndex;
  if (key == server::setting::kProtected) {
    // Only an explicit false allows a stricter policy in the same run.
    const bool was_protected = change.current != nullptr && change.current->is_protected;
    const bool is_early = change.after(key) == "false" || (was_protected && !change.removes(key));
    return is_early ? kExistingProtection : kNewProtection;
  }
  if (key == server::setting::kReadOnly) {
    const bool was_read_only = change.current != nullptr && change.current->read_only;
    return was_read_only && change.after(key) != "true" ? kWritable : kSettings;
  }
  // The server checks an object's settings together, so they are sent with its cleanup policy.
  if (!change.sets(server::setting::kCleanupPolicy)) return kSettings;
  return change.resumes_retention ? kResumedRetention : kCleanupPolicy;
}

Stage stage_of_setting(const Change& change, std::string_view key) {
  // The server compares the two lags, so they change together.
  if (key == server::setting::kMaxCompactionLagMs) key = server::setting::kMinCompactionLagMs;
  return {phase_of_setting(change, key), change.removes(key)};
}

SettingList settings_in(const Change& change, Stage stage) {
  SettingList settings = settings_of(change);
  std::erase_if(settings,
                [&](const auto& each) { return stage_of_setting(change, each.first) != stage; });
  return settings;
}

std::set<Stage> stages_of(const Change& change) {
  using enum Phase;
  const Kind kind = change.id->kind;
  if (change.is_deletion)
    return {Stage{change.after("permission") == "deny" ? kLiftedDenial : kRevocation}};
  if (kind == Kind::kSubscription || kind == Kind::kGroup) return {Stage{kCreation}};
  if (kind > Kind::kSubscription) return {Stage{kAccess}};
  std::set<Stage> stages;
  if (kind != Kind::kCluster && (change.current == nullptr || change.sets("partitions") ||
                                 change.sets("replication-factor") || change.sets("description")))
    stages.insert(Stage{kCreation});
  for (const auto& setting : settings_of(change))
    stages.insert(stage_of_setting(change, setting.first));
  if (changes_retention(change))
    stages.insert(Stage{kRetention, change.retention_after() == client::RetentionPolicy{}});
  if (change.sets("active") && change.after("active") == "false")
    stages.insert(Stage{kDeactivation});
  if (change.sets("active") && change.after("active") == "true" && change.current != nullptr)
    stages.insert(Stage{kActivation});
  return stages;
}

template <typename Reply>
Status status_of(const Result<Reply>& result) {
  ANDYX_TRY(result);
  return {};
}

Status write_topic(client::Admin admin, const Change& change) {
  const auto count = [&](const char* key) {
    return static_cast<std::uint32_t>(change.sets(key) ? number_in(change.after(key)) : 0);
  };
  const std::string& path = change.id->path;
  if (change.current != nullptr) {
    return status_of(admin.alter_topic(path, {.partitions = count("partitions"),
                                              .replication_factor = count("replication-factor")}));
  }
  return status_of(admin.create_topic(path, {.partitions = std::max(count("partitions"), 1U),
                                             .replication_factor = count("replication-factor"),
                                             .async = change.after("async") == "true"}));
}

// Sends even the unchanged values, or a subscription that becomes a queue would get its defaults.
Status write_subscription(client::Admin admin, const Change& change) {
  Object wanted = *change.wanted;
  for (const std::string& key : change.keys) wanted.values[key].text = change.after(key);
  client::SubscriptionChange request{.type = tools::type_choices().value_of(wanted.text("type")),
                                     .mode = tools::mode_choices().value_of(wanted.text("mode"))};
  for (const auto& [key, value] : wanted.values) {
    const Field& field = *find_field(Kind::kSubscription, key);
    if (key == "key-ordered") request.key_ordered = value.text == "true";
    if (field.delivery_text != nullptr) request.delivery.*field.delivery_text = value.text;
    if (field.delivery_flag != nullptr)
      request.delivery.*field.delivery_flag = value.text == "true";
    if (field.delivery_age != nullptr)
      request.delivery.*field.delivery_age = static_cast<std::uint64_t>(number_in(value.text));
    if (field.delivery_number != nullptr)
      request.delivery.*field.delivery_number = static_cast<std::uint32_t>(number_in(value.text));
  }
  const Id& id = *change.id;
  if (change.current != nullptr)
    return status_of(admin.alter_subscription(id.path, id.name, request));
  client::SubscriptionSpec spec{.key_ordered = request.key_ordered.value_or(false),
                                .delivery = request.delivery};
  spec.type = request.type.value_or(spec.type);
  spec.mode = request.mode.value_or(spec.mode);
  spec.start =
      tools::parse_start(wanted.text("from"), tools::cluster_time_us()).value_or(spec.start);
  return status_of(admin.create_subscription(id.path, id.name, spec));
}

// A pause starts before the other changes, and ends after them.
Status write_subscription_and_pause(client::Admin admin, const Change& change) {
  if (!change.sets("paused")) return write_subscription(admin, change);
  const Id& id = *change.id;
  const bool pauses = change.after("paused") == "true";
  if (change.current == nullptr) ANDYX_TRY(write_subscription(admin, change));
  if (pauses) ANDYX_TRY(admin.pause_subscription(id.path, id.name));
  if (change.current == nullptr) return {};
  if (change.keys.size() > 1) ANDYX_TRY(write_subscription(admin, change));
  return pauses ? Status{} : status_of(admin.resume_subscription(id.path, id.name));
}

Status write_group(client::Groups groups, const Change& change) {
  std::map<std::string, std::string> configs;
  for (const std::string& key : change.keys) configs[key] = change.after(key);
  return groups.alter(change.id->path, change.id->name, configs);
}

Status write_user(client::Users users, const Change& change) {
  const TimeUs expires_us = number_in(change.after("expires"));
  client::UserAlteration request{.quotas = settings_of(change)};
  if (change.sets("expires")) request.expires_us = expires_us;
  for (const std::string& key : change.keys) {
    if (!key.starts_with(kGrantPrefix)) continue;
    if (change.removes(key))
      request.remove.push_back(key.substr(kGrantPrefix.size()));
    else
      request.grants.push_back(grant_of(key.substr(kGrantPrefix.size()), change.after(key)));
  }
  if (change.current == nullptr) {
    client::NewUser user{.name = change.id->name,
                         .grants = request.grants,
                         .description = change.after("description"),
                         .expires_us = expires_us,
                         .quotas = request.quotas};
    // Without a password, a certificate or an identity provider's role of this name would get the
    // grants. The random one is discarded, so logins fail until an administrator sets
    // another.
    if (change.after("certificate") != "true") user.password = auth::random_text(40);
    constexpr TimeUs kClockMarginUs = 60'000'000;
    const TimeUs earliest_us = tools::cluster_time_us() + kClockMarginUs;
    if (expires_us == 0 || expires_us > earliest_us) return status_of(users.create(user));
    // The server creates no expired user. This one gets its permissions together with its expiry.
    user.expires_us = earliest_us;
    for (client::Grant& grant : user.grants) grant = {.place = grant.place};
    ANDYX_TRY(users.create(user));
  }
  return status_of(users.alter(change.id->name, request));
}

Status run_step(client::Client& client, Stage stage, const Step& step) {
  const Change& change = *step.front();
  const Id& id = *change.id;
  client::Admin admin = client.admin();
  switch (stage.phase) {
    case Phase::kActivation:
    case Phase::kDeactivation:
      return admin.scopes().activate(id.path, stage.phase == Phase::kActivation);
    case Phase::kCreation:
      if (id.kind == Kind::kTopic) return write_topic(admin, change);
      if (id.kind == Kind::kSubscription) return write_subscription_and_pause(admin, change);
      if (id.kind == Kind::kGroup) return write_group(client.groups(), change);
      if (change.current != nullptr)
        return status_of(admin.scopes().set_description(id.path, change.after("description")));
      return status_of(admin.scopes().create(id.path, change.after("description")));
    case Phase::kRetention:
      if (stage.removes) return status_of(admin.scopes().delete_retention(id.path));
      return status_of(admin.scopes().set_retention(id.path, change.retention_after()));
    case Phase::kAccess:
    case Phase::kRevocation:
    case Phase::kLiftedDenial:
      break;
    default:
      if (id.kind == Kind::kTopic && change.current == nullptr)
        return set_new_topic_settings(admin.scopes(), id.path, settings_in(change, stage));
      return status_of(admin.scopes().set_settings(id.path, settings_in(change, stage)));
  }
  if (id.kind == Kind::kUser) return write_user(admin.users(), change);
  std::vector<client::Acl> acls;
  acls.reserve(step.size());
  for (const Change* each : step) acls.push_back(acl_of(*each->wanted));
  if (change.is_deletion) return status_of(client.acls().remove(id.path, acls));
  return status_of(client.acls().create(id.path, acls));
}

// Groups the steps that may run concurrently, and sorts the groups. A scope is created before its
// contents, but configured after them, so that no topic inherits a value that it overrides. For
// the same reason, a scope loses its values first.
std::map<std::pair<Stage, int>, std::vector<Step>> ordered_steps(const Plan& plan) {
  std::map<std::pair<Stage, int>, std::vector<Step>> groups;
  for (const Change& change : plan.changes) {
    const int depth = static_cast<int>(change.id->kind);
    for (const Stage stage : stages_of(change)) {
      const bool downward =
          stage.removes || stage.phase == Phase::kCreation || stage.phase == Phase::kAccess;
      std::vector<Step>& steps = groups[{stage, downward ? depth : -depth}];
      const bool joins = change.id->kind == Kind::kAcl && !steps.empty() &&
                         steps.back().front()->id->path == change.id->path &&
                         steps.back().size() < limits::kMaxAclsPerCommand;
      (joins ? steps.back() : steps.emplace_back()).push_back(&change);
    }
  }
  return groups;
}

bool means_exists(ErrorCode code) {
  using enum ErrorCode;
  return code == kScopeExists || code == kTopicExists || code == kSubscriptionExists ||
         code == kSubscriptionConflict;
}

}  // namespace

SettingList settings_of(const Change& change) {
  SettingList settings;
  for (const std::string& key : change.keys) {
    if (find_field(change.id->kind, key)->setting != nullptr || key == "kafka-namespace")
      settings.emplace_back(key, change.after(key));
  }
  return settings;
}

bool changes_retention(const Change& change) {
  return std::ranges::any_of(change.keys, [&](const std::string& key) {
    return find_field(change.id->kind, key)->limit != nullptr;
  });
}

Result<bool> apply_plan(client::Client& client, const Plan& plan, const std::string& file_name,
                        bool accept_existing) {
  std::atomic<bool> existed = false;
  const auto groups = ordered_steps(plan);
  std::size_t position = 0;
  for (const auto& group : groups) {
    const std::vector<Step>& steps = group.second;
    const std::string activity = fmt::format("Applying, stage {} of {}", ++position, groups.size());
    ANDYX_TRY(run_requests(activity, steps.size(), [&](std::size_t index) -> Status {
      Status status = run_step(client, group.first.first, steps[index]);
      if (status) return {};
      // A request of an interrupted run can take effect after this run has read the cluster.
      if (accept_existing && means_exists(status.error().code)) {
        existed = true;
        return {};
      }
      const Change& change = *steps[index].front();
      status.error().message =
          fmt::format("{}:{}: {}: {}", file_name, change.wanted->line,
                      label_of(*change.id, *change.wanted), status.error().message);
      return status;
    }));
  }
  return existed.load();
}

}  // namespace andyx::cli::config
