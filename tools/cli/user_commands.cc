#include "tools/cli/user_commands.h"

#include <algorithm>
#include <cstdio>
#include <set>

#include "clients/text/show_acl.h"
#include "clients/text/show_text.h"
#include "clients/text/show_user.h"
#include "protocol/auth/secret_file.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"
#include "tools/common/credentials.h"

namespace andyx::cli {
namespace {

// Adds the visible components below `parent`, up to a limit that bounds the number of requests.
void add_components(Session& session, const std::string& parent, std::set<std::string>& found) {
  constexpr std::size_t kMaxComponents = 1'000;
  if (found.size() >= kMaxComponents) return;
  if (std::ranges::count(parent, '/') == 2) {
    found.insert(parent);
    return;
  }
  const auto children = session.client.admin().scopes().list(parent);
  if (!children) return;
  for (const client::ScopeInfo& child : *children) add_components(session, child.path, found);
}

// As in Kafka, ACLs outlive their user. This omits those that the caller may not list.
std::string describe_acls_of(Session& session, const std::string& user) {
  std::set<std::string> name_spaces{session.kafka_namespace()};
  add_components(session, "", name_spaces);
  std::string text;
  for (const std::string& name_space : name_spaces) {
    const auto acls = session.client.acls().list(name_space);
    if (!acls) continue;
    for (const client::Acl& acl : *acls)
      if (acl.principal == "User:" + user) text += (text.empty() ? "" : "; ") + acl_summary(acl);
  }
  return text;
}

// One name alone is a tenant; where there is none of that name, the topic that other commands mean
// by it.
Result<std::string> place_of(Session& session, const std::string& text) {
  if (text.contains('/') || text.contains('*')) return text;
  auto in_namespace = tenant_or_topic_in(session.client.admin(), session.options.name_space, text);
  if (!in_namespace || *in_namespace != text) return in_namespace;
  const auto tenant = session.client.admin().scopes().describe(text);
  if (tenant || tenant.error().code != ErrorCode::kUnknownScope) return text;
  if (const auto topic = session.client.admin().describe_topic(session.full_name(text)))
    return topic->topic;
  std::fprintf(stderr,
               "andyx-cli: warning: no tenant or topic named %s exists yet; the name is treated as "
               "a tenant\n",
               text.c_str());
  return text;
}

bool allows_anything(const client::Grant& grant) {
  return grant.administer || grant.produce || grant.consume || grant.monitor;
}

Result<std::vector<client::Grant>> grants_of(Session& session, const UserEdit& user) {
  std::vector<client::Grant> grants;
  Status resolved;
  const auto add = [&](const std::vector<std::string>& places, bool client::Grant::* role) {
    for (const std::string& text : places) {
      const auto place = place_of(session, text);
      if (!place) {
        resolved = std::unexpected(place.error());
        return;
      }
      auto found = std::ranges::find(grants, *place, &client::Grant::place);
      if (found == grants.end()) found = grants.insert(grants.end(), {.place = *place});
      if (role != nullptr) (*found).*role = true;
    }
  };
  add(user.nothing, nullptr);
  add(user.administer, &client::Grant::administer);
  add(user.produce, &client::Grant::produce);
  add(user.consume, &client::Grant::consume);
  add(user.monitor, &client::Grant::monitor);
  if (!resolved) return std::unexpected(resolved.error());
  for (const client::Grant& grant : grants) {
    if (allows_anything(grant) &&
        std::ranges::find(user.nothing, grant.place) != user.nothing.end())
      return fail(ErrorCode::kBadArgument,
                  "--nothing " + grant.place + " conflicts with a permission for the same resource",
                  "Specify either --nothing or a permission for each resource.");
  }
  return grants;
}

// On stderr: what scripts read stays as it is.
void warn_of_unconfirmed(const client::UserChange& change) {
  if (change.unconfirmed.empty()) return;
  std::fprintf(
      stderr,
      "andyx-cli: warning: %s %s not confirmed the change yet, so the previous permissions still "
      "apply there\n",
      ((change.unconfirmed.size() == 1 ? "node " : "nodes ") + number_list(change.unconfirmed))
          .c_str(),
      change.unconfirmed.size() == 1 ? "has" : "have");
}

// Call this after a successful change. If the server accepted it from an anonymous client, it does
// not enforce permissions. The admin socket (a path) needs no credentials, so it proves nothing.
void note_if_unenforced(const Session& session) {
  if (!session.anonymous || session.options.server.contains('/')) return;
  print_note(
      "these permissions are not enforced yet: the server accepted this command without credentials. To enforce them, start the server with --require-auth, or set authorization=true on a tenant");
}

Outcome print_changed(Session& session, const Result<client::UserChange>& change) {
  if (!change) return std::unexpected(change.error());
  warn_of_unconfirmed(*change);
  return print(session.json() ? json_line(user_json(change->user))
                              : users_table({change->user}, change->user.token));
}

Result<std::string> new_password(const UserEdit& user) {
  if (!user.password_file.empty()) return auth::read_secret_file(user.password_file);
  return tools::ask_secret("New password for " + user.name, true);
}

Outcome local_error(const Error& error) {
  tools::print_error("andyx-cli", error);
  return tools::kWrongUsage;
}

// What is given comes to what the user may do there already.
Status join(const client::UserInfo& user, client::UserAlteration& change) {
  const auto has = [&](const std::string& place) {
    return std::ranges::find(user.grants, place, &client::Grant::place);
  };
  for (const std::string& place : change.remove) {
    if (has(place) == user.grants.end())
      return fail(ErrorCode::kBadArgument, user.name + " has no grant for " + place,
                  "List the grants with andyx-cli user list.");
  }
  for (client::Grant& grant : change.grants) {
    const auto before = has(grant.place);
    const bool anew = std::erase(change.remove, grant.place) > 0;
    if (anew || before == user.grants.end() || !allows_anything(grant)) continue;
    grant.administer = grant.administer || before->administer;
    grant.produce = grant.produce || before->produce;
    grant.consume = grant.consume || before->consume;
    grant.monitor = grant.monitor || before->monitor;
  }
  return {};
}

}  // namespace

Outcome create_user(Session& session, const UserEdit& user) {
  auto grants = grants_of(session, user);
  if (!grants) return local_error(grants.error());
  client::NewUser made{.name = user.name,
                       .grants = std::move(*grants),
                       .description = user.description,
                       .expires_us = user.expires_us.value_or(0),
                       .quotas = user.quotas};
  if (!user.certificate) {
    auto password = new_password(user);
    if (!password) {
      password.error().specific_remedy +=
          " For a user without a password, such as a role of an identity provider, pass --certificate.";
      return local_error(password.error());
    }
    made.password = std::move(*password);
  }
  const auto created = session.client.admin().users().create(made);
  if (created) note_if_unenforced(session);
  return print_changed(session, created);
}

Outcome alter_user(Session& session, const UserEdit& user) {
  auto grants = grants_of(session, user);
  if (!grants) return local_error(grants.error());
  client::UserAlteration change{.grants = std::move(*grants), .quotas = user.quotas};
  for (const std::string& text : user.remove) {
    const auto place = place_of(session, text);
    if (!place) return local_error(place.error());
    change.remove.push_back(*place);
  }
  if (user.expires_us || user.never_expires) change.expires_us = user.expires_us.value_or(0);
  if (user.ask_password || !user.password_file.empty()) {
    auto password = new_password(user);
    if (!password) return local_error(password.error());
    change.password = std::move(*password);
  }
  client::Users users = session.client.admin().users();
  if (!change.grants.empty() || !change.remove.empty()) {
    const auto all = users.list();
    if (!all) return std::unexpected(all.error());
    const auto found = std::ranges::find(*all, user.name, &client::UserInfo::name);
    if (found != all->end()) {
      if (Status joined = join(*found, change); !joined) return local_error(joined.error());
    }
  }
  return print_changed(session, users.alter(user.name, change));
}

Outcome delete_user(Session& session, const std::string& name) {
  const std::string consequences =
      "This permanently revokes the access of " + name + " and closes its connections.\n";
  return run_confirmed(session, consequences, [&]() -> Outcome {
    // Users can delete themselves, and can list nothing afterwards.
    const std::string acls = describe_acls_of(session, name);
    const auto change = session.client.admin().users().remove(name);
    if (!change) return std::unexpected(change.error());
    warn_of_unconfirmed(*change);
    if (!acls.empty())
      print_note("these ACLs remain, and apply to the next user named " + name +
                 " unless you remove them with andyx-cli acl delete: " + acls);
    return print(session.json() ? json_line({{"deleted", name}}) : "deleted " + name + '\n');
  });
}

Outcome list_users(Session& session, bool tokens) {
  client::Users users = session.client.admin().users();
  const auto found = tokens ? users.list_tokens() : users.list();
  if (!found) return std::unexpected(found.error());
  if (!session.json()) return print(users_table(*found, tokens));
  return print(json_line(users_json(*found, tokens)));
}

Outcome describe_user(Session& session, const std::string& name, bool token) {
  client::Users users = session.client.admin().users();
  const auto all = token ? users.list_tokens() : users.list();
  if (!all) return std::unexpected(all.error());
  const auto found = std::ranges::find(*all, name, &client::UserInfo::name);
  if (found == all->end()) {
    const std::string kind = token ? "token" : "user";
    return fail(ErrorCode::kUnknownIdentity,
                "there is no " + kind + " named " + name + " that you may manage",
                "List them with andyx-cli " + kind + " list.");
  }
  return print(session.json() ? json_line(user_json(*found)) : users_table({*found}, token));
}

Outcome create_token(Session& session, const TokenSpec& token) {
  const auto place = place_of(session, token.place);
  if (!place) return local_error(place.error());
  const auto made =
      session.client.admin().users().create_token({.grant = {.place = *place,
                                                             .administer = token.administer,
                                                             .produce = token.produce,
                                                             .consume = token.consume,
                                                             .monitor = token.monitor},
                                                   .description = token.description,
                                                   .expires_us = token.expires_us.value_or(0),
                                                   .producer = token.producer,
                                                   .subscription = token.subscription,
                                                   .quotas = token.quotas});
  if (!made) return std::unexpected(made.error());
  warn_of_unconfirmed(made->change);
  note_if_unenforced(session);
  if (!session.json()) {
    std::fprintf(stderr, "andyx-cli: save this token now; it cannot be shown again\n");
    return print(made->token + '\n');
  }
  return print(json_line(token_json(*made)));
}

}  // namespace andyx::cli
