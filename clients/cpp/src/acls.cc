#include "andyx/acls.h"
#include "andyx/client.h"
#include "clients/cpp/src/ask.h"

namespace andyx::client {
namespace {

flatbuffers::Offset<protocol::AclInfo> write_acl(flatbuffers::FlatBufferBuilder& builder,
                                                 const Acl& acl) {
  const auto text = [&builder](const std::string& value) { return builder.CreateString(value); };
  return protocol::CreateAclInfo(builder, 0, text(acl.principal), text(acl.permission),
                                 text(acl.operation), text(acl.resource_type),
                                 text(acl.pattern_type), text(acl.resource_name), text(acl.host));
}

struct AclPage {
  AclChange content;
  bool more = false;
};

Result<AclPage> ask_acls(ClientImpl& client, const std::string& name_space, const Fill& fill,
                         Repeat repeat) {
  ANDYX_TRY(check_namespace(name_space));
  return ask<AclPage>(client, 0, fill, repeat, [](const ReplyFrame& reply) -> Result<AclPage> {
    const auto* body = reply.frame->body_as_AclReply();
    if (body == nullptr) return unexpected_response("a request for ACLs");
    return AclPage{{values(body->acls(), acl_info), body->enforced()}, body->more()};
  });
}

template <typename Create>
Result<AclChange> change_acls(ClientImpl& client, protocol::Body body, Create create,
                              const std::string& name_space, const std::vector<Acl>& acls) {
  const auto fill = [=](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::AclInfo>> infos;
    infos.reserve(acls.size());
    for (const Acl& acl : acls) infos.push_back(write_acl(builder, acl));
    return body_of(body, create(builder, name_space.c_str(), &infos));
  };
  auto changed = ask_acls(client, name_space, fill, Repeat::kNo);
  if (!changed) return std::unexpected(changed.error());
  return std::move(changed->content);
}

}  // namespace

Acl acl_info(const protocol::AclInfo& in) {
  using flatbuffers::GetString;
  return {GetString(in.principal()),    GetString(in.permission()),
          GetString(in.operation()),    GetString(in.resource_type()),
          GetString(in.pattern_type()), GetString(in.resource_name()),
          GetString(in.host()),         GetString(in.name_space())};
}

Acls Client::acls() { return Acls(impl_); }

Result<AclChange> Acls::create(const std::string& name_space, const std::vector<Acl>& acls) {
  return change_acls(*impl_, protocol::Body::AclCreate, protocol::CreateAclCreateDirect, name_space,
                     acls);
}

Result<AclChange> Acls::remove(const std::string& name_space, const std::vector<Acl>& acls) {
  return change_acls(*impl_, protocol::Body::AclDelete, protocol::CreateAclDeleteDirect, name_space,
                     acls);
}

Result<std::vector<Acl>> Acls::list(const std::string& name_space) {
  for (std::vector<Acl> all;;) {
    const auto fill = [name_space, last = all.empty() ? std::nullopt : std::optional(all.back())](
                          flatbuffers::FlatBufferBuilder& builder) {
      return body_of(protocol::Body::AclList,
                     protocol::CreateAclListDirect(builder, name_space.c_str(),
                                                   last ? write_acl(builder, *last) : 0));
    };
    auto page = ask_acls(*impl_, name_space, fill, Repeat::kYes);
    if (!page) return std::unexpected(page.error());
    std::ranges::move(page->content.acls, std::back_inserter(all));
    if (!page->more || page->content.acls.empty()) return all;
  }
}

Result<std::vector<Acl>> Acls::own() {
  return ask<std::vector<Acl>>(
      *impl_, 0, request(protocol::CreateIdentityList, false, std::string(), true), Repeat::kYes,
      [](const ReplyFrame& reply) -> Result<std::vector<Acl>> {
        const auto* body = reply.frame->body_as_IdentityReply();
        if (body == nullptr) return unexpected_response("a request for the current user");
        return values(body->acls(), acl_info);
      });
}

}  // namespace andyx::client
