// Creating and deleting ACLs.
#include <algorithm>
#include <map>
#include <set>

#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

std::size_t count_acls(const Image& image, const std::string& name_space) {
  std::size_t count = 0;
  for (auto it = image.acls.lower_bound(Acl{.name_space = name_space});
       it != image.acls.end() && it->name_space == name_space; ++it)
    ++count;
  return count;
}

Status check_acl_room(const Image& image, const std::set<Acl>& added) {
  const auto full = [](const std::string& what, std::size_t limit) {
    return fail(ErrorCode::kLimitReached,
                what + " cannot have more than " + std::to_string(limit) + " ACLs",
                "Delete ACLs that are no longer needed, or use prefixed patterns.");
  };
  if (image.acls.size() + added.size() > limits::kMaxAcls)
    return full("the cluster", limits::kMaxAcls);
  std::map<std::string, std::size_t> counts;
  for (const Acl& acl : added) ++counts[acl.name_space];
  for (const auto& [name_space, count] : counts) {
    if (count_acls(image, name_space) + count > limits::kMaxAclsPerNamespace)
      return full("the namespace " + name_space, limits::kMaxAclsPerNamespace);
  }
  return {};
}

}  // namespace

Outcome CreateAclsCommand::apply(Image& image, TimeUs) const {
  std::set<Acl> added;
  for (const Acl& acl : acls) {
    if (auto status = check_acl(acl); !status) return {.status = status};
    if (!image.acls.find(acl)) added.insert(acl);
  }
  if (auto status = check_acl_room(image, added); !status) return {.status = status};
  for (const Acl& acl : added) image.acls.put(std::make_shared<const Acl>(acl));
  return {};
}

Outcome DeleteAclsCommand::apply(Image& image, TimeUs) const {
  for (const Acl& acl : acls) {
    if (image.acls.find(acl)) image.acls.erase(acl);
  }
  return {};
}

void forget_acls(Image& image, const LevelPath& gone) {
  const Acls before = image.acls;
  for (auto it = before.lower_bound(Acl{.name_space = gone.path});
       it != before.end() && it->name_space.starts_with(gone.path); ++it) {
    const bool inside = it->name_space == gone.path || it->name_space[gone.path.size()] == '/';
    if (inside && it->permission == AclPermission::kAllow) image.acls.erase(*it);
  }
}

}  // namespace andyx::server
