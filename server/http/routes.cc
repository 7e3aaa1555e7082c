#include "server/http/routes.h"

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>

#include "protocol/base/key_limits.h"
#include "protocol/base/limits.h"
#include "protocol/text/encodings.h"
#include "server/http/admin/schemas.h"
#include "server/http/status/health.h"

namespace andyx::server::http {
namespace {

constexpr std::size_t kMostMessagesBytes = 16 * limits::kMiB;
// JSON needs up to six bytes for each byte of a payload.
constexpr std::size_t kMaxAnswersBytes = kMostAdminBytes + (6 * limits::kMaxOutputBytes);

std::vector<Route> make_routes() {
  std::vector<Route> routes{
      {"GET", std::string(kLivenessPath), answer_healthz},
      {"GET", std::string(kReadinessPath), answer_readyz},
      {"GET", std::string(kInSyncPath), answer_in_sync},
      {"GET", "/metrics", answer_metrics},
      {"GET", "/api/v3/openapi.json", answer_openapi},
  };
  add_levels(routes);
  add_topics(routes);
  add_subscriptions(routes);
  add_messages(routes);
  add_key_reads(routes);
  add_key_writes(routes);
  add_subscribed(routes);
  add_search(routes);
  add_history(routes);
  add_overviews(routes);
  add_operations(routes);
  add_problems(routes);
  add_backups(routes);
  add_dead_letters(routes);
  add_users(routes);
  add_acls(routes);
  add_schemas(routes);
  add_groups(routes);
  add_transactions(routes);
  add_whoami(routes);
  add_console(routes);
  return routes;
}

// The names that stand in the path of the route with what they stand for; nothing: another path.
std::optional<Fields> places_in(std::string_view route, std::string_view path) {
  // Most routes differ in their last name, and this spares them the decoding of the others.
  if (!route.ends_with('}') && !path.ends_with(route.substr(route.rfind('/') + 1)))
    return std::nullopt;
  Fields places;
  while (!route.empty() && !path.empty()) {
    const std::string_view name = route.substr(1, route.find('/', 1) - 1);
    const std::string_view said = path.substr(1, path.find('/', 1) - 1);
    if (name.starts_with('{')) {
      std::string meant = percent_decoded(said);
      // The name of a user can come from a certificate, such as spiffe://example.com/billing.
      const bool allows_slash = name == "{user}" || name == "{group}" ||
                                name == "{transactional_id}" || name == "{key_name}";
      if (meant.empty() || (meant.contains('/') && !allows_slash)) return std::nullopt;
      if (name == "{node}" && meant == "current") return std::nullopt;  // has a route of its own
      places.emplace_back(name.substr(1, name.size() - 2), std::move(meant));
    } else if (name != said) {
      return std::nullopt;
    }
    route.remove_prefix(name.size() + 1);
    path.remove_prefix(said.size() + 1);
  }
  if (!route.empty() || !path.empty()) return std::nullopt;
  return places;
}

// With one of these words in second place, four names can also be a route of the topic NAME, such
// as NAME/subscriptions/S/take. A new route with three or more names after the topic must start
// with one of them, because another word would change the meaning of existing paths.
constexpr auto kTopicRouteWords =
    std::to_array<std::string_view>({"messages", "partitions", "producers", "subscriptions"});

// Removes "/NAME" from the start of `rest` and returns it.
std::string take_path_name(std::string_view& rest) {
  const std::string_view name = rest.substr(0, rest.find('/', 1));
  rest.remove_prefix(name.size());
  return std::string(name);
}

// Expands /api/v3/topics/TENANT/PRODUCT/COMPONENT/NAME/... and /api/v3/topics/NAME/... The result
// does not depend on which topics exist.
std::string expand_short_path(std::string path) {
  constexpr std::string_view kPrefix = "/api/v3/topics";
  if (path != kPrefix && !path.starts_with(std::string(kPrefix) + '/')) return path;
  const std::string_view names = std::string_view(path).substr(kPrefix.size());
  std::string_view rest = names;
  const std::string tenant = take_path_name(rest);
  const std::string product = take_path_name(rest);
  const std::string component = take_path_name(rest);
  if (rest.empty() || std::ranges::count(kTopicRouteWords,
                                         percent_decoded(std::string_view(product).substr(1))) != 0)
    return "/api/v3/tenants/default/products/default/components/default/topics" +
           std::string(names);
  return "/api/v3/tenants" + tenant + "/products" + product + "/components" + component +
         "/topics" + std::string(rest);
}

// Short and former ways to say the same.
std::string in_full(std::string path, std::string_view method) {
  constexpr std::string_view kDelete = "/delete";
  path = expand_short_path(std::move(path));
  const auto parts = std::ranges::count(path, '/');
  if (method == "DELETE" && path.ends_with(kDelete) && parts % 2 == 1) {
    // A request for the key "a/delete" whose slash is not encoded must not delete the key "a".
    std::string shorter = path.substr(0, path.size() - kDelete.size());
    if (!places_in(below(kTopic, kKeyPath), shorter)) return shorter;
  }
  return path;
}

Response no_such_path(const Request& request) {
  if (request.path.starts_with("/api/v3/topics/")) {
    return problem(
        404, "not_found", "no endpoint exists at " + request.path,
        "Check the path against /api/v3/openapi.json. A topic's short path is "
        "/api/v3/topics/NAME or /api/v3/topics/TENANT/PRODUCT/COMPONENT/NAME. If the "
        "product is named messages, partitions, producers or subscriptions, use the long path.");
  }
  return problem(
      404, "not_found", "no endpoint exists at " + request.path,
      "Check the path. This server provides the console at /, the endpoints /healthz, /readyz "
      "and /metrics, and the API that /api/v3/openapi.json describes.");
}

}  // namespace

const std::vector<Route>& all_routes() {
  static const std::vector<Route> routes = make_routes();
  return routes;
}

std::string level_path(const Request& request) {
  std::string path;
  for (const char* const level : {"tenant", "product", "component", "topic"}) {
    const std::string_view name = request.place(level);
    if (!name.empty()) path.append(path.empty() ? "" : "/").append(name);
  }
  return path;
}

std::size_t most_body_bytes(std::string_view method, std::string_view path) {
  if (registry::is_registry_path(path)) return registry::kMaxRequestBytes;
  // The last name alone does not identify the route, because a topic can be named "messages".
  const auto is = [&](std::string_view wanted, std::string_view route) {
    return method == wanted && places_in(below(kTopic, route), in_full(std::string(path), method));
  };
  if (is("POST", "/messages") || is("POST", "/keys") || is("PUT", kKeyPath))
    return kMostMessagesBytes;
  return is("POST", "/subscriptions/{subscription}/answers") ? kMaxAnswersBytes : kMostAdminBytes;
}

void handle(const Asker& asker, Request request, Respond respond) {
  if (registry::is_registry_path(request.path) ||
      (request.path == "/" && request.field("accept").contains("vnd.schemaregistry")))
    return handle_registry(asker, std::move(request), std::move(respond));
  const std::string path = in_full(request.path, request.method);
  std::string allowed;
  for (const Route& route : all_routes()) {
    auto places = places_in(route.path, path);
    if (!places) continue;
    const bool asks =
        route.method == request.method || (route.method == "GET" && request.method == "HEAD");
    if (!asks) {
      allowed += (allowed.empty() ? "" : ", ") + std::string(route.method);
      if (route.method == "GET") allowed += ", HEAD";
      continue;
    }
    request.places = std::move(*places);
    return route.handle(asker, std::move(request), std::move(respond));
  }
  if (allowed.empty()) return respond(no_such_path(request));
  Response response = problem(405, "method_not_allowed",
                              request.path + " does not support the method " + request.method,
                              "Use one of these methods: " + allowed + '.');
  response.fields.emplace_back("Allow", allowed);
  respond(std::move(response));
}

}  // namespace andyx::server::http
