#include "server/core/metadata/acl.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <compare>
#include <optional>
#include <tuple>
#include <utility>

#include "protocol/base/limits.h"
#include "server/core/metadata/level_path.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

// A position in the index, which is searched without copying any text.
struct AclPosition {
  std::string_view name_space, principal;
  AclResource resource{};
  AclPattern pattern{};
  std::string_view name;

  static AclPosition of(const Acl& acl) {
    return {acl.name_space, acl.principal, acl.resource, acl.pattern, acl.name};
  }
  auto operator<=>(const AclPosition&) const = default;
};
bool operator<(const Acl& acl, const AclPosition& position) {
  return AclPosition::of(acl) < position;
}

// Calls `visit` with the principals that stand for the subject, and whether their allows apply.
template <typename Visit>
void each_principal(const AclSubject& subject, Visit visit) {
  visit(std::string_view("User:*"), subject.is_in_namespace);
  for (const std::string& user : subject.users) visit(std::string(kAclUserPrefix) + user, true);
  for (const std::string& user : subject.unverified_users)
    visit(std::string(kAclUserPrefix) + user, false);
}

// One address has several spellings in IPv6, including those of a mapped IPv4 address.
std::optional<std::array<std::uint8_t, 16>> ip_address(std::string_view text) {
  const std::string as_ipv6 = (text.contains(':') ? "" : "::ffff:") + std::string(text);
  std::array<std::uint8_t, 16> address{};
  if (inet_pton(AF_INET6, as_ipv6.c_str(), address.data()) != 1) return std::nullopt;
  return address;
}

bool applies_to_host(const Acl& acl, std::string_view host) {
  if (acl.host == kAclWildcard) return true;
  const auto address = ip_address(host);
  return address ? ip_address(acl.host) == address : acl.permission == AclPermission::kDeny;
}

bool applies_to_operation(const Acl& acl, AclOperation operation) {
  using enum AclOperation;
  if (acl.operation == kAll || acl.operation == operation) return true;
  if (acl.permission == AclPermission::kDeny) return false;
  if (operation == kDescribeConfigs) return acl.operation == kAlterConfigs;
  return operation == kDescribe && (acl.operation == kRead || acl.operation == kWrite ||
                                    acl.operation == kDelete || acl.operation == kAlter);
}

bool matches_all_names(const Acl& acl) {
  return acl.pattern == AclPattern::kLiteral && acl.name == kAclWildcard;
}

// Returns whether every name that `inner` matches is also matched by `outer`.
bool includes_pattern(const Acl& outer, const Acl& inner) {
  if (matches_all_names(outer)) return true;
  if (matches_all_names(inner)) return false;
  if (outer.pattern == AclPattern::kPrefixed) return inner.name.starts_with(outer.name);
  return inner.pattern == AclPattern::kLiteral && inner.name == outer.name;
}

Status check_acl_text(std::string_view what, std::string_view text) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; };
  if (!text.empty() && text.size() <= limits::kMaxAclTextBytes &&
      std::ranges::none_of(text, is_control))
    return {};
  return fail(ErrorCode::kBadArgument, "the " + std::string(what) + " of an ACL must have 1 to " +
                                           std::to_string(limits::kMaxAclTextBytes) +
                                           " bytes and no control characters, but is " +
                                           quoted(text));
}

Status check_acl_codes(const Acl& acl) {
  const auto invalid = [](const char* message) { return fail(ErrorCode::kBadArgument, message); };
  if (acl.resource < AclResource::kTopic || acl.resource > AclResource::kTransactionalId)
    return invalid("the resource type of an ACL must be Topic, Group, Cluster or TransactionalId");
  if (acl.pattern != AclPattern::kLiteral && acl.pattern != AclPattern::kPrefixed)
    return invalid("the pattern type of an ACL must be LITERAL or PREFIXED");
  if (acl.operation < AclOperation::kAll || acl.operation > AclOperation::kTwoPhaseCommit)
    return invalid("an ACL must specify an operation");
  if (acl.permission != AclPermission::kAllow && acl.permission != AclPermission::kDeny)
    return invalid("the permission type of an ACL must be ALLOW or DENY");
  return {};
}

}  // namespace

