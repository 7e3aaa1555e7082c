#include "tools/cli/scope_options.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "clients/text/show_text.h"
#include "protocol/base/limits.h"
#include "protocol/base/size_text.h"
#include "server/core/metadata/setting_keys.h"
#include "tools/cli/print_result.h"
#include "tools/common/options.h"

namespace andyx::cli {

void add_set(CLI::App& app, SettingList& set) {
  const auto add = [&set](const CLI::results_t& words) {
    for (const std::string& word : words) {
      const std::size_t equals = word.find('=');
      if (equals == std::string::npos || equals == 0) {
        throw CLI::ValidationError("--set", "'" + word + "' must have the form KEY=VALUE");
      }
      std::string key = word.substr(0, equals), value = word.substr(equals + 1);
      if (const auto bytes = parse_bytes(value); bytes && key.find("bytes") != std::string::npos)
        value = std::to_string(*bytes);  // 10MB
      if (const auto duration_ms = parse_duration_ms(value); duration_ms && key.ends_with("-ms"))
        value = std::to_string(*duration_ms);
      set.emplace_back(std::move(key), std::move(value));
    }
    return true;
  };
  app.add_option("--set", add, "Change a setting; can be repeated. KEY= removes the value")
      ->type_name("KEY=VALUE")
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

void add_retention_limits(CLI::App& app, client::RetentionPolicy& policy) {
  // These options delete messages, so `--retention 7` must not mean 7 milliseconds.
  const auto require_unit = [](const std::string& text) -> std::string {
    if (text.find_first_not_of("0123456789") != std::string::npos) return {};
    return "'" + text + "' needs a unit, as in 7d or 10GB";
  };
  tools::add_duration<std::int64_t>(app, "--retention", policy.hard_ms,
                                    "Delete messages older than this, even unacknowledged ones", 1,
                                    limits::kMaxRetentionMs)
      ->check(require_unit);
  tools::add_duration<std::int64_t>(
      app, "--retention-soft", policy.soft_ms,
      "Delete messages older than this once every subscription has acknowledged them", 1,
      limits::kMaxRetentionMs)
      ->check(require_unit);
  tools::add_size<std::int64_t>(
      app, "--retention-size", policy.size_bytes,
      "Keep about this much data per partition, and delete the oldest messages, even "
      "unacknowledged ones",
      1, limits::kMaxRetentionBytes)
      ->check(require_unit);
}

namespace {

constexpr const char* kAnyPath =
    "TENANT[/PRODUCT[/COMPONENT[/TOPIC]]]. A single name means a tenant or, if there is no such "
    "tenant, a topic";

std::string settings_help() {
  constexpr std::size_t kIndent = 12, kWidth = 100;
  std::string text =
      "Settings are inherited. Each can be set at the scope shown here or at any scope above it:\n";
  server::Level level{};
  for (std::string line : {"  tenant", "  product", "  component", "  topic"}) {
    level = server::below(level);
    line.resize(kIndent, ' ');
    for (const server::SettingKey& key : server::setting_keys()) {
      if (key.settable != level) continue;
      std::string item(key.key);
      if (!key.choices.empty() && !key.is_switch()) {
        for (const std::string_view choice : key.choices)
          item.append(choice == key.choices.front() ? " (" : " | ").append(choice);
        item += ')';
      }
      if (line.size() + item.size() + 2 > kWidth)
        text += std::exchange(line, std::string(kIndent, ' ')) + '\n';
      line += ' ' + item + ',';
    }
    line.back() = '\n';
    text += line;
  }
  return text +
         "Sizes and durations accept units, as in max-message-bytes=2MiB or dedup-window-ms=1m30s.\n"
         "KEY= removes the value from this scope. If one --set is rejected, none is applied.";
}

std::string form_of(ScopeLevel level) {
  switch (level) {
    case ScopeLevel::kTenant:
      return "TENANT";
    case ScopeLevel::kProduct:
      return "TENANT/PRODUCT";
    case ScopeLevel::kComponent:
      break;
  }
  return "TENANT/PRODUCT/COMPONENT";
}

std::string_view without_scheme(std::string_view path) {
  constexpr std::string_view kScheme = "andyx://";
  if (path.starts_with(kScheme)) path.remove_prefix(kScheme.size());
  return path;
}

// Whether it has the right number of parts; the server looks at the names.
CLI::Option* add_path(CLI::App& app, ScopeLevel level, std::string& path) {
  const auto check = [level](const std::string& text) -> std::string {
    const auto slashes = std::ranges::count(without_scheme(text), '/');
    if (slashes + 1 == static_cast<int>(level)) return {};
    return "'" + text + "' must have the form " + form_of(level);
  };
  return app.add_option("PATH", path, form_of(level))->required()->type_name("")->check(check);
}

// Adds a retention command, which accepts either a path or --cluster.
template <typename Value>
CLI::App& add_policy_command(CLI::App& group, const std::string& name, const std::string& what,
                             Chosen& chosen, Value& value) {
  CLI::App& app = *group.add_subcommand(name, what);
  CLI::Option* given = app.add_option("PATH", value.path, kAnyPath)->type_name("");
  const CLI::Option* cluster =
      app.add_flag_callback(
             "--cluster", [&value] { value.path = "*"; },
             "Instead of PATH, the cluster's default, which applies to topics for "
             "which no scope or topic sets a policy")
          ->excludes(given);
  app.callback([given, cluster, &chosen, &value] {
    if (given->empty() && cluster->empty()) throw CLI::RequiredError("PATH or --cluster");
    // In other commands, * means the topics of one component.
    if (!given->empty() && value.path == "*") {
      throw CLI::ValidationError(
          "PATH",
          "patterns are not supported; specify a scope or a topic, or pass --cluster for the default of the whole cluster");
    }
    if constexpr (requires { value.policy; }) {
      if (value.policy == client::RetentionPolicy{})
        throw CLI::RequiredError("--retention, --retention-soft or --retention-size");
    }
    chosen = value;
  });
  return app;
}

void add_settings(CLI::App& app, SettingList& set) {
  add_set(app, set);
  app.footer(settings_help());
}

CLI::App& add_level(CLI::App& app, ScopeLevel level, const std::string& what,
                    ScopeValues::OfLevel& values, Chosen& chosen) {
  const std::string word(level_word(level));
  CLI::App& group = *app.add_subcommand(word, what)->require_subcommand(1);
  values.create.level = values.list.level = level;
  values.describe.level = values.remove.level = level;
  CLI::App& create = add_command(group, "create", "Create a " + word, chosen, values.create);
  add_path(create, level, values.create.path);
  create.add_option("--description", values.create.description, "Free-text description")
      ->type_name("TEXT");

  CLI::App& list = add_command(group, "list", "List " + word + "s", chosen, values.list);
  if (level > ScopeLevel::kTenant) {
    add_path(list, static_cast<ScopeLevel>(static_cast<int>(level) - 1), values.list.parent);
  }
  CLI::App& describe =
      add_command(group, "describe", "Show a " + word + ", its settings and its retention", chosen,
                  values.describe);
  add_path(describe, level, values.describe.path);
  CLI::App& remove =
      add_command(group, "delete", "Delete a " + word + " that is empty", chosen, values.remove);
  add_path(remove, level, values.remove.path);
  CLI::App& settings =
      add_command(group, "settings", "Show the effective settings, or change them with --set",
                  chosen, values.settings);
  add_path(settings, level, values.settings.path);
  add_settings(settings, values.settings.set);
  return group;
}

void add_activation(CLI::App& tenants, const std::string& name, const std::string& what,
                    bool active, Chosen& chosen) {
  const auto tenant = std::make_shared<std::string>();
  CLI::App& app =
      add_call(tenants, name, what, chosen, [tenant, active](Session& session) -> Outcome {
        const Status done = session.client.admin().scopes().activate(*tenant, active);
        if (!done) return std::unexpected(done.error());
        return print(session.json() ? json_line({{"tenant", *tenant}, {"active", active}})
                                    : "tenant " + *tenant + " is " +
                                          (active ? "active" : "deactivated") + '\n');
      });
  add_path(app, ScopeLevel::kTenant, *tenant);
}

void add_topic_commands(CLI::App& topics, ScopeValues& values, Chosen& chosen) {
  CLI::App& settings =
      add_command(topics, "settings", "Show the effective settings, or change them with --set",
                  chosen, values.topic_settings);
  values.topic_settings.of_topic = true;
  add_topic_name(settings, values.topic_settings.path);
  add_settings(settings, values.topic_settings.set);

  CLI::App& alter = add_command(
      topics, "alter", "Change a topic's partitions, replication factor, settings or retention",
      chosen, values.topic_alter);
  add_topic_name(alter, values.topic_alter.topic);
  CLI::Option* partitions =
      tools::add_number<std::uint32_t>(alter, "-p,--partitions", values.topic_alter.partitions, "N",
                                       "New number of partitions, which cannot be lower than "
                                       "before. Keys may move to other partitions",
                                       1, limits::kMaxPartitionsPerTopic);
  CLI::Option* copies = tools::add_number<std::uint32_t>(
      alter, "--replication-factor", values.topic_alter.replication_factor, "R",
      "New number of replicas per partition", 1, limits::kMaxReplicationFactor);
  add_settings(alter, values.topic_alter.set);
  add_retention_limits(
      *alter.add_option_group("Retention",
                              "A limit that you omit keeps its value, even if it was inherited"),
      values.topic_alter.retention);
  alter.callback([&alter, &values, &chosen, partitions, copies] {
    if (partitions->count() + copies->count() + alter.get_option("--set")->count() == 0 &&
        values.topic_alter.retention == client::RetentionPolicy{}) {
      throw CLI::RequiredError("--partitions, --replication-factor, --set or --retention");
    }
    chosen = values.topic_alter;
  });
}

void add_retention(CLI::App& app, ScopeValues& values, Chosen& chosen) {
  CLI::App& group =
      *app.add_subcommand("retention", "Set how long messages are kept")->require_subcommand(1);
  group.footer(
      "The most specific policy applies as a whole: that of the topic, component, product or "
      "tenant,\n"
      "or else the cluster's default.\n"
      "Without a policy, nothing is deleted. A message's age counts from when it was stored.");
  client::RetentionPolicy& policy = values.retention_set.policy;
  CLI::App& set = add_policy_command(
      group, "set", "Set the policy of a scope or topic, replacing its previous policy", chosen,
      values.retention_set);
  add_retention_limits(set, policy);
  set.footer(
      "Specify at least one limit, with a unit as in 12h, 7d, 10GB or 512MiB.\n"
      "--retention must not be shorter than --retention-soft.");

  add_policy_command(group, "describe", "Show the effective policy and the scope that sets it",
                     chosen, values.retention_show);
  add_policy_command(group, "delete",
                     "Remove the policy of a scope or topic, so that it inherits one", chosen,
                     values.retention_delete);
}

}  // namespace

void add_scope_commands(CLI::App& app, CLI::App& topics, ScopeValues& values, Chosen& chosen) {
  add_topic_commands(topics, values, chosen);
  CLI::App& tenants = add_level(app, ScopeLevel::kTenant, "Manage tenants, which contain products",
                                values.levels[ScopeLevel::kTenant], chosen);
  add_activation(tenants, "activate", "Allow producing and consuming on a tenant's topics again",
                 true, chosen);
  add_activation(tenants, "deactivate",
                 "Reject a tenant's producers and consumers, but keep its data", false, chosen);
  add_level(app, ScopeLevel::kProduct, "Manage products, which contain components",
            values.levels[ScopeLevel::kProduct], chosen);
  add_level(app, ScopeLevel::kComponent,
            "Manage components, which contain topics and serve as namespaces",
            values.levels[ScopeLevel::kComponent], chosen);
  add_retention(app, values, chosen);
}

}  // namespace andyx::cli
