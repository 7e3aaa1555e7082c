#include "tools/cli/group_commands.h"

#include "clients/text/show.h"
#include "clients/text/show_group.h"
#include "clients/text/start_check.h"
#include "clients/text/table.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

Result<client::GroupInfo> group_with_lag(Session& session, const std::string& id) {
  auto group = session.client.groups().describe(session.kafka_namespace(), id);
  if (!group) return group;
  if (Status added = session.client.groups().add_lag(*group); !added)
    return std::unexpected(added.error());
  return group;
}

void note_dry_run(const client::GroupInfo& group) {
  print_note("this was a dry run, so nothing has changed");
  if (group.member_count > 0)
    print_note("the command would fail now, because the group has " +
               counted(group.member_count, "member"));
}

std::optional<Offset> offset_of_group(const client::GroupInfo& group, const std::string& topic,
                                      std::uint32_t partition) {
  const auto found = std::ranges::find(group.topics, topic, &client::SubscriptionInfo::topic);
  if (found == group.topics.end() || partition >= found->partitions.size()) return std::nullopt;
  const client::SubscriptionPartitionInfo& info = found->partitions[partition];
  return is_reported(info) && info.has_position
             ? std::optional(info.stray_offset.value_or(info.floor))
             : std::nullopt;
}

// Returns the paths of the topics, after it has checked the position on each of them.
Result<std::vector<std::string>> topics_to_reset(Session& session, const GroupOptions& options,
                                                 const client::GroupInfo& group, client::Start to) {
  std::vector<std::string> topics = options.topics;
  if (topics.empty()) {
    for (const client::SubscriptionInfo& each : group.topics) topics.push_back(each.topic);
  }
  if (topics.empty() || (options.topics.empty() && topics.size() > 1 &&
                         (options.partition || to.kind == client::Start::Kind::kOffset)))
    return fail(ErrorCode::kBadArgument,
                "the group has offsets on " + counted(topics.size(), "topic"),
                "Specify one with --topic.");
  for (std::string& topic : topics) {
    const auto info = session.client.admin().describe_topic(session.full_name(topic));
    if (!info) return std::unexpected(info.error());
    if (Status valid = check_start(*info, to, options.partition); !valid)
      return std::unexpected(valid.error());
    topic = info->topic;
  }
  return topics;
}

// Returns the old and the new offsets as a table or as JSON.
Result<std::string> move_group(Session& session, const client::GroupInfo& group,
                               const std::vector<std::string>& topics, client::GroupReset reset) {
  tools::Table table({"TOPIC", ">PARTITION", ">OLD-OFFSET", ">NEW-OFFSET"});
  Json rows = Json::array();
  for (const std::string& topic : topics) {
    reset.topic = topic;
    const auto moved = session.client.groups().reset(group.name_space, group.id, reset);
    if (!moved && !rows.empty() && !reset.dry_run)
      print_note("only the topics before " + topic + " were reset");
    if (!moved) return std::unexpected(moved.error());
    for (const auto& [partition, offset] : *moved) {
      const auto old = offset_of_group(group, topic, partition);
      table.add(
          {session.short_name(topic), number(partition), old ? number(*old) : "-", number(offset)});
      rows.push_back({{"topic", topic_url(topic)},
                      {"partition", partition},
                      {"old_offset", old ? Json(*old) : Json()},
                      {"offset", offset}});
    }
  }
  if (!session.json()) return table.text();
  return json_line({{"group", group.id},
                    {"namespace", group.name_space},
                    {"dry_run", reset.dry_run},
                    {"partitions", rows}});
}

Outcome print_groups(Session& session, const GroupOptions& options, std::string& note) {
  // Without their namespaces, only the ids of one namespace can be used in other commands.
  auto groups = session.client.groups().list(
      options.names ? session.kafka_namespace() : session.options.name_space, note);
  if (!groups) return std::unexpected(groups.error());
  if (options.names) {
    std::string ids;
    for (const client::GroupInfo& group : *groups) ids += escape_field(group.id) + '\n';
    return print(ids);
  }
  for (client::GroupInfo& group : *groups) {
    if (Status added = session.client.groups().add_lag(group); !added)
      return std::unexpected(added.error());
  }
  if (!session.json()) return print(groups_table(*groups, session.options.wide));
  Json list = Json::array();
  for (const client::GroupInfo& group : *groups) list.push_back(group_json(group, false));
  Json json{{"groups", list}};
  if (!note.empty()) json["note"] = note;
  return print(json_line(json));
}

}  // namespace

