#include "server/api/acls.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "protocol/base/limits.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/follow.h"

namespace andyx::server {
namespace {

template <typename AclCommand>
void change_acls(const Admission& admitted, Action action, std::vector<Acl> acls, AclsDone done) {
  Session& session = admitted.session();
  CoreLoop& here = admitted.loop();
  const auto outcomes = std::make_shared<std::vector<Status>>(acls.size());
  std::vector<std::size_t> accepted;
  for (std::size_t i = 0; i < acls.size(); ++i) {
    Acl& acl = acls[i];
    Status& outcome = (*outcomes)[i];
    acl.name_space = admitted.resource().path;
    outcome = check_acl(acl);
    if (!outcome) continue;
    outcome = session.access().check_acl_change(session, acl);
    tell_audit(session, rule_of(action).name, acl.name_space, outcome, acl_text(acl));
    if (outcome) accepted.push_back(i);
  }

  const auto pending = std::make_shared<OnLastRelease>(
      here, [outcomes, done = std::move(done)]() mutable { done(std::move(*outcomes)); });
  for (std::size_t first = 0; first < accepted.size(); first += limits::kMaxAclsPerCommand) {
    const std::size_t end = std::min(first + limits::kMaxAclsPerCommand, accepted.size());
    std::vector<std::size_t> batch(accepted.data() + first, accepted.data() + end);
    AclCommand command;
    for (const std::size_t i : batch) command.acls.push_back(std::move(acls[i]));
    propose(here, std::move(command),
            [outcomes, pending, batch = std::move(batch)](const Status& status) {
              for (const std::size_t i : batch) (*outcomes)[i] = status;
            });
  }
}

// Looks up the given user names and the wildcard in each namespace that has ACLs.
template <typename IsShown>
std::vector<Acl> acls_naming(const Acls& all, std::vector<std::string> names, std::size_t limit,
                             IsShown is_shown) {
  std::vector<Acl> found;
  names.emplace_back(kAclWildcard);
  for (auto first = all.begin(); first != all.end();
       first = all.lower_bound(Acl{.name_space = first->name_space + '\0'})) {
    for (const std::string& name : names) {
      const Acl wanted{.name_space = first->name_space,
                       .principal = std::string(kAclUserPrefix) + name};
      for (auto it = all.lower_bound(wanted);
           it != all.end() && it->name_space == wanted.name_space &&
           it->principal == wanted.principal;
           ++it) {
        if (found.size() == limit) return found;
        if (!is_shown(wanted.name_space, name)) break;
        found.push_back(*it);
      }
    }
  }
  return found;
}

std::vector<const Acl*> acls_of_namespace(const Admission& admitted) {
  const Acls& all = admitted.image().acls;
  const Acl first{.name_space = std::string(admitted.resource().path)};
  std::vector<const Acl*> found;
  for (auto it = all.lower_bound(first); it != all.end() && it->name_space == first.name_space;
       ++it)
    found.push_back(&*it);
  return found;
}

}  // namespace

void create_acls(Admitted<Action::kAclCreate> admitted, std::vector<Acl> acls, AclsDone done) {
  change_acls<CreateAclsCommand>(admitted, Action::kAclCreate, std::move(acls), std::move(done));
}

void delete_acls(Admitted<Action::kAclDelete> admitted, std::vector<Acl> acls, AclsDone done) {
  change_acls<DeleteAclsCommand>(admitted, Action::kAclDelete, std::move(acls), std::move(done));
}

std::vector<const Acl*> list_acls(const Admitted<Action::kAclList>& admitted) {
  return acls_of_namespace(admitted);
}

std::vector<const Acl*> list_acls(const Admitted<Action::kAclDelete>& admitted) {
  return acls_of_namespace(admitted);
}

std::vector<AclNamespace> list_acl_namespaces(Admitted<Action::kLevelList> admitted) {
  std::vector<AclNamespace> found;
  for (const Acl& acl : admitted.image().acls) {
    if (found.empty() || found.back().path != acl.name_space) found.push_back({acl.name_space});
    ++found.back().acl_count;
  }
  Session& session = admitted.session();
  std::erase_if(found, [&](const AclNamespace& one) {
    return !session.access().permits(session, permission_for(Action::kAclList),
                                     Place::of_namespace(one.path));
  });
  return found;
}

std::vector<Acl> own_acls(const Session& session) {
  if (!session.identity() || session.identity() == local_administrator()) return {};
  return acls_naming(session.image().acls, acl_names(session), kMaxAclsShown,
                     [&session](std::string_view name_space, std::string_view name) {
                       return is_acl_principal(session, name_space, name);
                     });
}

std::vector<Acl> acls_of_user(Session& session, const IdentitySpec& user, std::size_t limit) {
  return acls_naming(session.image().acls, {user.name}, limit,
                     [&](std::string_view name_space, std::string_view name) {
                       return (name != kAclWildcard || user.kafka_namespace == name_space ||
                               sees(user.grants, name_space)) &&
                              session.access().permits(session, permission_for(Action::kAclList),
                                                       Place::of_namespace(name_space));
                     });
}

}  // namespace andyx::server
