// The routes that list, create, change and delete users.
#include "server/http/admin/users.h"

#include <algorithm>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "clients/cpp/src/admin_values.h"
#include "clients/cpp/src/user_values.h"
#include "clients/text/show_acl.h"
#include "clients/text/show_text.h"
#include "clients/text/show_user.h"
#include "protocol/base/limits.h"
#include "server/api/acls.h"
#include "server/broker/session/session.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"
#include "server/http/page.h"

namespace andyx::server::http {
namespace {

constexpr std::size_t kMaxPasswordBytes = 1'024;

// ---- Input ----

// Returns the bit of a role, or 0 if there is no role of that name.
std::uint8_t role_named(std::string_view word) {
  for (const std::uint8_t one : {role::kAdmin, role::kProduce, role::kConsume, role::kMonitor}) {
    if (word == roles_text(one)) return one;
  }
  return 0;
}

// Parses "produce+consume:shop/orders".
Result<Grant> parse_grant(const std::string& text) {
  const auto invalid = [&] {
    return fail(ErrorCode::kBadArgument,
                "body field 'grants' contains the invalid grant '" + text + "'",
                "Write ROLES:PLACE, such as produce+consume:shop/orders. The roles are admin, "
                "produce, consume and monitor, or the word nothing.");
  };
  const std::size_t colon = text.find(':');
  if (colon == 0 || colon == std::string::npos) return invalid();
  Grant grant{.place = text.substr(colon + 1)};
  if (auto valid = check_place(grant.place); !valid) return std::unexpected(valid.error());
  const std::string roles = text.substr(0, colon);
  if (roles == "nothing") return grant;
  for (const auto word : std::views::split(roles, '+')) {
    const std::uint8_t bit = role_named(std::string_view(word));
    if (bit == 0) return invalid();
    grant.roles |= bit;
  }
  return grant;
}

// The fields with which a user is both created and changed.
struct UserFields {
  std::optional<std::string> password;
  Grants grants;
  std::optional<TimeUs> expires_us;
  Settings settings;
};

// Reads these fields last, and returns the first error of the whole body.
Result<UserFields> finish_user_fields(Input& body) {
  UserFields fields;
  fields.password = body.text("password", kMaxPasswordBytes);
  fields.expires_us = body.text("expires") == "never" ? 0 : body.time("expires");
  if (auto name_space = body.text("kafka_namespace"))
    fields.settings.emplace_back(kKafkaNamespaceSetting, std::move(*name_space));
  const std::vector<std::string> grants = body.texts("grants");
  if (auto valid = body.finish(); !valid) return std::unexpected(valid.error());
  if (fields.password && fields.password->empty())
    return fail(ErrorCode::kBadArgument, "body field 'password' must not be empty");
  // A negative time would mean that the expiry stays as it is, and 0 that there is none.
  if (fields.expires_us && *fields.expires_us <= 0 && body.text("expires") != "never")
    return fail(ErrorCode::kBadArgument, "body field 'expires' must be later than 1970-01-01");
  for (const std::string& text : grants) {
    auto grant = parse_grant(text);
    if (!grant) return std::unexpected(grant.error());
    fields.grants.push_back(std::move(*grant));
  }
  return fields;
}

// ---- Output ----

cli::Json user_object(const Identity& user, Session& session) {
  cli::Json object = cli::user_json(client_value(client::user_info, user));
  object["manageable"] = may_manage_users(session, owning_resources(user.spec));
  constexpr std::size_t kMaxAclsOfUser = 20;
  object["acls"] = cli::Json::array();
  for (const Acl& acl : acls_of_user(session, user.spec, kMaxAclsOfUser))
    object["acls"].push_back(cli::acl_json(client_value(client::acl_info, acl)));
  return object;
}

auto then_show_user(int status) {
  return [status](AdminCall& call, const Result<UserChange>& change) {
    Session* const session = call.session();
    if (call.failed(change) || session == nullptr) return;
    if (!change->identity)
      return call.respond(
          problem({ErrorCode::kUnknownIdentity, call.path + " was deleted by another request"}));
    cli::Json object = user_object(*change->identity, *session);
    object["unconfirmed_nodes"] = change->unconfirmed;
    call.respond(json(object, status));
  };
}

// ---- Handlers ----

void get_users(AdminCall& call) {
  Input query = Input::query(call.request);
  const Page page = Page::of(query);
  if (call.failed(query.finish())) return;
  const auto show = [page](AdminCall& same, std::vector<const Identity*> users) {
    const std::string next = page.cut(users, [](const auto* user) { return user->spec.name; });
    cli::Json list = cli::Json::array();
    for (const Identity* user : users) list.push_back(user_object(*user, *same.session()));
    same.respond(json(with_next({{"users", list}}, next)));
  };
  call.run(list_users, show, false, page.after, page.limit + 1);
}

void get_user(AdminCall& call) {
  const auto show = [](AdminCall& same, const Result<const Identity*>& user) {
    if (!same.failed(user)) same.respond(json(user_object(**user, *same.session())));
  };
  call.run(find_user, show, name_in(call.request, "user"));
}

void post_user(AdminCall& call) {
  Input body = Input::body(call.request);
  call.path = body.text("user").value_or("");
  const bool certificate = body.flag("certificate").value_or(false);
  IdentitySpec spec;
  spec.description = body.text("description", limits::kMaxDescriptionBytes).value_or("");
  const auto fields = finish_user_fields(body);
  if (call.failed(fields)) return;
  if (call.path.empty())
    return call.respond(problem({ErrorCode::kBadArgument, "body field 'user' is required"}));
  if (certificate == fields->password.has_value()) {
    return call.respond(problem(
        {.code = ErrorCode::kBadArgument,
         .message = "the body must have either 'password' or \"certificate\": true",
         .specific_remedy = "Specify a password, unless a client certificate or an identity "
                            "provider authenticates this user."}));
  }
  spec.grants = fields->grants;
  spec.expires_us = fields->expires_us.value_or(0);
  if (certificate) return call.run(create_user, then_show_user(201), spec, fields->settings);
  create_with_secret(call, spec, fields->settings, *fields->password, then_show_user(201));
}

void patch_user(AdminCall& call) {
  call.path = name_in(call.request, "user");
  Input body = Input::body(call.request);
  AlterIdentityCommand change;
  for (std::string& place : body.texts("revoke"))
    change.grants.push_back({std::move(place), role::kRemoved});
  const auto fields = finish_user_fields(body);
  if (call.failed(fields)) return;
  change.grants.insert(change.grants.end(), fields->grants.begin(), fields->grants.end());
  change.expires_us = fields->expires_us.value_or(-1);
  change.quotas = fields->settings;
  if (!fields->password) return call.run(alter_user, then_show_user(200), change);
  const auto alter = [change](AdminCall& same, const PasswordVerifiers& verifiers) {
    AlterIdentityCommand complete = change;
    complete.verifier = verifiers.sha256;
    complete.verifier_sha512 = verifiers.sha512;
    same.run(alter_user, then_show_user(200), complete);
  };
  const auto hash = [alter, password = *fields->password](AdminCall& same) {
    same.hash_password(password, alter);
  };
  call.run(check_new_secret, then_continue(hash), change);
}

void remove_user(AdminCall& call) {
  call.path = name_in(call.request, "user");
  call.run(delete_user, then_removed(ErrorCode::kUnknownIdentity));
}

}  // namespace

void add_users(std::vector<Route>& routes) {
  const std::string users = "/api/v3/users", user = users + "/{user}";
  routes.insert(
      routes.end(),
      {{"GET", users, by_api<get_users>, "List the users that you may see", "limit after", "",
        "users"},
       {"POST", users, by_api<post_user>, "Create a user", "", "new_user", "user"},
       {"GET", user, by_api<get_user>, "Describe the user", "", "", "user"},
       {"PATCH", user, by_api<patch_user>,
        "Change the user's password, permissions, expiry or namespace", "", "change_user", "user"},
       {"DELETE", user, by_api<remove_user>, "Delete the user"}});
}

}  // namespace andyx::server::http
