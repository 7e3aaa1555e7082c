// The routes that list, create and delete Kafka ACLs.
#include "server/api/acls.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "clients/cpp/src/admin_values.h"
#include "clients/text/show_acl.h"
#include "clients/text/show_text.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"
#include "server/http/page.h"

namespace andyx::server::http {
namespace {

// These routes have the namespace in their path, and accept the objects that they return.
cli::Json acl_object(const Acl& acl) {
  cli::Json object = cli::acl_json(client_value(client::acl_info, acl));
  object.erase("namespace");
  return object;
}

// The operations check the values.
Result<Acl> acl_in_body(const Request& request) {
  Input body = Input::body(request);
  flatbuffers::FlatBufferBuilder builder;
  const auto field = [&](const char* name) {
    const auto text = body.text(name);
    return text ? builder.CreateString(*text) : Made<flatbuffers::String>();
  };
  const auto info = protocol::CreateAclInfo(
      builder, 0, field("principal"), field("permission"), field("operation"),
      field("resource_type"), field("pattern_type"), field("resource_name"), field("host"));
  if (auto valid = body.finish(); !valid) return std::unexpected(valid.error());
  return read_acl_info(*flatbuffers::GetTemporaryPointer(builder, info));
}

void create_one_acl(Admitted<Action::kAclCreate> admitted, const Acl& acl, StatusDone done) {
  create_acls(std::move(admitted), {acl},
              [done = std::move(done)](std::vector<Status> outcomes) mutable {
                done(std::move(outcomes.front()));
              });
}

// Reports whether the ACL existed, so that a mistyped field does not look like a revocation.
void delete_one_acl(Admitted<Action::kAclDelete> admitted, Acl acl, Done<bool> done) {
  acl.name_space = admitted.resource().path;
  const bool existed =
      std::ranges::any_of(list_acls(admitted), [&](const Acl* one) { return *one == acl; });
  delete_acls(std::move(admitted), {acl},
              [existed, done = std::move(done)](const std::vector<Status>& outcomes) mutable {
                if (!outcomes.front()) return done(std::unexpected(outcomes.front().error()));
                done(existed);
              });
}

Result<std::vector<const Acl*>> namespace_acls(Admitted<Action::kAclList> admitted) {
  if (auto valid = check_namespace(admitted.resource().path); !valid)
    return std::unexpected(valid.error());
  return list_acls(admitted);
}

void get_acls(AdminCall& call) {
  Input query = Input::query(call.request);
  const Page page = Page::of(query);
  if (call.failed(query.finish())) return;
  const auto text = [page](const std::vector<const Acl*>& acls) {
    std::vector<std::pair<std::string, const Acl*>> named;
    named.reserve(acls.size());
    for (const Acl* acl : acls) named.emplace_back(acl_text(*acl), acl);
    const std::string next =
        page.cut(named, [](const auto& one) -> const std::string& { return one.first; });
    cli::Json list = cli::Json::array();
    for (const auto& one : named) list.push_back(acl_object(*one.second));
    return with_next({{"acls", list}}, next);
  };
  call.run(namespace_acls, then_show(text));
}

void post_acl(AdminCall& call) {
  const auto acl = acl_in_body(call.request);
  if (call.failed(acl)) return;
  const auto show = [text = cli::json_line(acl_object(*acl))](AdminCall& same) {
    same.respond(json(text, 201));
  };
  call.run(create_one_acl, then_continue(show), *acl);
}

void remove_acl(AdminCall& call) {
  const auto acl = acl_in_body(call.request);
  if (call.failed(acl)) return;
  const auto text = [](bool existed) { return cli::json_line({{"deleted", existed}}); };
  call.run(delete_one_acl, then_show(text), *acl);
}

void get_acl_namespaces(AdminCall& call) {
  Input query = Input::query(call.request);
  const Page page = Page::of(query);
  if (call.failed(query.finish())) return;
  const auto show = [page](AdminCall& same, std::vector<AclNamespace> found) {
    const std::string next = page.cut(found, [](const AclNamespace& one) { return one.path; });
    cli::Json list = cli::Json::array();
    for (const AclNamespace& one : found)
      list.push_back({{"namespace", one.path}, {"acl_count", one.acl_count}});
    same.respond(json(with_next({{"namespaces", list}}, next)));
  };
  call.run(list_acl_namespaces, show);
}

}  // namespace

void add_acls(std::vector<Route>& routes) {
  const std::string acls = below(kComponent, "/acls");
  routes.insert(routes.end(), {{"GET", "/api/v3/acls", by_api<get_acl_namespaces>,
                                "List the namespaces whose Kafka ACLs you may list", "limit after",
                                "", "acl_namespaces"},
                               {"GET", acls, by_api<get_acls>,
                                "List the Kafka ACLs of the namespace", "limit after", "", "acls"},
                               {"POST", acls, by_api<post_acl>,
                                "Create a Kafka ACL if it does not exist", "", "acl", "acl"},
                               {"POST", acls + "/delete", by_api<remove_acl>, "Delete a Kafka ACL",
                                "", "acl", "acl_deleted"}});
}

}  // namespace andyx::server::http