Outcome list_groups(Session& session, const GroupOptions& options) {
  std::string note;
  Outcome printed = print_groups(session, options, note);
  if (!printed || note.empty()) return printed;
  // Scripts rely on the status 0 for a complete list.
  print_note(note);
  return tools::kTimedOut;
}

Outcome describe_group(Session& session, const GroupOptions& options) {
  const auto group = group_with_lag(session, options.id);
  if (!group) return std::unexpected(group.error());
  return print(session.json() ? json_line(group_json(*group, true))
                              : group_table(*group, session.options.wide));
}

Outcome reset_group(Session& session, const GroupOptions& options) {
  auto group = group_with_lag(session, options.id);
  if (!group && group.error().code == ErrorCode::kUnknownSubscription && !options.topics.empty()) {
    print_note(
        "the group does not exist, so a reset creates it as a consumer group, unless it has share.* configurations");
    group = client::GroupInfo{};
    group->name_space = session.kafka_namespace();
    group->id = options.id;
  }
  if (!group) return std::unexpected(group.error());
  const client::Start to = options.to.value_or(client::Start::earliest());
  const auto topics = topics_to_reset(session, options, *group, to);
  if (!topics) return std::unexpected(topics.error());
  const auto move = [&](bool dry_run) {
    return move_group(
        session, *group, *topics,
        {{}, to, options.partition ? static_cast<std::int32_t>(*options.partition) : -1, dry_run});
  };
  // This also checks the permissions on all topics before the first one is changed.
  const auto plan = move(true);
  if (!plan) return std::unexpected(plan.error());
  if (options.dry_run) {
    note_dry_run(*group);
    return print(*plan);
  }
  return run_confirmed(session, "This moves the group " + escape_field(options.id) + ":\n" + *plan,
                       [&]() -> Outcome {
                         const auto moved = move(false);
                         return moved ? print(*moved) : std::unexpected(moved.error());
                       });
}

Outcome alter_group(Session& session, const GroupOptions& options) {
  const std::string name_space = session.kafka_namespace();
  const auto group = session.client.groups().describe(name_space, options.id);
  const auto sets_filter = [](const auto& config) {
    return config.first.starts_with("share.filter.") && !config.second.empty();
  };
  const bool filters = std::ranges::any_of(options.configs, sets_filter);
  if (filters && group && group->type != "share")
    return fail(ErrorCode::kBadArgument,
                options.id + " is a consumer group, but only share groups can be filtered",
                "Use a share group or a native subscription.");
  if (Status altered = session.client.groups().alter(name_space, options.id, options.configs);
      !altered)
    return std::unexpected(altered.error());
  if (!group && group.error().code == ErrorCode::kUnknownSubscription)
    print_note(std::string("the group does not exist yet; the configurations will apply ") +
               (filters ? "if share consumers create it" : "when it does"));
  return print(session.json() ? json_line({{"group", options.id},
                                           {"namespace", name_space},
                                           {"configs", options.configs}})
                              : "altered the group " + escape_field(options.id) + '\n');
}

Outcome delete_group(Session& session, const GroupOptions& options) {
  const auto consequences = [&]() -> Result<std::string> {
    const auto group = group_with_lag(session, options.id);
    if (!group) return std::unexpected(group.error());
    if (options.dry_run) note_dry_run(*group);
    if (options.dry_run && session.json()) return json_line(group_json(*group, true));
    return "This permanently deletes the following group and its positions.\n" +
           groups_table({*group}, false);
  };
  if (options.dry_run) {
    const auto text = consequences();
    return text ? print(*text) : std::unexpected(text.error());
  }
  return run_confirmed(session, consequences, [&]() -> Outcome {
    if (Status deleted = session.client.groups().remove(session.kafka_namespace(), options.id);
        !deleted)
      return std::unexpected(deleted.error());
    return print(session.json() ? json_line({{"deleted", options.id},
                                             {"namespace", session.kafka_namespace()}})
                                : "deleted the group " + escape_field(options.id) + '\n');
  });
}

}  // namespace andyx::cli
