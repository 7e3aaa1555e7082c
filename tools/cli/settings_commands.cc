// Settings of every level, and what may be changed of a topic.
#include "clients/text/show.h"
#include "clients/text/show_scope.h"
#include "clients/text/show_text.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/consequences.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

Result<client::ScopeInfo> set_or_get(Session& session, const std::string& path,
                                     const SettingList& set) {
  auto scopes = session.client.admin().scopes();
  return set.empty() ? scopes.settings(path) : scopes.set_settings(path, set);
}

// The settings first: they are refused as a whole, and then nothing has happened yet.
Outcome alter_topic(Session& session, const TopicAlter& command) {
  if (!command.set.empty()) {
    const auto topic = TopicName::parse(command.topic);
    if (!topic) return std::unexpected(topic.error());
    const auto set = set_or_get(session, topic->path(), command.set);
    if (!set) return std::unexpected(set.error());
    if (!command.partitions && !command.replication_factor) {
      return print(session.json() ? json_line(settings_json(*set)) : settings_table(*set));
    }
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
  return run_confirmed(
      session, [&] { return consequences_of_settings(session.client.admin(), path, command.set); },
      [&] {
        return show(session, set_or_get(session, path, command.set), &settings_json,
                    &settings_table);
      });
}

Outcome run_command(Session& session, const TopicAlter& command) {
  const auto consequences = [&]() -> Result<std::string> {
    const auto topic = TopicName::parse(command.topic);
    if (!topic) return std::unexpected(topic.error());
    auto text = consequences_of(session.client.admin(), command);
    if (text) *text += consequences_of_settings(session.client.admin(), topic->path(), command.set);
    return text;
  };
  return run_confirmed(session, consequences, [&] { return alter_topic(session, command); });
}

}  // namespace andyx::cli
