#include "server/api/delegation.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "protocol/auth/dead_letter_topic.h"
#include "server/broker/session/dead_letter_access.h"

namespace andyx::server {
namespace {

// Returns the roles that give the operation of `deny` if they are granted on a topic.
std::uint8_t roles_restricted_by(const Acl& deny) {
  using enum AclOperation;
  const AclOperation operation = deny.operation;
  if (deny.resource == AclResource::kCluster)
    return operation == kAll || operation == kCreate ? role::kProduce : 0;
  if (operation == kAll || operation == kDescribe || operation == kDescribeConfigs)
    return role::kAll | role::kMonitor;
  if (operation == kRead) return role::kConsume;
  if (operation == kWrite || operation == kCreate) return role::kProduce;
  return deny.resource == AclResource::kTopic ? role::kAdmin : 0;
}

std::vector<const Acl*> acls_of_user(const Image& image, const std::string& name_space,
                                     std::string_view user, AclPermission permission) {
  const Acl first{.name_space = name_space, .principal = std::string(kAclUserPrefix).append(user)};
  std::vector<const Acl*> found;
  for (auto it = image.acls.lower_bound(first);
       it != image.acls.end() && it->name_space == name_space && it->principal == first.principal;
       ++it) {
    if (it->permission == permission) found.push_back(&*it);
  }
  return found;
}

// What a user's grants give on the topics of one namespace. Two patterns overlap only if one
// contains the other, so it is enough to try the name of each grant and the name of the deny.
class GrantedTopics {
 public:
  GrantedTopics(const Image& image, const Grants& grants, const std::string& name_space)
      : image_(image), grants_(grants), prefix_(name_space + '/') {
    for (const Grant& grant : grants) {
      if (!grant.place.starts_with(prefix_)) continue;
      const std::string named = grant.place.substr(0, grant.place.find('*'));
      for (const std::string& path : {grant.place, named, dead_letter_topic(named)}) add(path);
    }
  }

  bool conflict_with(const Acl& deny) const {
    const std::uint8_t restricted = roles_restricted_by(deny);
    // A grant on any topic gives access to all groups and transactional ids of its namespace.
    const bool is_topic = deny.resource == AclResource::kTopic;
    for (const auto& [name, roles] : samples_) {
      if ((roles & restricted) != 0 && (!is_topic || matches_name(deny, name))) return true;
    }
    if (!is_topic) return false;
    const std::string path = prefix_ + deny.name;
    return (roles_on(path) & restricted) != 0 ||
           (deny.pattern == AclPattern::kPrefixed && (roles_on(path + '*') & restricted) != 0);
  }

 private:
  std::uint8_t roles_on(std::string_view path) const {
    const auto effective = permission_path(image_, grants_, path);
    return effective ? roles_at(grants_, *effective) : 0;
  }

  // A dead-letter topic is also subject to the denies of its source.
  void add(const std::string& path) {
    const std::uint8_t roles = roles_on(path);
    for (std::optional<std::string> topic(path); topic; topic = dead_letter_source(image_, *topic))
      samples_.emplace(topic->substr(prefix_.size()), roles);
  }

  const Image& image_;
  const Grants& grants_;
  const std::string prefix_;
  std::set<std::pair<std::string, std::uint8_t>> samples_;  // names and roles, a few per grant
};

bool has_same_deny(const Image& image, const IdentitySpec& user, Acl deny) {
  deny.principal = std::string(kAclUserPrefix) + user.name;
  return image.acls.find(deny) != nullptr;
}

}  // namespace

const Acl* find_escaped_deny(const Image& image, std::span<const std::string> names,
                             const Grants& grants, const IdentitySpec& user) {
  // Only grants on topics matter, because wider ones require an administrator of whole namespaces.
  std::set<std::string> name_spaces;
  for (const Grant& grant : user.grants) {
    if (std::ranges::count(grant.place, '/') == 3)
      name_spaces.insert(grant.place.substr(0, grant.place.rfind('/')));
  }
  for (const std::string& name_space : name_spaces) {
    if (may_grant(image, grants, name_space)) continue;
    const GrantedTopics granted(image, user.grants, name_space);
    // Comparing every deny with every allow would be quadratic, so any allow for User:* counts.
    const bool gains_allows =
        works_in(user, name_space) &&
        !acls_of_user(image, name_space, kAclWildcard, AclPermission::kAllow).empty();
    for (const std::string& name : names) {
      for (const Acl* deny : acls_of_user(image, name_space, name, AclPermission::kDeny)) {
        if ((gains_allows || granted.conflict_with(*deny)) && !has_same_deny(image, user, *deny))
          return deny;
      }
    }
  }
  return nullptr;
}

}  // namespace andyx::server
