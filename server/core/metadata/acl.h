// Access control lists (ACLs) as Kafka defines them. Each ACL belongs to a namespace, which is a
// component, and allows or denies one operation on resources in it. Pure; any thread.
#pragma once

#include <compare>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "server/core/metadata/shared_index.h"

namespace andyx::server {

// The numbers of these four enumerations are Kafka's, and they are stored.
enum class AclResource : std::uint8_t {
  kTopic = 2,
  kGroup = 3,
  kCluster = 4,  // stands for the namespace, never for the whole cluster
  kTransactionalId = 5,
};
enum class AclPattern : std::uint8_t { kLiteral = 3, kPrefixed = 4 };
enum class AclOperation : std::uint8_t {
  kAll = 2,
  kRead = 3,
  kWrite = 4,
  kCreate = 5,
  kDelete = 6,
  kAlter = 7,
  kDescribe = 8,
  kClusterAction = 9,
  kDescribeConfigs = 10,
  kAlterConfigs = 11,
  kIdempotentWrite = 12,
  kCreateTokens = 13,
  kDescribeTokens = 14,
  kTwoPhaseCommit = 15,
};
enum class AclPermission : std::uint8_t { kDeny = 2, kAllow = 3 };

inline constexpr std::string_view kAclWildcard = "*";  // as a literal name, a user or a host
inline constexpr std::string_view kAclUserPrefix = "User:";
inline constexpr std::string_view kAclClusterName = "kafka-cluster";

// The members are in the order of the index, which lets a request find its few ACLs directly.
struct Acl {
  std::string name_space;  // "default/default/default"
  std::string principal;   // "User:alice" or "User:*"
  AclResource resource{};
  AclPattern pattern{};
  std::string name;  // of the resource, or a prefix of it
  std::string host;  // an IP address or "*"
  AclOperation operation{};
  AclPermission permission{};

  auto operator<=>(const Acl&) const = default;
};

struct ByAcl {
  static const Acl& key(const Acl& acl) { return acl; }
};
using Acls = SharedIndex<Acl, ByAcl>;

std::uint64_t hash_content(const Acl& acl);

// Returns kBadArgument or kBadName if the ACL cannot be stored.
Status check_acl(const Acl& acl);

// Describes a valid ACL for the audit log: "allow User:alice@* Read Topic:LITERAL:orders".
std::string acl_text(const Acl& acl);

// Returns whether the ACL's pattern matches the resource `name`.
bool matches_name(const Acl& acl, std::string_view name);

// Who sends a request.
struct AclSubject {
  std::span<const std::string> users;  // the principal's names, without "User:"
  // The client's IP address. If it is empty, the address is unknown: every deny applies whatever
  // its host, and only an allow for all hosts does.
  std::string_view host;
  // Whether an allow for User:* applies. A deny for User:* applies to everyone.
  bool is_in_namespace = true;
  std::span<const std::string> unverified_users{};  // further names, to which only denies apply
};

// In the order of precedence, so that std::max() combines two verdicts.
enum class AclVerdict : std::uint8_t { kNone, kAllow, kDeny };

// Returns what the ACLs of `name_space` say about one operation on one resource. As in Kafka, an
// allow for Read, Write, Delete or Alter also allows Describe, and one for AlterConfigs also allows
// DescribeConfigs. Only an ACL for All matches the operation kAll.
AclVerdict acl_verdict(const Acls& acls, std::string_view name_space, const AclSubject& subject,
                       AclResource resource, std::string_view name, AclOperation operation);

// Returns whether the subject's own ACLs allow everything that `acl` is about, so that it gains
// nothing by creating or deleting `acl`. Any deny for that type of resource makes this false.
bool acls_cover(const Acls& acls, const AclSubject& subject, const Acl& acl);

}  // namespace andyx::server
