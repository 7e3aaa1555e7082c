#include "tools/cli/config/preflight.h"

#include <mutex>
#include <optional>

#include "protocol/base/try.h"
#include "server/core/metadata/setting_keys.h"
#include "tools/cli/config/fields.h"
#include "tools/cli/config/steps.h"
#include "tools/cli/consequences.h"
#include "tools/cli/request_pool.h"

namespace andyx::cli::config {
namespace {

// Returns the server option max-message-bytes, which a tenant shows unless it has its own value.
// The default tenant can be described even before it exists.
std::optional<std::int64_t> node_message_limit(client::Admin admin, const std::string& path) {
  for (const std::string& tenant : {std::string("default"), path.substr(0, path.find('/'))}) {
    const auto scope = admin.scopes().settings(tenant);
    if (!scope) continue;
    for (const client::Setting& setting : scope->settings)
      if (setting.key == server::setting::kMaxMessageBytes && setting.origin.empty())
        return number_in(setting.value);
  }
  return std::nullopt;
}

// Checks the two settings that depend on the options of the nodes, as far as the caller may see
// those.
void check_node_options(client::Admin admin, const Plan& plan, Problems& problems) {
  using server::setting::kMaxMessageBytes;
  using server::setting::kTiering;
  std::optional<bool> has_store;
  std::optional<std::int64_t> limit;
  for (const Change& change : plan.changes) {
    if (change.sets(kTiering) && change.after(kTiering) == "true") {
      if (!has_store) {
        const auto backups = admin.backup_status();
        has_store = backups || backups.error().code != ErrorCode::kBadArgument;
      }
      if (!*has_store) problems.push_back(change.problem("", "tiering needs an object store"));
    }
    if (!change.sets(kMaxMessageBytes)) continue;
    if (!limit) limit = node_message_limit(admin, change.id->path).value_or(INT64_MAX);
    if (number_in(change.after(kMaxMessageBytes)) > *limit) {
      problems.push_back(change.problem(
          kMaxMessageBytes, "max-message-bytes must be at most " + std::to_string(*limit) +
                                ", the server option of the same name"));
    }
  }
}

Status try_reading(client::Client& client, const Id& id) {
  if (id.kind == Kind::kAcl) {
    ANDYX_TRY(client.acls().list(id.path));
    return {};
  }
  const auto scope = client.admin().scopes().retention(id.path);
  if (scope || scope.error().code == ErrorCode::kUnknownScope) return {};
  return std::unexpected(scope.error());
}

Result<std::string> consequences_of_change(const client::Admin& admin, const Change& change) {
  TopicAlter alter{.topic = change.id->path, .set = settings_of(change)};
  if (change.sets("partitions"))
    alter.partitions = static_cast<std::uint32_t>(number_in(change.after("partitions")));
  if (change.sets("replication-factor"))
    alter.replication_factor =
        static_cast<std::uint32_t>(number_in(change.after("replication-factor")));
  return consequences_of(admin, alter);
}

// Describes the changes of partitions and replicas.
std::string consequences_of_alterations(const client::Admin& admin, const Plan& plan) {
  constexpr std::size_t kMaxShownChanges = 20;
  std::vector<const Change*> existing;
  for (const Change& change : plan.changes) {
    if (change.current != nullptr &&
        (change.sets("partitions") || change.sets("replication-factor")))
      existing.push_back(&change);
  }
  std::vector<std::string> texts(existing.size());
  const Status checked =
      run_requests("Checking for data loss", existing.size(), [&](std::size_t index) -> Status {
        auto found = consequences_of_change(admin, *existing[index]);
        ANDYX_TRY(found);
        texts[index] = std::move(*found);
        return {};
      });
  std::erase(texts, "");
  std::string text;
  for (std::size_t i = 0; i < std::min(texts.size(), kMaxShownChanges); ++i) text += texts[i];
  if (texts.size() > kMaxShownChanges)
    text += "Further changes that can delete messages or replicas: " +
            std::to_string(texts.size() - kMaxShownChanges) + '\n';
  if (!checked) text += "Some changes could not be checked (" + checked.error().message + ").\n";
  return text;
}

PolicyChanges policy_changes_of(const Plan& plan) {
  PolicyChanges changes;
  for (const Change& change : plan.changes) {
    if (change.current != nullptr && change.sets("max-age"))
      changes[change.id->path].max_ages_ms[change.id->name] =
          static_cast<std::uint64_t>(number_in(change.after("max-age")));
    if (change.current == nullptr || change.id->kind > Kind::kTopic) continue;
    PolicyChange& policy = changes[change.id->path];
    policy.settings = settings_of(change);
    // A protection is pruned only after the policy has changed.
    std::erase(policy.settings, SettingList::value_type("protected", ""));
    if (changes_retention(change)) policy.retention = change.retention_after();
  }
  return changes;
}

}  // namespace

Status check_with_server(client::Client& client, const Plan& plan, Problems& problems) {
  check_node_options(client.admin(), plan, problems);
  std::vector<const Change*> missing;
  for (const Change& change : plan.changes) {
    const Id& id = *change.id;
    if (change.current != nullptr || (id.kind >= Kind::kTopic && id.kind != Kind::kAcl)) continue;
    // One request covers all ACLs of a namespace.
    if (missing.empty() || missing.back()->id->kind != id.kind ||
        missing.back()->id->path != id.path)
      missing.push_back(&change);
  }
  std::mutex mutex;
  return run_requests("Checking the changes", missing.size(), [&](std::size_t index) -> Status {
    Status status = try_reading(client, *missing[index]->id);
    if (status) return {};
    const Error& error = status.error();
    if (error.code != ErrorCode::kBadArgument && error.code != ErrorCode::kUnauthorized)
      return status;
    const std::lock_guard lock(mutex);
    problems.push_back(missing[index]->problem("", error.message));
    return {};
  });
}

PlanConsequences consequences_of_plan(const client::Admin& admin, const Plan& plan,
                                      Problems& problems) {
  Losses losses, kept;
  for (Loss& loss : losses_of(admin, policy_changes_of(plan))) {
    if (loss.effect != Loss::Effect::kRejected) {
      (loss.effect == Loss::Effect::kKept ? kept : losses).push_back(std::move(loss));
      continue;
    }
    const auto change = std::ranges::lower_bound(plan.changes, id_of_path(loss.path), {},
                                                 [](const Change& each) { return *each.id; });
    problems.push_back(change->problem(
        "", loss.detail + "; keep its current policy in the file, or set protected = false"));
  }
  return {losses_text(losses) + consequences_of_alterations(admin, plan), losses_text(kept)};
}

}  // namespace andyx::cli::config
