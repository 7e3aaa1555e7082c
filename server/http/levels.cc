// Tenants, products and components with their settings, retention and tokens.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show_scope.h"
#include "clients/text/show_user.h"
#include "protocol/base/limits.h"
#include "server/http/input.h"
#include "server/http/page.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

using client::ScopeInfo;

// "tenant/product" has the level 2.
cli::ScopeLevel level_of(const std::string& path) {
  return static_cast<cli::ScopeLevel>(1 + std::ranges::count(path, '/'));
}

// ---- The levels themselves ----

Response list_levels(Caller& caller, const Request& request) {
  Input query = Input::query(request);
  const Page page = Page::of(query);
  if (auto good = query.finish(); !good) return problem(good.error());
  const std::string parent = level_path(request);
  auto levels = caller.admin().scopes().list(parent);
  if (!levels) return problem(levels.error());
  const std::string next = page.cut(*levels, [](const ScopeInfo& one) { return one.path; });
  const auto level = parent.empty() ? cli::ScopeLevel::kTenant : level_of(parent + "/");
  return json(with_next(cli::scopes_json(level, *levels), next));
}

Response describe_level(Caller& caller, const Request& request) {
  return shown(caller.admin().scopes().describe(level_path(request)), &cli::scope_json);
}

// Once more: it is as it was.
Response create_level(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const std::string description =
      body.text("description", limits::kMaxDescriptionBytes).value_or("");
  if (auto good = body.finish(); !good) return problem(good.error());
  const auto made = caller.admin().scopes().create(level_path(request), description);
  if (!made && made.error().code == ErrorCode::kScopeExists) return describe_level(caller, request);
  return shown(made, &cli::scope_json, 201);
}

Response delete_level(Caller& caller, const Request& request) {
  return removed(caller.admin().scopes().remove(level_path(request)), ErrorCode::kUnknownScope);
}

template <bool active>
Response activate(Caller& caller, const Request& request) {
  const auto done = caller.admin().scopes().activate(level_path(request), active);
  return done ? describe_level(caller, request) : problem(done.error());
}

// ---- Settings and retention, of topics, too ----

Response show_settings(Caller& caller, const Request& request) {
  return shown(caller.admin().scopes().settings(level_path(request)), &cli::settings_json);
}

Response set_settings(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const Fields settings = body.all();
  if (auto good = body.finish(); !good) return problem(good.error());
  return shown(caller.admin().scopes().set_settings(level_path(request), settings),
               &cli::settings_json);
}

Response show_retention(Caller& caller, const Request& request) {
  return shown(caller.admin().scopes().retention(level_path(request)), &cli::retention_json);
}

Response set_retention(Caller& caller, const Request& request) {
  constexpr std::uint64_t kMost = std::uint64_t{1} << 62;
  Input body = Input::body(request);
  const auto amount = [&body](const char* name) {
    const auto value = body.number(name, 0, kMost);
    return value ? static_cast<std::int64_t>(*value) : -1;
  };
  const client::RetentionPolicy policy{.soft_ms = amount("soft_ms"),
                                       .hard_ms = amount("hard_ms"),
                                       .size_bytes = amount("size_bytes")};
  if (auto good = body.finish(); !good) return problem(good.error());
  return shown(caller.admin().scopes().set_retention(level_path(request), policy),
               &cli::retention_json);
}

Response delete_retention(Caller& caller, const Request& request) {
  return shown(caller.admin().scopes().delete_retention(level_path(request)), &cli::retention_json);
}

// ---- Tokens ----

bool is_of(const client::UserInfo& token, const std::string& level) {
  return std::ranges::find(token.grants, level, &client::Grant::place) != token.grants.end();
}

Response list_tokens(Caller& caller, const Request& request) {
  Input query = Input::query(request);
  const Page page = Page::of(query);
  if (auto good = query.finish(); !good) return problem(good.error());
  const std::string here = level_path(request);
  if (auto there = caller.admin().scopes().describe(here); !there) return problem(there.error());
  auto tokens = caller.admin().users().list_tokens();
  if (!tokens) return problem(tokens.error());
  std::erase_if(*tokens, [&](const auto& token) { return !is_of(token, here); });
  const std::string next = page.cut(*tokens, [](const auto& token) { return token.name; });
  return json(with_next(cli::users_json(*tokens, true), next));
}

Response create_token(Caller& caller, const Request& request) {
  const std::string here = level_path(request);
  if (auto there = caller.admin().scopes().describe(here); !there) return problem(there.error());
  Input body = Input::body(request);
  client::NewToken token{.grant = {.place = here},
                         .description = body.text("description").value_or(""),
                         .expires_us = body.time("expires").value_or(0),
                         .producer = body.text("producer").value_or(""),
                         .subscription = body.text("subscription").value_or("")};
  for (const std::string& role : body.texts("roles")) {
    if (role == "admin")
      token.grant.administer = true;
    else if (role == "produce")
      token.grant.produce = true;
    else if (role == "consume")
      token.grant.consume = true;
    else if (role == "monitor")
      token.grant.monitor = true;
    else
      return problem({ErrorCode::kBadArgument,
                      "body field 'roles' may contain only admin, produce, consume and monitor"});
  }
  if (auto good = body.finish(); !good) return problem(good.error());
  if (!token.grant.administer && !token.grant.produce && !token.grant.consume &&
      !token.grant.monitor)
    return problem(
        {ErrorCode::kBadArgument,
         "body field 'roles' must contain at least one of admin, produce, consume and monitor"});
  return shown(caller.admin().users().create_token(token), &cli::token_json, 201);
}

