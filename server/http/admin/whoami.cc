// The route that reports who sent the request, and what this principal may do at a path. It needs
// no admission, because a client that has not signed in must be able to learn that it has to.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "clients/cpp/src/admin_values.h"
#include "clients/text/show_acl.h"
#include "clients/text/show_text.h"
#include "server/api/acls.h"
#include "server/api/users.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

// `level` is empty for the cluster.
cli::Json permissions_at(Session& session, const std::optional<LevelPath>& level) {
  const Access& access = session.access();
  const Place place = !level ? Place::of_level(kClusterPath)
                      : level->level == Level::kTopic
                          ? Place::of_topic(session.image(), level->path)
                          : Place::of_level(level->path);
  const auto can = [&](Action action) {
    return access.permits(session, permission_for(action), place);
  };
  const auto& identity = session.identity();
  const bool any_producer = !identity || identity->spec.producer.empty();
  const bool any_subscription = !identity || identity->spec.subscription.empty();
  const bool enforced = access.authorizes(session.image(), place);

  bool acls = false;
  if (level && level->level >= Level::kComponent) {
    const LevelPath component = level->level == Level::kTopic ? level->parent() : *level;
    acls = access.permits(session, permission_for(Action::kAclCreate),
                          Place::of_namespace(component.path));
  }
  const auto manages = [&](const Grant& grant) { return may_manage_users(session, {grant}); };
  const bool users = level ? manages({.place = level->path})
                           : manages({.place = "*"}) ||
                                 (identity && std::ranges::any_of(identity->spec.grants, manages));
  return {{"produce", can(Action::kProduce) && (any_producer || !enforced)},
          {"read", can(Action::kRead) && (any_subscription || !enforced)},
          {"consume", can(Action::kSubscribe)},
          {"administer", can(Action::kSubscriptionCreate)},
          {"create", can(Action::kTopicCreate)},
          {"alter", can(Action::kTopicAlter)},
          {"delete", can(Action::kTopicDelete)},
          {"configure", can(Action::kSettingsSet)},
          {"manage_acls", acls},
          {"manage_users", users},
          {"operate", access.permits(session, Right::kOperate, Place::cluster())}};
}

void answer_whoami(const Asker& asker, Request request, Respond respond) {
  Input query = Input::query(request);
  const std::string path = query.text("path").value_or("");
  if (auto valid = query.finish(); !valid) return respond(problem(valid.error()));
  std::optional<LevelPath> level;
  if (!path.empty()) {
    auto parsed = LevelPath::parse(path);
    if (!parsed) return respond(problem(parsed.error()));
    level = std::move(*parsed);
  }
  Session& session = asker.session;
  const IdentitySpec user = current_user(session).spec;
  const auto or_null = [](const std::string& text) {
    return text.empty() ? cli::Json() : cli::Json(text);
  };
  cli::Json grants = cli::Json::array();
  for (const Grant& grant : user.grants)
    grants.push_back({{"place", grant.place}, {"roles", roles_text(grant.roles)}});
  cli::Json acls = cli::Json::array();
  for (const Acl& acl : own_acls(session))
    acls.push_back(cli::acl_json(client_value(client::acl_info, acl)));
  respond(json(cli::json_line(
      {{"user", or_null(user.name)},
       {"token", user.token},
       {"sign_in_required", !session.access().permits(session, Right::kDescribe, Place{})},
       {"checked", session.access().checks()},
       {"namespace", or_null(user.kafka_namespace)},
       {"grants", grants},
       {"acls", acls},
       {"can", permissions_at(session, level)}})));
}

}  // namespace

void add_whoami(std::vector<Route>& routes) {
  routes.push_back({"GET", "/api/v3/whoami", answer_whoami,
                    "Get the authenticated user, and what this user may do at a path", "path", "",
                    "whoami"});
}

}  // namespace andyx::server::http
