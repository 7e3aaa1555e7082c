#include <algorithm>
#include <tuple>

#include "andyx/client.h"
#include "andyx/groups.h"
#include "clients/cpp/src/ask.h"

namespace andyx::client {
namespace {

Status check_group_request(const std::string& name_space, const std::string& id) {
  if (id.empty())
    return fail(ErrorCode::kBadName, "the group id is empty", "Specify the consumer's group.id.");
  return check_namespace(name_space);
}

// Accepts a partial page only if `note` is not null.
Result<Page<GroupInfo>> ask_groups(ClientImpl& client, const std::string& name_space,
                                   const std::string& id, const GroupInfo& after, std::string* note,
                                   bool configured = false) {
  return ask<Page<GroupInfo>>(client, 0,
                              request(protocol::CreateKafkaGroupList, name_space, id,
                                      after.name_space, after.id, note != nullptr, configured),
                              Repeat::kYes, [note](const ReplyFrame& reply) {
                                const auto* body = reply.frame->body_as_KafkaGroupReply();
                                if (note != nullptr && note->empty() && body != nullptr)
                                  *note = flatbuffers::GetString(body->note());
                                return page_of(body, &protocol::KafkaGroupReply::groups,
                                               group_info);
                              });
}

Result<std::vector<GroupInfo>> ask_all_groups(ClientImpl& client, const std::string& name_space,
                                              std::string* note, bool configured = false) {
  std::vector<GroupInfo> all;
  for (bool more = true; more;) {
    auto page = ask_groups(client, name_space, {}, all.empty() ? GroupInfo{} : all.back(), note,
                           configured);
    if (!page) return std::unexpected(page.error());
    more = page->more && !page->entries.empty();
    std::ranges::move(page->entries, std::back_inserter(all));
  }
  std::ranges::sort(all, {},
                    [](const GroupInfo& group) { return std::tie(group.name_space, group.id); });
  return all;
}

}  // namespace

GroupInfo group_info(const protocol::KafkaGroupInfo& in) {
  using flatbuffers::GetString;
  const auto member = [](const protocol::KafkaGroupMember& each) {
    return GroupMember{GetString(each.member_id()), GetString(each.instance_id()),
                       GetString(each.client_id()), GetString(each.host()), each.partition_count()};
  };
  GroupInfo group{GetString(in.name_space()),
                  GetString(in.id()),
                  GetString(in.type()),
                  GetString(in.state()),
                  in.member_count(),
                  values(in.members(), member),
                  {},
                  {}};
  const auto to_text = [](const flatbuffers::String& each) { return each.str(); };
  const auto topics = values(in.topics(), to_text);
  const auto names = values(in.subscriptions(), to_text);
  group.topics.resize(std::min(topics.size(), names.size()));
  for (std::size_t i = 0; i < group.topics.size(); ++i) {
    group.topics[i].topic = topics[i];
    group.topics[i].name = names[i];
  }
  for (const std::string& config : values(in.configs(), to_text))
    group.configs[config.substr(0, config.find('='))] = config.substr(config.find('=') + 1);
  return group;
}

Groups Client::groups() { return Groups(impl_); }

Result<std::vector<GroupInfo>> Groups::list(const std::string& name_space) {
  return ask_all_groups(*impl_, name_space, nullptr);
}

Result<std::vector<GroupInfo>> Groups::list(const std::string& name_space, std::string& note) {
  note.clear();
  return ask_all_groups(*impl_, name_space, &note);
}

Result<std::vector<GroupInfo>> Groups::list_configured(const std::string& name_space) {
  auto groups = ask_all_groups(*impl_, name_space, nullptr, true);
  if (groups) std::erase_if(*groups, [](const GroupInfo& group) { return group.configs.empty(); });
  return groups;
}

Result<GroupInfo> Groups::describe(const std::string& name_space, const std::string& id) {
  if (auto possible = check_group_request(name_space, id); !possible)
    return std::unexpected(possible.error());
  auto page = ask_groups(*impl_, name_space, id, {}, nullptr);
  if (!page) return std::unexpected(page.error());
  if (!page->entries.empty()) return std::move(page->entries.front());
  return fail(ErrorCode::kUnknownSubscription, name_space + " has no group named " + id,
              "Check its id and its namespace with andyx-cli group list.");
}

Status Groups::add_lag(GroupInfo& group) {
  for (const SubscriptionInfo& named : std::exchange(group.topics, {})) {
    auto described = Admin(impl_).describe_subscription(named.topic, named.name);
    if (described)
      group.topics.push_back(std::move(*described));
    else if (const ErrorCode code = described.error().code;
             code != ErrorCode::kUnknownSubscription && code != ErrorCode::kUnknownTopic)
      return std::unexpected(described.error());
  }
  return {};
}

Result<std::map<std::uint32_t, Offset>> Groups::reset(const std::string& name_space,
                                                      const std::string& id,
                                                      const GroupReset& reset) {
  using Offsets = std::map<std::uint32_t, Offset>;
  if (auto possible = check_group_request(name_space, id); !possible)
    return std::unexpected(possible.error());
  return ask<Offsets>(
      *impl_, 0,
      request(protocol::CreateKafkaGroupReset, name_space, id, reset.topic, start_of(reset.to),
              reset.partition, reset.dry_run),
      reset.dry_run ? Repeat::kYes : Repeat::kNo, [](const ReplyFrame& reply) -> Result<Offsets> {
        const auto* body = reply.frame->body_as_KafkaGroupResetReply();
        if (body == nullptr) return unexpected_response("a reset of a group");
        const auto partitions = values(body->partitions());
        const auto offsets = values(body->offsets());
        Offsets moved;
        for (std::size_t i = 0; i < std::min(partitions.size(), offsets.size()); ++i)
          moved[partitions[i]] = offsets[i];
        return moved;
      });
}

Status Groups::remove(const std::string& name_space, const std::string& id) {
  if (auto possible = check_group_request(name_space, id); !possible) return possible;
  return ask_done(*impl_, request(protocol::CreateKafkaGroupDelete, name_space, id), Repeat::kNo);
}

Status Groups::alter(const std::string& name_space, const std::string& id,
                     const std::map<std::string, std::string>& configs) {
  if (auto possible = check_group_request(name_space, id); !possible) return possible;
  const auto fill = [=](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::Setting>> settings;
    settings.reserve(configs.size());
    for (const auto& [key, value] : configs)
      settings.push_back(
          protocol::CreateSetting(builder, builder.CreateString(key), builder.CreateString(value)));
    return body_of(
        protocol::Body::KafkaGroupAlter,
        protocol::CreateKafkaGroupAlter(builder, builder.CreateString(name_space),
                                        builder.CreateString(id), builder.CreateVector(settings)));
  };
  return ask_done(*impl_, fill, Repeat::kYes);
}

}  // namespace andyx::client