// Of this level.
Response delete_token(Caller& caller, const Request& request) {
  const std::string here = level_path(request);
  // Who has the whole token, KEY:SECRET, may say all of it.
  std::string key = name_in(request, "token");
  key.resize(std::min(key.size(), key.find(':')));
  if (auto there = caller.admin().scopes().describe(here); !there) return problem(there.error());
  const auto tokens = caller.admin().users().list_tokens();
  if (!tokens) return problem(tokens.error());
  const auto found = std::ranges::find(*tokens, key, &client::UserInfo::name);
  if (found == tokens->end()) return removed({}, ErrorCode::kUnknownIdentity);
  if (!is_of(*found, here)) {
    return problem({.code = ErrorCode::kUnknownIdentity,
                    .message = "token " + key + " belongs to " + found->grants.front().place +
                               ", not to " + here,
                    .specific_remedy = "Use the path of the scope that the token belongs to."});
  }
  const auto done = caller.admin().users().remove(key);
  return removed(done ? Status{} : std::unexpected(done.error()), ErrorCode::kUnknownIdentity);
}

// `new_settings`: what can be set at this level.
void add_settings(std::vector<Route>& routes, const std::string& path,
                  std::string_view new_settings) {
  const std::string settings = path + "/settings", retention = path + "/retentions";
  routes.insert(routes.end(), {{"GET",
                                settings,
                                {},
                                by_client<show_settings>,
                                "Get the effective settings",
                                "",
                                "",
                                "settings"},
                               {"PUT",
                                settings,
                                {},
                                by_client<set_settings>,
                                "Change settings; a null value restores the inherited one",
                                "",
                                new_settings,
                                "settings"},
                               {"GET",
                                retention,
                                {},
                                by_client<show_retention>,
                                "Get the effective retention policy",
                                "",
                                "",
                                "retention"},
                               {"PUT",
                                retention,
                                {},
                                by_client<set_retention>,
                                "Set the retention policy",
                                "",
                                "new_retention",
                                "retention"},
                               {"DELETE",
                                retention,
                                {},
                                by_client<delete_retention>,
                                "Remove the retention policy, so that the parent's policy applies",
                                "",
                                "",
                                "retention"}});
}

}  // namespace

void add_levels(std::vector<Route>& routes) {
  struct {
    std::string list, one;
    std::string_view new_settings;
  } const levels[] = {
      {"/api/v3/tenants", std::string(kTenant), "new_settings_tenant"},
      {below(kTenant, "/products"), std::string(kProduct), "new_settings_product"},
      {below(kProduct, "/components"), std::string(kComponent), "new_settings_component"}};
  for (const auto& [list, one, new_settings] : levels) {
    const std::string tokens = one + "/tokens", token = one + "/tokens/{token}";
    routes.insert(
        routes.end(),
        {{"GET",
          list,
          {},
          by_client<list_levels>,
          "List the tenants, products or components",
          "limit after",
          "",
          "levels"},
         {"GET",
          one,
          {},
          by_client<describe_level>,
          "Describe the tenant, product or component",
          "",
          "",
          "level"},
         {"PUT",
          one,
          {},
          by_client<create_level>,
          "Create the tenant, product or component if it does not exist",
          "",
          "new_level",
          "level"},
         {"POST", one, {}, by_client<create_level>, "Same as PUT", "", "new_level", "level"},
         {"DELETE",
          one,
          {},
          by_client<delete_level>,
          "Delete the tenant, product or component, which must be empty"},
         {"GET",
          tokens,
          {},
          by_client<list_tokens>,
          "List the tokens of this scope",
          "limit after",
          "",
          "tokens"},
         {"POST", tokens, {}, by_client<create_token>, "Create a token", "", "new_token", "token"},
         {"DELETE", token, {}, by_client<delete_token>, "Revoke the token"},
         {"POST",
          token + "/revoke",
          {},
          by_client<delete_token>,
          "Revoke the token (same as DELETE)"}});
    add_settings(routes, one, new_settings);
  }
  add_settings(routes, std::string(kTopic), "new_settings_topic");
  for (const std::string_view method : {"PUT", "POST"}) {
    routes.push_back({method,
                      below(kTenant, "/activate"),
                      {},
                      by_client<activate<true>>,
                      "Activate the tenant",
                      "",
                      "",
                      "level"});
    routes.push_back({method,
                      below(kTenant, "/deactivate"),
                      {},
                      by_client<activate<false>>,
                      "Deactivate the tenant, which stops all producing and consuming",
                      "",
                      "",
                      "level"});
  }
}

}  // namespace andyx::server::http
