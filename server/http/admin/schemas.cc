#include "server/http/admin/schemas.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "protocol/text/encodings.h"
#include "server/api/schemas.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"
#include "server/http/page.h"

namespace andyx::server::http {
namespace {

constexpr const char* kRegistryType = "application/vnd.schemaregistry.v1+json";

void get_registry_namespaces(AdminCall& call) {
  Input query = Input::query(call.request);
  const Page page = Page::of(query);
  if (call.failed(query.finish())) return;
  call.run(list_registry_namespaces, [page](AdminCall& same, std::vector<RegistryNamespace> found) {
    const std::string next =
        page.cut(found, [](const RegistryNamespace& one) { return one.name_space; });
    cli::Json list = cli::Json::array();
    for (const RegistryNamespace& one : found)
      list.push_back({{"namespace", one.name_space}, {"bytes", one.bytes}});
    same.respond(json(with_next({{"namespaces", list}}, next)));
  });
}

// Removes /registry/TENANT/PRODUCT/COMPONENT from the path, and returns the namespace.
std::string take_registry_namespace(std::string& path) {
  constexpr std::string_view kPrefix = "/registry/";
  if (!path.starts_with(kPrefix)) return {};
  std::size_t end = kPrefix.size();
  for (int level = 0; level < 3; ++level) end = std::min(path.find('/', end + 1), path.size());
  std::string name_space =
      percent_decoded(std::string_view(path).substr(kPrefix.size(), end - kPrefix.size()));
  path.erase(0, end);
  return name_space;
}

}  // namespace

void handle_registry(const Asker& asker, Request request, Respond respond) {
  const std::string name_space = take_registry_namespace(request.path);
  const char* const type =
      request.field("accept").starts_with("application/json") ? "application/json" : kRegistryType;
  if (request.path.size() <= 1)
    return respond({.type = type, .body = "{}"});  // Tools test the URL.
  if (!request.query.empty()) request.path += '?' + request.query;
  if (request.method == "HEAD") request.method = "GET";
  serve_registry(
      asker.session,
      {name_space, request.method, request.path, std::move(request.body), kMaxNamespaceSchemaBytes},
      [&loop = asker.session.loop(), id = asker.session.id(), type,
       respond = std::move(respond)](Result<RegistryResponse> response) mutable {
        if (!response) return respond(problem(response.error()));
        if (Session* const session = loop.find_session(id))
          session->usage().take_answer(0, response->content.size());
        respond({.status = response->status, .type = type, .body = std::move(response->content)});
      });
}

void convert_to_registry_error(Response& response) {
  constexpr int kForbidden = 403, kAccessDenied = 40301;
  if (!response.problem_fields) return;
  const cli::Json& body = *response.problem_fields;
  response.type = kRegistryType;
  response.body =
      registry::error_json(response.status == kForbidden ? kAccessDenied : response.status,
                           body.value("detail", "") + ". " + body.value("remedy", ""));
}

void add_schemas(std::vector<Route>& routes) {
  routes.push_back({"GET", "/api/v3/schemas", by_api<get_registry_namespaces>,
                    "List the namespaces whose schemas you may read", "limit after", "",
                    "schema_namespaces"});
}

}  // namespace andyx::server::http
