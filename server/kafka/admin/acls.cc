// CreateAcls, DescribeAcls and DeleteAcls. They concern only the connection's namespace.
#include "server/api/acls.h"

#include <map>
#include <tuple>
#include <utility>

#include "protocol/base/limits.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"

namespace andyx::server::kafka {
namespace {

// The codes that only a filter can have.
constexpr std::int8_t kAnyAclCode = 1, kMatchingPatterns = 2;

// Each filter is compared with every ACL, and each of its matches is listed in the response.
constexpr std::size_t kMaxAclFilters = 1'000;
constexpr std::size_t kMaxAclMatches = 2 * limits::kMaxAclsPerNamespace;

template <typename Code>
std::int8_t acl_code(Code code) {
  return static_cast<std::int8_t>(code);
}

AdminResult<> acl_outcome(const Status& status) {
  if (status) return {};
  return admin_error(status.error(), wire::ErrorCode::kClusterAuthorizationFailed);
}

// An ACL that nothing enforces would only pretend to protect something.
template <Action action>
AdminResult<Admitted<action>> admit_for_acls(Exchange& exchange) {
  Session& session = *exchange.session();
  const std::string& name_space = exchange.name_space();
  auto admitted = admit<action>(session, {.path = name_space, .bytes = exchange.request_bytes()});
  if (!admitted) return admin_error(admitted.error(), wire::ErrorCode::kClusterAuthorizationFailed);
  if (session.access().authorizes(session.image(), Place::of_namespace(name_space)))
    return std::move(*admitted);
  return admin_error(wire::ErrorCode::kSecurityDisabled,
                     "authorization is off for " + name_space +
                         "; enable it with the server option or the setting of that name");
}

// A DescribeAcls request has the same fields as a filter of DeleteAcls.
template <typename Filter>
AdminResult<> check_acl_filter(const Filter& filter) {
  if (filter.resource_type_filter > 0 && filter.pattern_type_filter > 0 && filter.operation > 0 &&
      filter.permission_type > 0)
    return {};
  return admin_error(wire::ErrorCode::kInvalidRequest, "an ACL filter must not contain UNKNOWN");
}

template <typename Filter>
bool matches_acl(const Filter& filter, const Acl& acl) {
  const auto code_matches = [](std::int8_t wanted, auto code) {
    return wanted == kAnyAclCode || wanted == acl_code(code);
  };
  const auto text_matches = [](const auto& wanted, const std::string& text) {
    return !wanted || *wanted == text;
  };
  const bool pattern_matches =
      filter.pattern_type_filter == kMatchingPatterns
          ? !filter.resource_name_filter || matches_name(acl, *filter.resource_name_filter)
          : code_matches(filter.pattern_type_filter, acl.pattern) &&
                text_matches(filter.resource_name_filter, acl.name);
  return pattern_matches && code_matches(filter.resource_type_filter, acl.resource) &&
         text_matches(filter.principal_filter, acl.principal) &&
         text_matches(filter.host_filter, acl.host) &&
         code_matches(filter.operation, acl.operation) &&
         code_matches(filter.permission_type, acl.permission);
}

AdminResult<> fill_acls(Exchange& exchange, const wire::DescribeAclsRequest& request,
                        wire::DescribeAclsResponse& response) {
  const auto admitted = admit_for_acls<Action::kAclList>(exchange);
  if (!admitted) return std::unexpected(admitted.error());
  if (auto valid = check_acl_filter(request); !valid) return valid;
  std::map<std::tuple<AclResource, AclPattern, std::string_view>, std::size_t> positions;
  for (const Acl* acl : list_acls(*admitted)) {
    if (!matches_acl(request, *acl)) continue;
    const auto [position, added] =
        positions.try_emplace({acl->resource, acl->pattern, acl->name}, response.resources.size());
    if (added) {
      response.resources.push_back({.resource_type = acl_code(acl->resource),
                                    .resource_name = acl->name,
                                    .pattern_type = acl_code(acl->pattern)});
    }
    response.resources[position->second].acls.push_back(
        {.principal = acl->principal,
         .host = acl->host,
         .operation = acl_code(acl->operation),
         .permission_type = acl_code(acl->permission)});
  }
  return {};
}

std::unexpected<AdminError> too_many_acls(const std::string& what, std::size_t limit) {
  return admin_error(wire::ErrorCode::kInvalidRequest,
                     "one request can have at most " + std::to_string(limit) + ' ' + what);
}

AdminResult<> start_acl_creation(const ExchangePtr& exchange,
                                 const wire::CreateAclsRequest& request) {
  auto admitted = admit_for_acls<Action::kAclCreate>(*exchange);
  if (!admitted) return std::unexpected(std::move(admitted.error()));
  if (request.creations.size() > limits::kMaxAclsPerNamespace)
    return too_many_acls("ACLs", limits::kMaxAclsPerNamespace);
  std::vector<Acl> acls;
  acls.reserve(request.creations.size());
  for (const auto& creation : request.creations) {
    acls.push_back({.principal = std::string(creation.principal),
                    .resource = static_cast<AclResource>(creation.resource_type),
                    .pattern = static_cast<AclPattern>(creation.resource_pattern_type),
                    .name = std::string(creation.resource_name),
                    .host = std::string(creation.host),
                    .operation = static_cast<AclOperation>(creation.operation),
                    .permission = static_cast<AclPermission>(creation.permission_type)});
  }
  server::create_acls(std::move(*admitted), std::move(acls),
                      [exchange](const std::vector<Status>& outcomes) {
                        wire::CreateAclsResponse response;
                        for (const Status& outcome : outcomes)
                          report_outcome(response.results.emplace_back(), acl_outcome(outcome));
                        exchange->respond(response);
                      });
  return {};
}

AdminResult<> start_acl_deletion(const ExchangePtr& exchange,
                                 const wire::DeleteAclsRequest& request) {
  auto admitted = admit_for_acls<Action::kAclDelete>(*exchange);
  if (!admitted) return std::unexpected(std::move(admitted.error()));
  if (request.filters.size() > kMaxAclFilters) return too_many_acls("filters", kMaxAclFilters);
  const std::vector<const Acl*> all = list_acls(*admitted);
  wire::DeleteAclsResponse response;
  std::vector<Acl> matches;  // in the order in which the response lists them
  for (const auto& filter : request.filters) {
    auto& result = response.filter_results.emplace_back();
    report_outcome(result, check_acl_filter(filter));
    for (const Acl* acl : all) {
      if (!matches_acl(filter, *acl)) continue;
      if (matches.size() == kMaxAclMatches) return too_many_acls("matches", kMaxAclMatches);
      matches.push_back(*acl);
      result.matching_acls.push_back({.resource_type = acl_code(acl->resource),
                                      .resource_name = acl->name,
                                      .pattern_type = acl_code(acl->pattern),
                                      .principal = acl->principal,
                                      .host = acl->host,
                                      .operation = acl_code(acl->operation),
                                      .permission_type = acl_code(acl->permission)});
    }
  }
  server::delete_acls(
      std::move(*admitted), std::move(matches),
      [exchange, response = std::move(response)](const std::vector<Status>& outcomes) mutable {
        auto outcome = outcomes.begin();
        for (auto& result : response.filter_results) {
          for (auto& match : result.matching_acls) {
            const AdminResult<> deleted = acl_outcome(*outcome++);
            report_outcome(match, deleted);
            // confluent-kafka ignores the error of a match, and would report the ACL as deleted.
            if (!deleted) report_outcome(result, deleted);
          }
        }
        exchange->respond(response);
      });
  return {};
}

}  // namespace

void describe_acls(ExchangePtr exchange, wire::DescribeAclsRequest request) {
  wire::DescribeAclsResponse response;
  report_outcome(response, fill_acls(*exchange, request, response));
  exchange->respond(response);
}

void create_acls(ExchangePtr exchange, wire::CreateAclsRequest request) {
  const AdminResult<> started = start_acl_creation(exchange, request);
  if (started) return;
  wire::CreateAclsResponse response;
  response.results.resize(request.creations.size());
  for (auto& result : response.results) report_outcome(result, started);
  exchange->respond(response);
}

void delete_acls(ExchangePtr exchange, wire::DeleteAclsRequest request) {
  const AdminResult<> started = start_acl_deletion(exchange, request);
  if (started) return;
  wire::DeleteAclsResponse response;
  response.filter_results.resize(request.filters.size());
  for (auto& result : response.filter_results) report_outcome(result, started);
  exchange->respond(response);
}

}  // namespace andyx::server::kafka