Status check_acl(const Acl& acl) {
  for (const Status& valid :
       {check_namespace(acl.name_space), check_acl_codes(acl),
        check_acl_text("resource name", acl.name), check_acl_text("principal", acl.principal),
        check_acl_text("host", acl.host)}) {
    if (!valid) return valid;
  }
  if (!acl.principal.starts_with(kAclUserPrefix) || acl.principal == kAclUserPrefix) {
    return fail(
        ErrorCode::kBadArgument,
        "the principal of an ACL must be User:NAME or User:*, but is " + quoted(acl.principal));
  }
  if (acl.host != kAclWildcard && !ip_address(acl.host)) {
    return fail(ErrorCode::kBadArgument,
                "the host of an ACL must be one IP address or *, but is " + quoted(acl.host));
  }
  if (acl.resource == AclResource::kCluster && acl.name != kAclClusterName)
    return fail(ErrorCode::kBadArgument, "the name of the Cluster resource must be kafka-cluster");
  if (acl.resource == AclResource::kTopic && acl.name.contains('/')) {
    return fail(ErrorCode::kBadArgument,
                "an ACL cannot name the path " + quoted(acl.name) +
                    ", because it applies only to topics in its own namespace");
  }
  return {};
}

std::string acl_text(const Acl& acl) {
  // Both start with the code 2.
  constexpr std::array kResources = {"Topic", "Group", "Cluster", "TransactionalId"};
  constexpr std::array kOperations = {"All",
                                      "Read",
                                      "Write",
                                      "Create",
                                      "Delete",
                                      "Alter",
                                      "Describe",
                                      "ClusterAction",
                                      "DescribeConfigs",
                                      "AlterConfigs",
                                      "IdempotentWrite",
                                      "CreateTokens",
                                      "DescribeTokens",
                                      "TwoPhaseCommit"};
  return (acl.permission == AclPermission::kAllow ? "allow " : "deny ") + acl.principal + '@' +
         acl.host + ' ' + kOperations.at(std::to_underlying(acl.operation) - 2U) + ' ' +
         kResources.at(std::to_underlying(acl.resource) - 2U) +
         (acl.pattern == AclPattern::kLiteral ? ":LITERAL:" : ":PREFIXED:") + acl.name;
}

bool matches_name(const Acl& acl, std::string_view name) {
  if (acl.pattern == AclPattern::kPrefixed) return name.starts_with(acl.name);
  return acl.name == name || acl.name == kAclWildcard;
}

AclVerdict acl_verdict(const Acls& acls, std::string_view name_space, const AclSubject& subject,
                       AclResource resource, std::string_view name, AclOperation operation) {
  AclVerdict verdict = AclVerdict::kNone;
  // Considers the ACLs from `first` to `last`, inclusive.
  const auto consider = [&](const AclPosition& first, const AclPosition& last, bool may_allow) {
    for (auto it = acls.lower_bound(first); it != acls.end() && AclPosition::of(*it) <= last;
         ++it) {
      if (it->permission == AclPermission::kAllow && !may_allow) continue;
      if (!matches_name(*it, name) || !applies_to_host(*it, subject.host) ||
          !applies_to_operation(*it, operation))
        continue;
      verdict = std::max(
          verdict, it->permission == AclPermission::kDeny ? AclVerdict::kDeny : AclVerdict::kAllow);
    }
  };
  each_principal(subject, [&](std::string_view principal, bool may_allow) {
    const auto at = [&](AclPattern pattern, std::string_view text) {
      return AclPosition{name_space, principal, resource, pattern, text};
    };
    for (const std::string_view literal : {kAclWildcard, name})
      consider(at(AclPattern::kLiteral, literal), at(AclPattern::kLiteral, literal), may_allow);
    // Every prefix of a name sorts between its first character and the name itself.
    consider(at(AclPattern::kPrefixed, name.substr(0, 1)), at(AclPattern::kPrefixed, name),
             may_allow);
  });
  return verdict;
}

bool acls_cover(const Acls& acls, const AclSubject& subject, const Acl& acl) {
  bool allowed = false, denied = false;
  each_principal(subject, [&](std::string_view principal, bool may_allow) {
    const AclPosition first{acl.name_space, principal, acl.resource, AclPattern::kLiteral, {}};
    for (auto it = acls.lower_bound(first); it != acls.end(); ++it) {
      if (std::tie(it->name_space, it->resource) != std::tie(acl.name_space, acl.resource) ||
          it->principal != principal)
        break;
      if (it->permission == AclPermission::kDeny)
        denied = true;
      else if (may_allow && (it->host == kAclWildcard || it->host == acl.host) &&
               applies_to_operation(*it, acl.operation) && includes_pattern(*it, acl))
        allowed = true;
    }
  });
  return allowed && !denied;
}

}  // namespace andyx::server
