// Kafka ACLs: create, delete and list.
#include "server/api/acls.h"
#include "server/broker/session/session.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"
#include "server/native/list_page.h"

namespace andyx::server {
namespace {

bool enforces_acls(const Admission& admitted) {
  return admitted.session().access().authorizes(admitted.image(),
                                                Place::of_namespace(admitted.resource().path));
}

void send_acls(const std::vector<Acl>& acls, bool more, bool enforced, Reply reply) {
  reply.body(protocol::Body::AclReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateAclReply(builder, make_infos(builder, acls), more, enforced);
  });
}

// Changes nothing if one of the ACLs is invalid. The response omits those that needed no change.
template <Action action, typename Change>
void handle_acl_change(Admitted<action> admitted,
                       const flatbuffers::Vector<Made<protocol::AclInfo>>& infos, Change change,
                       Reply reply) {
  if (infos.size() > limits::kMaxAclsPerCommand)
    return reply.error({.code = ErrorCode::kLimitReached,
                        .message = "the request has too many ACLs",
                        .specific_remedy = "Send at most 500 at a time."});
  std::vector<Acl> acls, changed;
  for (const protocol::AclInfo* info : infos) {
    auto acl = read_acl_info(*info);
    if (!acl) return reply.error(acl.error());
    acl->name_space = admitted.resource().path;
    if (const Status valid = check_acl(*acl); !valid) return reply.error(valid.error());
    if ((admitted.image().acls.find(*acl) == nullptr) == (action == Action::kAclCreate))
      changed.push_back(*acl);
    acls.push_back(std::move(*acl));
  }
  const bool enforced = enforces_acls(admitted);
  change(std::move(admitted), std::move(acls),
         [enforced, changed = std::move(changed),
          reply = std::move(reply)](const std::vector<Status>& outcomes) mutable {
           for (const Status& outcome : outcomes) {
             if (!outcome) return reply.error(outcome.error());
           }
           send_acls(changed, false, enforced, std::move(reply));
         });
}

}  // namespace

void handle(Admitted<Action::kAclCreate> admitted, const protocol::AclCreate& body, Reply reply) {
  handle_acl_change(std::move(admitted), *body.acls(), create_acls, std::move(reply));
}

void handle(Admitted<Action::kAclDelete> admitted, const protocol::AclDelete& body, Reply reply) {
  handle_acl_change(std::move(admitted), *body.acls(), delete_acls, std::move(reply));
}

void handle(Admitted<Action::kAclList> admitted, const protocol::AclList& body, Reply reply) {
  auto after = body.after() == nullptr ? Acl{} : read_acl_info(*body.after());
  if (!after) return reply.error(after.error());
  after->name_space = admitted.resource().path;
  std::vector<Acl> page;
  for (const Acl* acl : list_acls(admitted)) {
    if (page.size() == kMaxAclsShown)
      return send_acls(page, true, enforces_acls(admitted), std::move(reply));
    if (*acl > *after) page.push_back(*acl);
  }
  send_acls(page, false, enforces_acls(admitted), std::move(reply));
}

}  // namespace andyx::server
