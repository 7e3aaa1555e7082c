// Settings of every level, and what may be changed of a topic.
#include <algorithm>

#include "clients/text/show.h"
#include "clients/text/show_scope.h"
#include "clients/text/show_text.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/try.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/consequences.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

// The protection of a scope covers its dead-letter topics anyway.
void note_unprotected_dead_letters(const client::ScopeInfo& scope) {
  const auto covers =
      std::ranges::find(scope.settings, "protect-dead-letters", &client::Setting::key);
  if (std::ranges::count(scope.path, '/') == 3 && !is_dead_letter_topic(scope.path) &&
      switched_on_by(scope, "protected") == scope.path && covers != scope.settings.end() &&
      covers->value != "true")
    print_note("to protect the topic's dead letters too, also set protect-dead-letters=true");
}

Result<client::ScopeInfo> set_or_get(Session& session, const std::string& path,
                                     const SettingList& set) {
  auto scopes = session.client.admin().scopes();
  if (set.empty()) return scopes.settings(path);
  auto changed = scopes.set_settings(path, set);
  if (changed && std::ranges::count(set, "protected", &SettingList::value_type::first) > 0)
    note_unprotected_dead_letters(*changed);
  return changed;
}

using OptionalPolicy = std::optional<client::RetentionPolicy>;

// Returns the topic's effective policy with the limits that the command changes, if it has any.
Result<OptionalPolicy> altered_retention(Session& session, const std::string& path,
                                         const client::RetentionPolicy& changes) {
  if (changes == client::RetentionPolicy{}) return OptionalPolicy();
  const auto scope = session.client.admin().scopes().retention(path);
  ANDYX_TRY(scope);
  client::RetentionPolicy policy = scope->retention.value_or(client::RetentionPolicy{});
  if (changes.soft_ms >= 0) policy.soft_ms = changes.soft_ms;
  if (changes.hard_ms >= 0) policy.hard_ms = changes.hard_ms;
  if (changes.size_bytes >= 0) policy.size_bytes = changes.size_bytes;
  if (policy.hard_ms >= 0 && policy.soft_ms > policy.hard_ms) {
    return fail(
        ErrorCode::kBadArgument, "the topic's soft retention would exceed its hard retention",
        "Specify both --retention and --retention-soft, or replace the policy with andyx-cli retention set.");
  }
  return OptionalPolicy(policy);
}

// The new settings may resume a suspended retention. The previous policy must be gone by then, or
// it would delete messages that the new one retains.
Status replace_suspended_retention(Session& session, const std::string& path,
                                   const client::RetentionPolicy& policy) {
  auto scopes = session.client.admin().scopes();
  const auto current = scopes.retention(path);
  ANDYX_TRY(current);
  if (current->retention_suspended) ANDYX_TRY(scopes.set_retention(path, policy));
  return {};
}

// The settings go first, because they are rejected as a whole, and then nothing has taken effect.
Outcome alter_topic(Session& session, const TopicAlter& command, const std::string& path,
                    const OptionalPolicy& retention) {
  const bool changes_partitions = command.partitions || command.replication_factor;
  // A new protection comes last, or it would reject the policy that it is meant to protect.
  const SettingList protection{{"protected", "true"}};
  SettingList settings = command.set;
  const bool protects_later = retention && std::erase(settings, protection.front()) > 0;
  if (!settings.empty()) {
    if (retention) ANDYX_TRY(replace_suspended_retention(session, path, *retention));
    const auto set = set_or_get(session, path, settings);
    if (!set) return std::unexpected(set.error());
    if (!changes_partitions && !retention) {
      return print(session.json() ? json_line(settings_json(*set)) : settings_table(*set));
    }
  }
  if (retention) {
    const auto set = session.client.admin().scopes().set_retention(path, *retention);
    if (set && protects_later) ANDYX_TRY(set_or_get(session, path, protection));
    if (!set || !changes_partitions) return show(session, set, &retention_json, &retention_table);
    if (set->retention_suspended)
      print_note(
          std::string("the retention policy does not apply while ") +
          (is_suspended_by_read_only(*set) ? "read-only is true" : "cleanup-policy is compact"));
  }
  const client::TopicChange change{.partitions = command.partitions.value_or(0),
                                   .replication_factor = command.replication_factor.value_or(0)};
  return show(session, session.client.admin().alter_topic(command.topic, change), &topic_json,
              &topic_table);
}

}  // namespace

Outcome run_command(Session& session, const SettingsCommand& command) {
  std::string path = command.path;
  if (command.of_topic) {
    const auto topic = TopicName::parse(path);
    if (!topic) return std::unexpected(topic.error());
    path = topic->path();
  }
  const auto consequences = [&]() -> Result<std::string> {
    if (command.set.empty()) return "";
    const auto scope = session.client.admin().scopes().settings(path);  // has the canonical path
    return consequences_of_policy(session.client.admin(), scope ? scope->path : path,
                                  {command.set});
  };
  return run_confirmed(session, consequences, [&] {
    return show(session, set_or_get(session, path, command.set), &settings_json, &settings_table);
  });
}

Outcome run_command(Session& session, const TopicAlter& command) {
  const auto topic = TopicName::parse(command.topic);
  ANDYX_TRY(topic);
  const std::string path = topic->path();
  const auto retention = altered_retention(session, path, command.retention);
  ANDYX_TRY(retention);
  const auto consequences = [&]() -> Result<std::string> {
    const client::Admin admin = session.client.admin();
    auto text = consequences_of(admin, command);
    if (text) *text += consequences_of_policy(admin, path, {command.set, *retention});
    return text;
  };
  return run_confirmed(session, consequences,
                       [&] { return alter_topic(session, command, path, *retention); });
}

}  // namespace andyx::cli
