#include "server/kafka/admin/group_configs.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "server/api/group_requests.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_settings.h"
#include "server/kafka/admin/config_keys.h"
#include "server/kafka/errors.h"

namespace andyx::server::kafka {
namespace {

using GroupValues = std::map<std::string, std::string>;

template <Action action>
AdminResult<Admitted<action>> admit_group_configs(Exchange& exchange, std::string_view group,
                                                  Settings audited = {}) {
  if (group.empty() || group.size() > limits::kMaxGroupIdBytes) {
    return admin_error(wire::ErrorCode::kInvalidRequest,
                       fmt::format("a group id must have 1 to {} bytes", limits::kMaxGroupIdBytes));
  }
  auto admitted =
      admit<action>(*exchange.session(),
                    {.path = exchange.name_space(), .name = group, .settings = std::move(audited)});
  if (!admitted) return admin_error(admitted.error(), wire::ErrorCode::kGroupAuthorizationFailed);
  return std::move(*admitted);
}

GroupValues own_group_values(const Exchange& exchange, std::string_view group) {
  return group_config_values(exchange.loop().image().group_configs,
                             {exchange.name_space(), std::string(group)});
}

ConfigType group_config_type(const GroupSettingKey& key) {
  if (key.type == GroupSettingKey::Type::kNumber) return ConfigType::kInt;
  return key.type == GroupSettingKey::Type::kBoolean ? ConfigType::kBoolean : ConfigType::kString;
}

Status edit_group_values(GroupValues& values, const ConfigEdit& edit) {
  const std::string name(edit.name);
  const auto keys = group_setting_keys();
  const auto key = std::ranges::find(keys, edit.name, &GroupSettingKey::name);
  if (key == keys.end())
    return fail(ErrorCode::kBadArgument, "there is no group configuration " + server::quoted(name));
  if (edit.operation == ConfigOperation::kDelete) {
    values.erase(name);
    return {};
  }
  if (edit.operation != ConfigOperation::kSet || !edit.value)
    return fail(ErrorCode::kBadArgument, name + " can only be set to a value or deleted");
  if (key->type == GroupSettingKey::Type::kFilter)
    values[name] = *edit.value;
  else
    values[name] = config_list_text(config_list_items(*edit.value));  // without blanks
  return {};
}

}  // namespace

AdminResult<std::vector<ConfigEntry>> group_configs(Exchange& exchange, std::string_view group) {
  if (auto admitted = admit_group_configs<Action::kGroupConfigShow>(exchange, group); !admitted)
    return std::unexpected(std::move(admitted.error()));
  const GroupValues own = own_group_values(exchange, group);
  std::vector<ConfigEntry> entries;
  for (const GroupSettingKey& key : group_setting_keys()) {
    ConfigEntry entry{key.name, group_config_type(key), key.documentation, {}};
    if (const auto found = own.find(std::string(key.name)); found != own.end())
      entry.values.push_back({key.name, found->second, ConfigSource::kGroup});
    // Kafka does not have these keys.
    if (key.type == GroupSettingKey::Type::kFilter && entry.values.empty()) continue;
    entry.values.push_back({key.name, std::string(key.default_value), ConfigSource::kDefault});
    entries.push_back(std::move(entry));
  }
  return entries;
}

AdminResult<> alter_group_configs(Exchange& exchange, std::string_view group, ConfigEdits request,
                                  StatusDone done) {
  auto admitted =
      admit_group_configs<Action::kGroupConfigSet>(exchange, group, std::move(request.audited));
  if (!admitted) return std::unexpected(std::move(admitted.error()));
  const GroupValues before = own_group_values(exchange, group);
  GroupValues after = request.replaces_all ? GroupValues{} : before;
  for (const ConfigEdit& edit : request.edits) {
    if (const Status edited = edit_group_values(after, edit); !edited)
      return admin_error(wire::ErrorCode::kInvalidConfig, edited.error().message);
  }
  if (const Status valid = check_group_settings(after); !valid)
    return admin_error(wire::ErrorCode::kInvalidConfig, valid.error().message);

  // Only the keys of the request are sent, so that concurrent changes of other keys survive.
  GroupValues changed;
  if (request.replaces_all) {
    for (const auto& [name, value] : before) changed[name];
  }
  for (const ConfigEdit& edit : request.edits) {
    const std::string name(edit.name);
    changed[name] = after[name];
  }
  if (request.validate_only || changed.empty())
    done({});
  else
    configure_group(std::move(*admitted), {changed.begin(), changed.end()}, std::move(done));
  return {};
}

}  // namespace andyx::server::kafka
