// DescribeClientQuotas and AlterClientQuotas.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "server/api/operate.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_limits.h"
#include "server/core/metadata/client_quotas.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"

namespace andyx::server::kafka {
namespace {

using QuotaChange = wire::AlterClientQuotasRequest::EntryData;

constexpr std::int8_t kMatchQuotaName = 0, kMatchQuotaDefault = 1, kMatchAnyQuota = 2;

std::unexpected<AdminError> invalid_quota(std::string message) {
  return admin_error(wire::ErrorCode::kInvalidRequest, std::move(message));
}

std::string entity_part(std::optional<std::string_view> name) {
  return name ? QuotaEntity::kNamed + std::string(*name) : QuotaEntity::kDefault;
}

AdminResult<> check_quota_filter(const wire::DescribeClientQuotasRequest& request) {
  std::set<std::string_view> unused{"user", "client-id", "ip"};
  for (const auto& [type, match_type, name] : request.components) {
    if (unused.erase(type) == 0)
      return invalid_quota("the entity type " + server::quoted(type) + " is unknown or repeated");
    if (name ? match_type != kMatchQuotaName
             : match_type != kMatchQuotaDefault && match_type != kMatchAnyQuota)
      return invalid_quota("a filter must have a name if, and only if, it matches exactly");
  }
  return {};
}

bool matches_quota_filter(const wire::DescribeClientQuotasRequest& request,
                          const QuotaEntity& entity) {
  const std::size_t parts = entity.user.empty() || entity.client_id.empty() ? 1 : 2;
  return (!request.strict || request.components.size() == parts) &&
         std::ranges::all_of(request.components, [&](const auto& filter) {
           const std::string& part = filter.entity_type == "user" ? entity.user : entity.client_id;
           return filter.entity_type != "ip" && !part.empty() &&
                  (filter.match_type == kMatchAnyQuota || part == entity_part(filter.match));
         });
}

bool shows_quota(const Session& session, const QuotaEntity& entity) {
  if (session.access().shows_all_quotas(session)) return true;
  const auto user = entity.user.empty()
                        ? nullptr
                        : session.image().identities.find(std::string_view(entity.user).substr(1));
  return user && session.access().shows(session, *user);
}

AdminResult<SetClientQuotasCommand> quota_command_of(const QuotaChange& change) {
  SetClientQuotasCommand command;
  for (const auto& [type, name] : change.entity) {
    if (type != "user" && type != "client-id")
      return invalid_quota("Andy X has quotas only for the entity types user and client-id");
    if (!std::exchange(type == "user" ? command.user : command.client_id, entity_part(name))
             .empty())
      return invalid_quota("an entity type is repeated");
    if (name && name->size() > limits::kMaxGroupIdBytes)
      return invalid_quota("the name of the entity is too long");
  }
  if (change.entity.empty()) return invalid_quota("the entity is empty");
  std::set<std::string_view> seen;
  for (const auto& [name, value, removes] : change.ops) {
    const auto* key = std::ranges::find(kClientQuotaKeys, name, &ClientQuotaKey::name);
    if (!seen.insert(name).second) return invalid_quota(server::quoted(name) + " is repeated");
    if (key == kClientQuotaKeys.end()) {
      if (removes) continue;
      return invalid_quota("Andy X has no quota " + server::quoted(name) +
                           "; use producer_byte_rate, consumer_byte_rate or request_percentage");
    }
    if (!removes && (!std::isfinite(value) || value <= 0 ||
                     (key->is_byte_rate() && value != std::floor(value))))
      return invalid_quota(fmt::format("{} must be a positive {}number, but is {}", name,
                                       key->is_byte_rate() ? "whole " : "", value));
    command.values.emplace_back(name, removes ? "" : fmt::to_string(value));
  }
  return command;
}

}  // namespace

void describe_client_quotas(const ExchangePtr& exchange,
                            const wire::DescribeClientQuotasRequest& request) {
  Session& session = *exchange->session();
  wire::DescribeClientQuotasResponse response;
  const AdminResult<> admitted = cluster_outcome(admit<Action::kUserList>(session));
  report_outcome(response, admitted ? check_quota_filter(request) : admitted);
  if (response.error_code != wire::ErrorCode::kNone) return exchange->respond(response);
  auto& entries = response.entries.emplace();
  for (const auto& [entity, values] : list_client_quotas(session.image())) {
    if (!matches_quota_filter(request, entity) || !shows_quota(session, entity)) continue;
    auto& entry = entries.emplace_back();
    for (const auto& [type, part] :
         {std::pair("user", entity.user), std::pair("client-id", entity.client_id)}) {
      if (!part.empty())
        entry.entity.push_back(
            {type, part == QuotaEntity::kDefault ? std::nullopt : std::optional(part.substr(1))});
    }
    for (const auto& [name, value] : values) entry.values.push_back({name, value});
  }
  exchange->respond(response);
}

void alter_client_quotas(const ExchangePtr& exchange,
                         const wire::AlterClientQuotasRequest& request) {
  const auto response = respond_when_released<wire::AlterClientQuotasResponse>(exchange);
  response->entries.reserve(request.entries.size());
  CommandList<SetClientQuotasCommand> commands;
  Settings audited;
  for (const QuotaChange& change : request.entries) {
    auto& result = response->entries.emplace_back();
    for (const auto& [type, name] : change.entity)
      result.entity.push_back({std::string(type), std::optional<std::string>(name)});
    auto command = quota_command_of(change);
    report_outcome(result, command);
    if (!command || request.validate_only) continue;
    if (audited.size() < limits::kMaxKafkaConfigs) {
      for (const auto& [type, name] : change.entity)
        audited.emplace_back(type, name.value_or("<default>"));
      audited.insert(audited.end(), command->values.begin(), command->values.end());
    }
    result.error_code = wire::ErrorCode::kRequestTimedOut;
    commands.emplace_back(std::move(*command),
                          [response, &result](const Status& set) { report_outcome(result, set); });
  }
  const auto admitted = admit<Action::kSettingsSet>(
      *exchange->session(), {.path = kClusterPath, .settings = std::move(audited)});
  if (admitted) return set_client_quotas(*admitted, std::move(commands));
  for (auto& result : response->entries) report_outcome(result, cluster_outcome(admitted));
}

}  // namespace andyx::server::kafka
