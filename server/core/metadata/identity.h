// A user or a token: what proves who it is, and what it may do where. Values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/auth/scram.h"
#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "server/core/metadata/quotas.h"

namespace andyx::server {

// Bits of Grant::roles. Who may administer may do the rest, too.
namespace role {
inline constexpr std::uint8_t kAdmin = 1;
inline constexpr std::uint8_t kProduce = 2;
inline constexpr std::uint8_t kConsume = 4;
inline constexpr std::uint8_t kMonitor = 8;  // metrics and status, without access to messages
inline constexpr std::uint8_t kAll = kAdmin | kProduce | kConsume;
// Neither allows nor restricts anything. It keeps a user that has lost its last grant with the
// administrators of that resource, and disappears with the next grant.
inline constexpr std::uint8_t kPlaceholder = 64;
// In a change: the place is not mentioned any more.
inline constexpr std::uint8_t kRemoved = 128;
}  // namespace role

// `place`: "*" is the cluster; "shop", "shop/orders", … a level or topic with all below it; with a
// `*` at its end all whose names begin so, with what is below them.
struct Grant {
  std::string place;
  std::uint8_t roles = 0;  // 0: nothing is allowed there
  std::uint8_t permissions() const { return roles == role::kPlaceholder ? 0 : roles; }
  bool operator==(const Grant&) const = default;
};
using Grants = std::vector<Grant>;

struct IdentitySpec {
  std::string name;
  bool token = false;
  auth::Verifier verifier;  // none: known by its certificate
  Grants grants;            // one for each place
  std::string description;
  TimeUs expires_us = 0;               // 0: never
  std::string producer, subscription;  // the only ones that it may use; empty: any
  Quotas quotas;
  auth::Verifier verifier_sha512{};  // of the same password, for SCRAM-SHA-512; may be none
  std::string kafka_namespace{};     // of its Kafka connections; empty: that of the listener

  bool operator==(const IdentitySpec&) const = default;
};

struct Identity {
  TimeUs created_us = 0;
  IdentitySpec spec;
};

struct ByIdentityName {
  static std::string_view key(const Identity& identity) { return identity.spec.name; }
};

// The one setting of a user or token that is not a quota.
inline constexpr std::string_view kKafkaNamespaceSetting = "kafka-namespace";

// Changes the quotas and the Kafka namespace. An empty value removes a setting. Returns
// kBadArgument or kBadName, and leaves `spec` unchanged, if a key or a value is invalid.
Status change_user_settings(IdentitySpec& spec,
                            std::vector<std::pair<std::string, std::string>> changes);

// kBadName, kBadArgument.
Status check_identity_name(std::string_view name);
Status check_place(std::string_view place);
// Returns kLimitReached if there are more grants than a user or token can have.
Status check_grant_count(const Grants& grants);

std::string roles_text(std::uint8_t roles);  // "produce+consume", "nothing", "removed"
// The roles that the nearest grant gives at a place, admin as all of them. "" is the cluster as a
// whole.
std::uint8_t roles_at(const Grants& grants, std::string_view place);
// Whether a place may be administered with all below it: no nearer grant takes a part away.
bool administers(const Grants& grants, std::string_view place);
// Whether something is allowed there, or anywhere below.
bool sees(const Grants& grants, std::string_view place);

// Returns whether the namespace is the user's own, or the user has a permission in it.
bool works_in(const IdentitySpec& user, std::string_view name_space);

// Returns the resources that a user or token belongs to, all of which an administrator needs in
// order to change it. They are those of its grants, and its Kafka namespace unless a grant overlaps
// that. A user that has neither belongs to the cluster, so the result is never empty.
Grants owning_resources(const IdentitySpec& user);

// Returns `grants` after `changes` have replaced or removed those on the same resources.
Grants changed_grants(Grants grants, const Grants& changes);

}  // namespace andyx::server
