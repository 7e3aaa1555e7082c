#include "server/api/acls.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "protocol/base/limits.h"
#include "server/broker/follow.h"
#include "server/broker/routing.h"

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

}  // namespace andyx::server
