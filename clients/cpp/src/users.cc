#include "andyx/users.h"

#include <algorithm>

#include "clients/cpp/src/ask.h"
#include "clients/cpp/src/user_values.h"
#include "protocol/auth/crypto.h"
#include "protocol/auth/scram.h"
#include "protocol/auth/scram_sha512.h"

namespace andyx::client {
namespace {

constexpr std::uint8_t kAdmin = 1, kProduce = 2, kConsume = 4, kMonitor = 8;  // access.fbs
constexpr std::size_t kKeyLetters = 16, kSecretLetters = 40;
constexpr std::ptrdiff_t kAdvisedPasswordCharacters = 12;

using Secret = flatbuffers::Offset<protocol::KeptSecret>;
using Grants = flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<protocol::Grant>>>;

flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> write_bytes(
    flatbuffers::FlatBufferBuilder& builder, const std::string& bytes) {
  return builder.CreateVector(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
}

Secret write_secret(flatbuffers::FlatBufferBuilder& builder, const auth::Verifier& verifier) {
  if (verifier.iterations == 0) return 0;
  const auto salt = write_bytes(builder, verifier.salt);
  const auto stored = write_bytes(builder, verifier.stored_key);
  const auto server = write_bytes(builder, verifier.server_key);
  return protocol::CreateKeptSecret(builder, salt, verifier.iterations, stored, server);
}

struct Verifiers {
  auth::Verifier sha256, sha512;
};

// Returns empty verifiers if there is no secret.
Verifiers verifiers_of(const std::string& secret) {
  if (secret.empty()) return {};
  return {.sha256 = auth::make_verifier(secret), .sha512 = auth::make_verifier_sha512(secret)};
}

// The server never sees a password, so only the client can check its length.
void warn_if_short(ClientImpl& client, const std::string& user, const std::string& password) {
  const auto starts_character = [](unsigned char byte) { return (byte & 0xC0U) != 0x80U; };
  if (password.empty() || client.inherited() ||
      std::ranges::count_if(password, starts_character) >= kAdvisedPasswordCharacters)
    return;
  client.post([&client, user] {
    client.warn({.code = "short_password",
                 .topic = {},
                 .message = "the password for " + user + " has fewer than " +
                            std::to_string(kAdvisedPasswordCharacters) +
                            " characters and may be easy to guess; choose a longer one"});
  });
}

Grants write_grants(flatbuffers::FlatBufferBuilder& builder, const std::vector<Grant>& grants,
                    const std::vector<std::string>& removed = {}) {
  std::vector<flatbuffers::Offset<protocol::Grant>> out;
  for (const Grant& grant : grants) {
    const int roles = (grant.administer ? kAdmin : 0) | (grant.produce ? kProduce : 0) |
                      (grant.consume ? kConsume : 0) | (grant.monitor ? kMonitor : 0);
    out.push_back(protocol::CreateGrantDirect(builder, grant.place.c_str(),
                                              static_cast<std::uint8_t>(roles)));
  }
  for (const std::string& place : removed)
    out.push_back(protocol::CreateGrantDirect(builder, place.c_str(), 0, true));
  return builder.CreateVector(out);
}

flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<protocol::Setting>>> write_quotas(
    flatbuffers::FlatBufferBuilder& builder, const Quotas& quotas) {
  std::vector<flatbuffers::Offset<protocol::Setting>> out;
  for (const auto& [key, value] : quotas)
    out.push_back(protocol::CreateSettingDirect(builder, key.c_str(), value.c_str()));
  return builder.CreateVector(out);
}

std::string text_of(const flatbuffers::String* text) { return text == nullptr ? "" : text->str(); }

Grant grant_of(const protocol::Grant& in) {
  return {.place = in.place()->str(),
          .administer = (in.roles() & kAdmin) != 0,
          .produce = (in.roles() & kProduce) != 0,
          .consume = (in.roles() & kConsume) != 0,
          .monitor = (in.roles() & kMonitor) != 0};
}

std::pair<std::string, std::string> quota_of(const protocol::Setting& in) {
  return {in.key()->str(), in.value()->str()};
}

Result<Page<UserInfo>> users_of(const ReplyFrame& reply) {
  return page_of(reply.frame->body_as_IdentityReply(), &protocol::IdentityReply::identities,
                 user_info);
}

// A change that has got lost on its way back is not repeated: it may have been carried out.
Result<UserChange> ask_change(ClientImpl& client, const std::string& name, Fill fill,
                              Repeat repeat) {
  return ask<UserChange>(
      client, 0, std::move(fill), repeat, [name](const ReplyFrame& reply) -> Result<UserChange> {
        auto users = users_of(reply);
        if (!users) return std::unexpected(users.error());
        UserChange change{
            .user = {.name = name},
            .unconfirmed = values(reply.frame->body_as_IdentityReply()->unconfirmed())};
        if (!users->entries.empty()) change.user = std::move(users->entries.front());
        return change;
      });
}

Result<std::vector<UserInfo>> ask_list(ClientImpl& client, bool tokens) {
  const auto fill_after = [tokens](const std::string& after) {
    return request(protocol::CreateIdentityList, tokens, after);
  };
  return ask_pages<UserInfo>(client, fill_after, users_of,
                             [](const UserInfo& user) { return user.name; });
}

}  // namespace

UserInfo user_info(const protocol::IdentityInfo& in) {
  return {.name = in.name()->str(),
          .token = in.token(),
          .has_secret = in.has_secret(),
          .grants = values(in.grants(), grant_of),
          .description = text_of(in.description()),
          .created_us = in.created_us(),
          .expires_us = in.expires_us(),
          .producer = text_of(in.producer()),
          .subscription = text_of(in.subscription()),
          .quotas = values(in.quotas(), quota_of),
          .kafka_namespace = text_of(in.kafka_namespace())};
}

TokenParts random_token() {
  return {"token-" + auth::random_text(kKeyLetters), auth::random_text(kSecretLetters)};
}

Result<UserChange> Users::create(const NewUser& user) {
  warn_if_short(*impl_, user.name, user.password);
  const Verifiers verifiers = verifiers_of(user.password);
  const auto fill = [user, verifiers](flatbuffers::FlatBufferBuilder& builder) {
    const auto name = builder.CreateString(user.name);
    const auto secret = write_secret(builder, verifiers.sha256);
    const auto secret_sha512 = write_secret(builder, verifiers.sha512);
    const auto grants = write_grants(builder, user.grants);
    const auto description = builder.CreateString(user.description);
    const auto quotas = write_quotas(builder, user.quotas);
    return body_of(protocol::Body::IdentityCreate,
                   protocol::CreateIdentityCreate(builder, name, false, secret, grants, description,
                                                  user.expires_us, 0, 0, quotas, secret_sha512));
  };
  return ask_change(*impl_, user.name, fill, Repeat::kNo);
}

Result<MadeToken> Users::create_token(const NewToken& token) {
  const TokenParts parts = random_token();
  const std::string &key = parts.key, &told = parts.secret;
  const auto fill = [token, key,
                     verifiers = verifiers_of(told)](flatbuffers::FlatBufferBuilder& builder) {
    const auto name = builder.CreateString(key);
    const auto secret = write_secret(builder, verifiers.sha256);
    const auto secret_sha512 = write_secret(builder, verifiers.sha512);
    const auto grants = write_grants(builder, {token.grant});
    const auto description = builder.CreateString(token.description);
    const auto producer = builder.CreateString(token.producer);
    const auto subscription = builder.CreateString(token.subscription);
    const auto quotas = write_quotas(builder, token.quotas);
    return body_of(protocol::Body::IdentityCreate,
                   protocol::CreateIdentityCreate(builder, name, true, secret, grants, description,
                                                  token.expires_us, producer, subscription, quotas,
                                                  secret_sha512));
  };
  auto change = ask_change(*impl_, key, fill, Repeat::kNo);
  if (!change) return std::unexpected(change.error());
  return MadeToken{.token = key + ':' + told, .change = std::move(*change)};
}

Result<UserChange> Users::alter(const std::string& name, const UserAlteration& change) {
  warn_if_short(*impl_, name, change.password);
  const Verifiers verifiers = verifiers_of(change.password);
  const auto fill = [name, change, verifiers](flatbuffers::FlatBufferBuilder& builder) {
    const auto who = builder.CreateString(name);
    const auto secret = write_secret(builder, verifiers.sha256);
    const auto secret_sha512 = write_secret(builder, verifiers.sha512);
    const auto grants = write_grants(builder, change.grants, change.remove);
    const auto quotas = write_quotas(builder, change.quotas);
    return body_of(
        protocol::Body::IdentityAlter,
        protocol::CreateIdentityAlter(builder, who, secret, grants, change.expires_us.value_or(-1),
                                      quotas, secret_sha512));
  };
  return ask_change(*impl_, name, fill, Repeat::kYes);
}

Result<UserChange> Users::remove(const std::string& name) {
  return ask_change(*impl_, name, request(protocol::CreateIdentityDelete, name), Repeat::kNo);
}

Result<std::vector<UserInfo>> Users::list() { return ask_list(*impl_, false); }
Result<std::vector<UserInfo>> Users::list_tokens() { return ask_list(*impl_, true); }

Result<UserInfo> Users::current() {
  return ask<UserInfo>(*impl_, 0, request(protocol::CreateIdentityList, false, std::string(), true),
                       Repeat::kYes, [](const ReplyFrame& reply) -> Result<UserInfo> {
                         auto users = users_of(reply);
                         if (!users) return std::unexpected(users.error());
                         if (!users->entries.empty()) return std::move(users->entries.front());
                         return invalid_response("does not include the current user");
                       });
}

}  // namespace andyx::client
