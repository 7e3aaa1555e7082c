#include "server/api/users.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "server/api/delegation.h"
#include "server/broker/calls/follow.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/dead_letter_access.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/name_owners.h"

namespace andyx::server {
namespace {

// Whether the session may do so to whom these rights are given, or were.
struct Checked {
  const Grants& grants;
  bool quotas = false;  // are given, or changed
  Status otherwise{};   // the outcome if the session administers all of `grants`
};

bool changes_quotas(const Settings& settings) {
  return std::ranges::any_of(
      settings, [](const auto& setting) { return setting.first != kKafkaNamespaceSetting; });
}

// Whoever sets a user's secret gains what ACLs allow that user, so they count as grants on their
// namespaces. They do not count for other changes, or an ACL could keep a user from being revoked.
Grants with_acl_namespaces(const Image& image, const std::string& name, Grants grants) {
  const std::string principal = std::string(kAclUserPrefix) + name;
  for (const Acl& acl : image.acls) {
    if (acl.principal == principal && acl.permission == AclPermission::kAllow &&
        grants.back().place != acl.name_space)
      grants.push_back({acl.name_space, role::kAdmin});
  }
  return grants;
}

Status check(Session& session, const Checked& checked) {
  Status may = session.access().check_users(session, checked.grants, checked.otherwise);
  if (may && checked.quotas) may = check_quotas(session);
  return may;
}

// Returns `user` with the changed grants and settings. Invalid ones are rejected when the command
// is applied.
IdentitySpec user_after(IdentitySpec user, const Grants& grants, const Settings& settings) {
  user.grants = changed_grants(std::move(user.grants), grants);
  static_cast<void>(change_user_settings(user, settings));
  return user;
}

// Returns kUnauthorized if `user` would give the session something that it does not have, although
// it administers the user's resources. `is_new_role_namespace` is set if the user has no secret and
// gets its first namespace.
Status check_no_gain(Session& session, const IdentitySpec& user, bool is_new_role_namespace) {
  if (!session.identity()) return {};
  const IdentitySpec& own = session.identity()->spec;
  if (const std::string_view owner = owner_of_name(session.image(), user.name);
      !owner.empty() && reaches_outside(user, owner) && !administers(own.grants, "*")) {
    return fail(ErrorCode::kUnauthorized,
                "the name " + user.name + " is assigned to another tenant",
                "Choose another name, or ask a cluster administrator to change the setting "
                "user-names.");
  }
  // The name may be that of another tenant's subject or role, whose records would be diverted.
  if (is_new_role_namespace && session.loop().node().jwt && !administers(own.grants, "*")) {
    return fail(ErrorCode::kUnauthorized,
                "only a cluster administrator can give a Kafka namespace to a user without a "
                "password, because it applies to every subject and role of that name in the "
                "identity provider",
                "Ask a cluster administrator to set kafka-namespace.");
  }
  for (const Grant& grant : user.grants) {
    if (auto valid = check_place(grant.place); !valid) return valid;
  }
  const Acl* deny = find_escaped_deny(session.image(), acl_names(session), own.grants, user);
  if (deny == nullptr) return {};
  return fail(
      ErrorCode::kUnauthorized,
      own.name + " cannot give a user or token access that an ACL denies: " + acl_text(*deny),
      "Ask an administrator of " + deny->name_space + " to make this change.");
}

Status check_creation(Session& session, IdentitySpec spec, const Settings& quotas,
                      bool has_secret) {
  if (auto valid = check_grant_count(spec.grants); !valid) return valid;
  const Grants requested = std::exchange(spec.grants, {});
  const IdentitySpec user = user_after(std::move(spec), requested, quotas);
  return check(
      session,
      {.grants = with_acl_namespaces(session.image(), user.name, owning_resources(user)),
       .quotas = changes_quotas(quotas),
       .otherwise = check_no_gain(session, user, !has_secret && !user.kafka_namespace.empty())});
}

// Not of who comes from an identity provider: he would get in without it.
bool changes_own_secret(const Session& session, const AlterIdentityCommand& change) {
  return session.speaker().in_metadata && session.identity()->spec.name == change.name &&
         change.grants.empty() && change.expires_us < 0 && change.quotas.empty();
}

Status check_alteration(Session& session, const Identity& identity,
                        const AlterIdentityCommand& change, bool sets_secret) {
  if (changes_own_secret(session, change)) return {};
  if (auto valid = check_grant_count(change.grants); !valid) return valid;
  const IdentitySpec& before = identity.spec;
  const IdentitySpec after = user_after(before, change.grants, change.quotas);
  Grants touched = owning_resources(before);
  touched.insert(touched.end(), change.grants.begin(), change.grants.end());
  const bool moves =
      !after.kafka_namespace.empty() && after.kafka_namespace != before.kafka_namespace;
  if (moves) std::ranges::copy(owning_resources(after), std::back_inserter(touched));
  if (sets_secret) touched = with_acl_namespaces(session.image(), change.name, std::move(touched));
  const bool is_role = !sets_secret && before.verifier.iterations == 0;
  return check(session, {.grants = touched,
                         .quotas = changes_quotas(change.quotas),
                         .otherwise = check_no_gain(
                             session, after, is_role && moves && before.kafka_namespace.empty())});
}

// Adds an empty grant to `change` if the user would otherwise lose its last tie to what the session
// administers. The grant is as wide as possible, so that it overrides none that is given later.
void keep_ownership(Session& session, const IdentitySpec& before, AlterIdentityCommand& change) {
  const IdentitySpec after = user_after(before, change.grants, change.quotas);
  if (!after.grants.empty() || may_manage_users(session, owning_resources(after))) return;
  std::string resource = owning_resources(before).front().place;
  for (std::string parent = resource; parent.contains('/');) {
    parent.resize(parent.rfind('/'));
    if (may_manage_users(session, {{parent, 0}})) resource = parent;
  }
  change.grants.push_back({std::move(resource), role::kPlaceholder});
}

// "admin:shop produce+consume:lab", and what else is another.
std::string text_of(const Grants& grants, bool secret, TimeUs expires_us, const Settings& quotas) {
  std::string text;
  const auto add = [&text](const std::string& word) { text += (text.empty() ? "" : " ") + word; };
  for (const Grant& grant : grants) add(roles_text(grant.roles) + ':' + grant.place);
  if (secret) add("secret");
  if (expires_us >= 0) add("expires_us:" + std::to_string(expires_us));
  for (const auto& [key, value] : quotas) add(key + '=' + value);
  return text;
}

void audit_creation(const Session& session, const IdentitySpec& spec, const Settings& quotas,
                    bool has_secret, const Status& outcome) {
  tell_audit(session, spec.token ? "token create" : "user create", spec.name, outcome,
             text_of(spec.grants, has_secret, spec.expires_us, quotas));
}

void audit_alteration(const Session& session, const AlterIdentityCommand& change, bool sets_secret,
                      const Status& outcome) {
  tell_audit(session, "user alter", change.name, outcome,
             text_of(change.grants, sets_secret, change.expires_us, change.quotas));
}

Error unknown(const std::string& name) {
  return {ErrorCode::kUnknownIdentity, "there is no user or token named " + name};
}

void change_users(CoreLoop& here, std::string name, Wish wish, Done<UserChange> done) {
  auto confirm = [&here, name = std::move(name),
                  done = std::move(done)](const Status& changed) mutable {
    if (!changed) return done(std::unexpected(changed.error()));
    const auto identity = here.image().identities.find(std::string_view(name));
    confirm_metadata(
        here, here.image().position,
        [identity, done = std::move(done)](const Responses<void>& confirmations) mutable {
          UserChange change{.identity = identity, .unconfirmed = {}};
          for (const auto& [node, confirmed] : confirmations) {
            if (!confirmed) change.unconfirmed.push_back(node);
          }
          done(std::move(change));
        });
  };
  here.node().controller->propose(std::move(wish), when_known(here, std::move(confirm)));
}

}  // namespace

void create_user(Admitted<Action::kUserCreate> admitted, IdentitySpec spec, const Settings& quotas,
                 Done<UserChange> done) {
  spec.name = admitted.resource().path;
  CoreLoop& here = admitted.loop();
  if (auto good = change_user_settings(spec, quotas); !good)
    return done(std::unexpected(good.error()));
  const Status may =
      check_creation(admitted.session(), spec, quotas, spec.verifier.iterations != 0);
  audit_creation(admitted.session(), spec, quotas, spec.verifier.iterations != 0, may);
  if (!may) return done(std::unexpected(may.error()));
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
  const bool sets_secret = change.verifier.iterations != 0;
  const Status may = check_alteration(session, *identity, change, sets_secret);
  audit_alteration(session, change, sets_secret, may);
  if (!may) return done(std::unexpected(may.error()));
  if (changes_own_secret(session, change))
    session.may_change_to(change.verifier);
  else
    keep_ownership(session, identity->spec, change);
  change.seen = hash_content(*identity);
  std::string name = change.name;
  change_users(here, std::move(name), std::move(change), std::move(done));
}

void delete_user(Admitted<Action::kUserDelete> admitted, Done<UserChange> done) {
  const std::string name(admitted.resource().path);
  CoreLoop& here = admitted.loop();
  const auto identity = here.image().identities.find(std::string_view(name));
  if (!identity) return done(std::unexpected(unknown(name)));
  const Status may = check(admitted.session(), {.grants = owning_resources(identity->spec)});
  tell_audit(admitted.session(), "user delete", name, may);
  if (!may) return done(std::unexpected(may.error()));
  change_users(here, name, DeleteIdentityCommand{name, hash_content(*identity)}, std::move(done));
}

Status check_new_user(Admitted<Action::kUserCreate> admitted, IdentitySpec spec,
                      const Settings& quotas) {
  spec.name = admitted.resource().path;
  Status may = check_creation(admitted.session(), spec, quotas, true);
  if (!may) audit_creation(admitted.session(), spec, quotas, true, may);
  return may;
}

Status check_new_secret(Admitted<Action::kUserAlter> admitted, AlterIdentityCommand change) {
  change.name = admitted.resource().path;
  const auto identity = admitted.image().identities.find(std::string_view(change.name));
  if (!identity) return std::unexpected(unknown(change.name));
  Status may = check_alteration(admitted.session(), *identity, change, true);
  if (!may) audit_alteration(admitted.session(), change, true, may);
  return may;
}

bool may_manage_users(Session& session, const Grants& grants) {
  if (session.access().permits(session, Right::kOperate, Place::cluster())) return true;
  return session.identity() && !grants.empty() &&
         std::ranges::all_of(grants, [&](const Grant& grant) {
           return may_grant(session.image(), session.identity()->spec.grants, grant.place);
         });
}

Result<const Identity*> find_user(Admitted<Action::kUserList> admitted, std::string_view name) {
  const auto identity = admitted.image().identities.find(name);
  if (identity && admitted.session().access().shows(admitted.session(), *identity))
    return identity.get();
  return std::unexpected(unknown(std::string(name)));
}

Identity current_user(const Session& session) {
  if (!session.identity()) return {};
  Identity user = *session.identity();
  user.spec.kafka_namespace = user_namespace(session);
  return user;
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
