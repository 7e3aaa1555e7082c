// Users and tokens: create, alter, delete, list.
#include "server/api/acls.h"
#include "server/api/users.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"
#include "server/native/list_page.h"

namespace andyx::server {
namespace {

std::string said(const flatbuffers::String* text) { return text == nullptr ? "" : text->str(); }

std::string bytes_of(const flatbuffers::Vector<std::uint8_t>* bytes) {
  return {bytes->begin(), bytes->end()};
}

Grants grants_of(const flatbuffers::Vector<flatbuffers::Offset<protocol::Grant>>* from) {
  constexpr std::string_view kScheme = "andyx://";
  Grants grants;
  if (from == nullptr) return grants;
  for (const protocol::Grant* grant : *from) {
    std::string_view place = grant->place()->string_view();
    if (place.starts_with(kScheme)) place.remove_prefix(kScheme.size());
    grants.push_back({std::string(place), grant->removed() ? role::kRemoved : grant->roles()});
  }
  return grants;
}

Done<UserChange> then_show_user(Reply reply) {
  return then<UserChange>(std::move(reply), [](const UserChange& change, Reply owed) {
    owed.body(protocol::Body::IdentityReply, [&](flatbuffers::FlatBufferBuilder& builder) {
      std::vector<flatbuffers::Offset<protocol::IdentityInfo>> infos;
      if (change.identity) infos.push_back(make_info(builder, *change.identity));
      return protocol::CreateIdentityReplyDirect(builder, &infos, false, &change.unconfirmed);
    });
  });
}

}  // namespace

Settings settings_of(const flatbuffers::Vector<flatbuffers::Offset<protocol::Setting>>* from) {
  Settings settings;
  if (from == nullptr) return settings;
  for (const protocol::Setting* one : *from)
    settings.emplace_back(one->key()->str(), one->value()->str());
  return settings;
}

auth::Verifier verifier_of(const protocol::KeptSecret* secret) {
  if (secret == nullptr) return {};
  return {.salt = bytes_of(secret->salt()),
          .iterations = secret->iterations(),
          .stored_key = bytes_of(secret->stored_key()),
          .server_key = bytes_of(secret->server_key())};
}

void handle(Admitted<Action::kUserCreate> admitted, const protocol::IdentityCreate& body,
            Reply reply) {
  create_user(std::move(admitted),
              {.token = body.token(),
               .verifier = verifier_of(body.secret()),
               .grants = grants_of(body.grants()),
               .description = said(body.description()),
               .expires_us = body.expires_us(),
               .producer = said(body.producer()),
               .subscription = said(body.subscription()),
               .verifier_sha512 = verifier_of(body.secret_sha512())},
              settings_of(body.quotas()), then_show_user(std::move(reply)));
}

void handle(Admitted<Action::kUserAlter> admitted, const protocol::IdentityAlter& body,
            Reply reply) {
  alter_user(std::move(admitted),
             {.verifier = verifier_of(body.secret()),
              .grants = grants_of(body.grants()),
              .expires_us = body.expires_us(),
              .quotas = settings_of(body.quotas()),
              .verifier_sha512 = verifier_of(body.secret_sha512())},
             then_show_user(std::move(reply)));
}

void handle(Admitted<Action::kUserDelete> admitted, const protocol::IdentityDelete&, Reply reply) {
  delete_user(std::move(admitted), then_show_user(std::move(reply)));
}

void handle(Admitted<Action::kUserList> admitted, const protocol::IdentityList& body, Reply reply) {
  const Identity own = body.current() ? current_user(admitted.session()) : Identity{};
  const auto acls = body.current() ? own_acls(admitted.session()) : std::vector<Acl>();
  const auto users = body.current() ? std::vector{&own}
                                    : list_users(std::move(admitted), body.tokens(),
                                                 field_text(body.after()), ListPage::kCandidates);
  reply.body(protocol::Body::IdentityReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    ListPage page(builder);
    std::vector<flatbuffers::Offset<protocol::IdentityInfo>> infos;
    for (const Identity* user : users) {
      if (!page.takes(1 + user->spec.grants.size() + std::size(kQuotaKeys))) break;
      infos.push_back(make_info(builder, *user));
    }
    return protocol::CreateIdentityReply(builder, builder.CreateVector(infos), page.more(), 0,
                                         make_infos(builder, acls));
  });
}

}  // namespace andyx::server
