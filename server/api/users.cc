#include "server/api/users.h"

#include <algorithm>
#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/follow.h"
#include "server/broker/session.h"

namespace andyx::server {
namespace {

// Whether the session may do so to whom these rights are given, or were.
struct Checked {
  const Grants& grants;
  bool quotas = false;  // are given, or changed
};

bool changes_quotas(const Settings& settings) {
  return std::ranges::any_of(
      settings, [](const auto& setting) { return setting.first != kKafkaNamespaceSetting; });
}

// Whoever sets a user's secret gains what ACLs allow that user, so they count as grants on their
// namespaces. They do not count for other changes, or an ACL could keep a user from being revoked.
Grants with_acl_namespaces(const Image& image, const std::string& name, Grants grants) {
  if (grants.empty()) return grants;  // this requires an administrator of the cluster anyway
  const std::string principal = std::string(kAclUserPrefix) + name;
  for (const Acl& acl : image.acls) {
    if (acl.principal == principal && acl.permission == AclPermission::kAllow &&
        grants.back().place != acl.name_space)
      grants.push_back({acl.name_space, role::kAdmin});
  }
  return grants;
}

Status check(Session& session, std::string_view request, const std::string& name,
             const Checked& checked, const std::string& change = {}) {
  Status may = session.loop().access().check_users(session, checked.grants);
  if (may && checked.quotas) may = check_quotas(session);
  tell_audit(session, request, name, may, change);
  return may;
}

// "admin:shop produce+consume:lab", and what else is another.
std::string text_of(const Grants& grants, const auth::Verifier& secret, TimeUs expires_us,
                    const Settings& quotas) {
  std::string text;
  const auto add = [&text](const std::string& word) { text += (text.empty() ? "" : " ") + word; };
  for (const Grant& grant : grants) add(roles_text(grant.roles) + ':' + grant.place);
  if (secret.iterations != 0) add("secret");
  if (expires_us >= 0) add("expires_us:" + std::to_string(expires_us));
  for (const auto& [key, value] : quotas) add(key + '=' + value);
  return text;
}

Error unknown(const std::string& name) {
  return {ErrorCode::kUnknownIdentity, "there is no user or token named " + name};
}

void change_users(CoreLoop& here, std::string name, Wish wish, Done<UserChange> done) {
  auto confirm = [&here, name = std::move(name),
                  done = std::move(done)](const Status& changed) mutable {
    if (!changed) return done(std::unexpected(changed.error()));
    const auto identity = here.image().identities.find(std::string_view(name));
    ask_nodes(here, here.image().position,
              [identity, done = std::move(done)](const Silent& silent) mutable {
                UserChange change{.identity = identity, .unconfirmed = {}};
                for (const auto& [node, error] : silent) change.unconfirmed.push_back(node);
                std::ranges::sort(change.unconfirmed);
                done(std::move(change));
              });
  };
  propose_to_current(here, std::move(wish), std::move(confirm));
}

}  // namespace

void create_user(Admitted<Action::kUserCreate> admitted, IdentitySpec spec, const Settings& quotas,
                 Done<UserChange> done) {
  spec.name = admitted.resource().path;
  CoreLoop& here = admitted.loop();
  if (auto good = change_user_settings(spec, quotas); !good)
    return done(std::unexpected(good.error()));
  if (auto may = check(admitted.session(), spec.token ? "token create" : "user create", spec.name,
                       {.grants = with_acl_namespaces(here.image(), spec.name, spec.grants),
                        .quotas = changes_quotas(quotas)},
                       text_of(spec.grants, spec.verifier, spec.expires_us, quotas));
      !may)
    return done(std::unexpected(may.error()));
  std::string name = spec.name;
  change_users(here, std::move(name), CreateIdentityCommand{std::move(spec)}, std::move(done));
}

void alter_user(Admitted<Action::kUserAlter> admitted, AlterIdentityCommand change,
                Done<UserChange> done) {
  change.name = admitted.resource().path;
  Session& session = admitted.session();
  CoreLoop& here = admitted.loop();
  const auto identity = here.image().identities.find(std::string_view(change.name));
  if (!identity) return done(std::unexpected(unknown(change.name)));
  // Not of who comes from an identity provider: he would get in without it.
  const bool own_secret = session.speaker().in_metadata &&
                          session.identity()->spec.name == change.name && change.grants.empty() &&
                          change.expires_us < 0 && change.quotas.empty();
  Grants touched = identity->spec.grants;
  touched.insert(touched.end(), change.grants.begin(), change.grants.end());
  if (change.verifier.iterations != 0)
    touched = with_acl_namespaces(here.image(), change.name, std::move(touched));
  const std::string text =
      text_of(change.grants, change.verifier, change.expires_us, change.quotas);
  if (own_secret) {
    tell_audit(session, "user alter", change.name, {}, text);
  } else if (auto may = check(session, "user alter", change.name,
                              {.grants = touched, .quotas = changes_quotas(change.quotas)}, text);
             !may) {
    return done(std::unexpected(may.error()));
  }
  if (own_secret) session.may_change_to(change.verifier);
  change.seen = hash_content(*identity);
  std::string name = change.name;
  change_users(here, std::move(name), std::move(change), std::move(done));
}

void delete_user(Admitted<Action::kUserDelete> admitted, Done<UserChange> done) {
  const std::string name(admitted.resource().path);
  CoreLoop& here = admitted.loop();
  const auto identity = here.image().identities.find(std::string_view(name));
  if (!identity) return done(std::unexpected(unknown(name)));
  if (auto may = check(admitted.session(), "user delete", name, {.grants = identity->spec.grants});
      !may)
    return done(std::unexpected(may.error()));
  change_users(here, name, DeleteIdentityCommand{name, hash_content(*identity)}, std::move(done));
}

std::vector<const Identity*> list_users(Admitted<Action::kUserList> admitted, bool tokens,
                                        std::string_view after, std::size_t most) {
  const Session& session = admitted.session();
  const auto& all = admitted.image().identities;
  std::vector<const Identity*> users;
  for (auto it = first_behind(all, after); it != all.end() && users.size() < most; ++it) {
    if (it->spec.token == tokens && session.access().shows(session, *it)) users.push_back(&*it);
  }
  return users;
}

}  // namespace andyx::server
