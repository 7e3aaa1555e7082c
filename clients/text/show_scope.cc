#include "clients/text/show_scope.h"

#include <algorithm>

#include "clients/text/progress.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"
#include "protocol/base/escaped_text.h"

namespace andyx::cli {
namespace {

// By the parts of its path: 0 is a tenant, 3 a topic.
std::size_t depth_of(const std::string& path) {
  return static_cast<std::size_t>(std::ranges::count(path, '/'));
}

std::string level_of(const std::string& path) {
  constexpr const char* kWords[] = {"tenant", "product", "component", "topic"};
  return kWords[std::min<std::size_t>(depth_of(path), 3)];
}

std::string child_of(const std::string& path) {
  constexpr const char* kWords[] = {"product", "component", "topic", ""};
  return kWords[std::min<std::size_t>(depth_of(path), 3)];
}

Json summary(const client::ScopeInfo& scope) {
  return Json{{"path", scope.path},
              {"description", scope.description},
              {"active", scope.active},
              {"created", tools::format_time(scope.created_us)},
              {"children", scope.children}};
}

Json settings_of(const client::ScopeInfo& scope) {
  Json settings = Json::array();
  for (const client::Setting& setting : scope.settings) {
    settings.push_back(
        Json{{"key", setting.key}, {"value", setting.value}, {"origin", setting.origin}});
  }
  return settings;
}

// What is not set is null.
Json amount(std::int64_t value) { return value < 0 ? Json() : Json(value); }

Json retention_of(const client::ScopeInfo& scope) {
  if (!scope.retention) return Json();
  return Json{{"soft_ms", amount(scope.retention->soft_ms)},
              {"hard_ms", amount(scope.retention->hard_ms)},
              {"size_bytes", amount(scope.retention->size_bytes)}};
}

std::string settings_rows(const client::ScopeInfo& scope) {
  tools::Table table({"SETTING", "VALUE", "FROM"});
  for (const client::Setting& setting : scope.settings) {
    const bool majority = setting.key == "min-in-sync" && setting.value.empty();
    table.add({setting.key, majority ? "majority of replicas" : setting.value,
               setting.origin.empty() ? "(server default)" : setting.origin});
  }
  return table.text();
}

std::string duration(std::int64_t ms) {
  return tools::format_duration_ms(static_cast<std::uint64_t>(ms));
}

std::string retention_line(const client::ScopeInfo& scope) {
  const bool is_read_only = is_suspended_by_read_only(scope);
  if (!scope.retention && scope.retention_suspended && !is_read_only)
    return "retention: none (compaction keeps the last message of each key)\n";
  if (!scope.retention && scope.path == "*") return "retention: the cluster has no default\n";
  if (!scope.retention) return "retention: none (messages are kept indefinitely)\n";
  std::string text;
  const auto add = [&text](const std::string& part) { text += (text.empty() ? "" : ", ") + part; };
  if (scope.retention->soft_ms >= 0) add("soft " + duration(scope.retention->soft_ms));
  if (scope.retention->hard_ms >= 0) add("hard " + duration(scope.retention->hard_ms));
  if (scope.retention->size_bytes >= 0) {
    add("size " + tools::short_bytes(static_cast<double>(scope.retention->size_bytes)) +
        " per partition");
  }
  if (text.empty()) text = "none (messages are kept indefinitely)";
  const std::string origin =
      scope.retention_origin == "*" ? "the cluster's default" : scope.retention_origin;
  const std::string line = "retention: " + text + ", from " + origin + '\n';
  if (is_read_only) {
    return line +
           note_line(
               "this policy is suspended and frees no disk space while read-only is true on " +
               switched_on_by(scope, "read-only"));
  }
  return line +
         note_line(scope.retention_suspended
                       ? "this policy does not apply while cleanup-policy is compact; to apply it, "
                         "set cleanup-policy=compact,delete"
                       : "");
}

Json suspending_setting(const client::ScopeInfo& scope) {
  if (!scope.retention_suspended) return nullptr;
  return is_suspended_by_read_only(scope) ? "read-only" : "cleanup-policy";
}

std::string protected_topics_note(const client::ScopeInfo& scope) {
  if (scope.protected_topics.empty()) return "";
  std::string names;
  for (const std::string& topic : scope.protected_topics)
    names += (names.empty() ? "" : ", ") + topic;
  if (scope.protected_topic_count > scope.protected_topics.size())
    names +=
        " and " + number(scope.protected_topic_count - scope.protected_topics.size()) + " more";
  return note_line("these protected topics keep at least their previous policy: " + names);
}

Json with_protected_topics(const client::ScopeInfo& scope, Json json) {
  if (scope.protected_topics.empty()) return json;
  for (const std::string& topic : scope.protected_topics)
    json["protected_topics"].push_back(topic_url(topic));
  json["protected_topic_count"] = scope.protected_topic_count;
  return json;
}

}  // namespace

std::string switched_on_by(const client::ScopeInfo& scope, std::string_view key) {
  for (const client::Setting& setting : scope.settings)
    if (setting.key == key && setting.value == "true") return setting.origin;
  return {};
}

bool is_suspended_by_read_only(const client::ScopeInfo& scope) {
  for (const client::Setting& setting : scope.settings)
    if (setting.key == "cleanup-policy" && setting.value == "compact") return false;
  return !switched_on_by(scope, "read-only").empty();
}

std::string_view level_word(ScopeLevel level) {
  switch (level) {
    case ScopeLevel::kTenant:
      return "tenant";
    case ScopeLevel::kProduct:
      return "product";
    case ScopeLevel::kComponent:
      break;
  }
  return "component";
}

std::string scope_table(const client::ScopeInfo& scope) {
  std::string out = level_of(scope.path) + " " + scope.path +
                    (scope.active ? "" : "  deactivated") + "  created " +
                    tools::format_time_s(scope.created_us) + "  " +
                    counted(scope.children, child_of(scope.path)) + '\n';
  if (!scope.description.empty()) out += escape_field(scope.description) + '\n';
  return out + retention_line(scope) + settings_rows(scope);
}

Json scope_json(const client::ScopeInfo& scope) {
  Json json = summary(scope);
  json["settings"] = settings_of(scope);
  json["retention"] = retention_of(scope);
  json["retention_origin"] = scope.retention_origin;
  json["retention_suspended"] = scope.retention_suspended;
  json["retention_suspended_by"] = suspending_setting(scope);
  return json;
}

std::string scopes_table(ScopeLevel level, const std::vector<client::ScopeInfo>& scopes,
                         bool wide) {
  constexpr const char* kColumns[][2] = {
      {"TENANT", ">PRODUCTS"}, {"PRODUCT", ">COMPONENTS"}, {"COMPONENT", ">TOPICS"}};
  const auto& columns = kColumns[static_cast<std::size_t>(level) - 1];
  tools::Table table({columns[0], "ACTIVE", columns[1], "CREATED", "~DESCRIPTION"}, wide);
  for (const client::ScopeInfo& scope : scopes) {
    table.add({scope.path, scope.active ? "yes" : "no", number(scope.children),
               tools::format_time_s(scope.created_us), scope.description});
  }
  return table.text();
}

Json scopes_json(ScopeLevel level, const std::vector<client::ScopeInfo>& scopes) {
  const std::string name = std::string(level_word(level)) + "s";
  Json json{{name, Json::array()}};
  for (const client::ScopeInfo& scope : scopes) json[name].push_back(summary(scope));
  return json;
}

std::string settings_table(const client::ScopeInfo& scope) {
  return settings_rows(scope) + protected_topics_note(scope);
}

Json settings_json(const client::ScopeInfo& scope) {
  return with_protected_topics(scope, {{"path", scope.path}, {"settings", settings_of(scope)}});
}

std::string retention_table(const client::ScopeInfo& scope) {
  return retention_line(scope) + protected_topics_note(scope);
}

Json retention_json(const client::ScopeInfo& scope) {
  return with_protected_topics(scope, {{"path", scope.path},
                                       {"retention", retention_of(scope)},
                                       {"retention_origin", scope.retention_origin},
                                       {"retention_suspended", scope.retention_suspended},
                                       {"retention_suspended_by", suspending_setting(scope)}});
}

}  // namespace andyx::cli
