// What can be asked by HTTP, once: method and path, its handler, and what programs
// are told of it (openapi.cc).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "clients/text/show_text.h"
#include "server/http/gateway.h"
#include "server/http/message.h"

namespace andyx::server {
class PasswordHasher;
}

namespace andyx::server::http {

struct Asker {
  Session& session;
  Gateway& gateway;
  PasswordHasher& hasher;
};

struct Route {
  std::string_view method;
  std::string path;  // "/api/v3/tenants/{tenant}"
  void (*handle)(const Asker& asker, Request request, Respond respond) = nullptr;  // on the loop
  // Of those under /api:
  std::string_view summary{};
  std::string_view query{};   // names of parameters, separated by blanks
  std::string_view body{};    // names of schemas; empty: there is none
  std::string_view answer{};  // empty: nothing but the status
};
const std::vector<Route>& all_routes();

constexpr std::uint64_t kMostWaitMs = 60'000;  // for messages

// The limit of a body, except for the messages in it.
constexpr std::size_t kMostAdminBytes = 65'536;

// Finds the handler and calls it. On the session's loop.
void handle(const Asker& asker, Request request, Respond respond);
// Of a request whose body has not come yet.
std::size_t most_body_bytes(std::string_view method, std::string_view path);

// ---- What the routes of one kind add to the table
void add_levels(std::vector<Route>& routes);
void add_topics(std::vector<Route>& routes);
void add_subscriptions(std::vector<Route>& routes);
void add_overviews(std::vector<Route>& routes);
void add_operations(std::vector<Route>& routes);
void add_problems(std::vector<Route>& routes);
void add_backups(std::vector<Route>& routes);
void add_dead_letters(std::vector<Route>& routes);
void add_console(std::vector<Route>& routes);
void add_publishing(std::vector<Route>& routes);
void add_messages(std::vector<Route>& routes);
void add_key_reads(std::vector<Route>& routes);
void add_key_writes(std::vector<Route>& routes);
void add_subscribed(std::vector<Route>& routes);
void add_search(std::vector<Route>& routes);
void add_history(std::vector<Route>& routes);
void add_users(std::vector<Route>& routes);
void add_acls(std::vector<Route>& routes);
void add_schemas(std::vector<Route>& routes);
void add_groups(std::vector<Route>& routes);
void add_transactions(std::vector<Route>& routes);
void add_whoami(std::vector<Route>& routes);

// ---- Their paths
inline constexpr std::string_view kTenant = "/api/v3/tenants/{tenant}";
inline constexpr std::string_view kProduct = "/api/v3/tenants/{tenant}/products/{product}";
inline constexpr std::string_view kComponent =
    "/api/v3/tenants/{tenant}/products/{product}/components/{component}";
inline constexpr std::string_view kTopic =
    "/api/v3/tenants/{tenant}/products/{product}/components/{component}/topics/{topic}";
inline constexpr std::string_view kKeyPath = "/keys/{key_name}";  // below a topic
inline std::string below(std::string_view path, std::string_view rest) {
  return std::string(path).append(rest);
}
// "tenant/product", as far as the path names levels, and the topic.
std::string level_path(const Request& request);
inline std::string name_in(const Request& request, std::string_view place) {
  return std::string(request.place(place));
}

// ---- Handlers that use the embedded client. For administration, see admin_call.h.

template <Gateway::Work work, Gateway::Kind kind = Gateway::Kind::kWaiting>
void by_async_client(const Asker& asker, Request request, Respond respond) {
  asker.gateway.ask(asker.session, std::move(request), std::move(respond), kind, work);
}
template <Response (*answer)(Caller& caller, const Request& request),
          Gateway::Kind kind = Gateway::Kind::kWaiting>
void by_client(const Asker& asker, Request request, Respond respond) {
  asker.gateway.ask(asker.session, std::move(request), std::move(respond), kind,
                    [](const std::shared_ptr<Caller>& caller, const Request& asked,
                       Respond answered) { answered(answer(*caller, asked)); });
}

inline Response json(std::string text, int status = 200) {
  return {.status = status, .type = "application/json", .body = std::move(text)};
}
inline Response json(const cli::Json& value, int status = 200) {
  return json(cli::json_line(value), status);
}

// ---- Handlers of this node
void answer_healthz(const Asker& asker, Request request, Respond respond);
void answer_readyz(const Asker& asker, Request request, Respond respond);
void answer_in_sync(const Asker& asker, Request request, Respond respond);
void answer_metrics(const Asker& asker, Request request, Respond respond);
void answer_openapi(const Asker& asker, Request request, Respond respond);

}  // namespace andyx::server::http
