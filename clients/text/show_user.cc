#include "clients/text/show_user.h"

#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {
namespace {

std::string roles_of(const client::Grant& grant) {
  std::string roles;
  const auto add = [&](bool has, const char* role) {
    if (has) roles += (roles.empty() ? "" : "+") + std::string(role);
  };
  add(grant.administer, "admin");
  add(grant.produce, "produce");
  add(grant.consume, "consume");
  add(grant.monitor, "monitor");
  return roles.empty() ? "nothing" : roles;
}

}  // namespace

Json user_json(const client::UserInfo& user) {
  Json grants = Json::array();
  for (const client::Grant& grant : user.grants)
    grants.push_back(Json{{"place", grant.place}, {"roles", roles_of(grant)}});
  Json json{{user.token ? "token" : "user", user.name},
            {"grants", grants},
            {"description", user.description},
            {"created", tools::format_time(user.created_us)},
            {"expires", user.expires_us == 0 ? Json() : Json(tools::format_time(user.expires_us))}};
  if (!user.token) json["password"] = user.has_secret;
  for (const auto& [key, value] : user.quotas) json["quotas"][key] = std::stoull(value);
  if (!user.producer.empty()) json["producer"] = user.producer;
  if (!user.subscription.empty()) json["subscription"] = user.subscription;
  if (!user.kafka_namespace.empty()) json["kafka_namespace"] = user.kafka_namespace;
  return json;
}

std::string users_table(const std::vector<client::UserInfo>& users, bool tokens) {
  tools::Table table({tokens ? "TOKEN" : "USER", "PERMISSIONS", "EXPIRES", "?RESTRICTED-TO",
                      "?QUOTAS", "?KAFKA-NAMESPACE", "?~DESCRIPTION"});
  for (const client::UserInfo& user : users) {
    std::string rights;
    for (const client::Grant& grant : user.grants)
      rights += (rights.empty() ? "" : ",") + roles_of(grant) + ':' + grant.place;
    std::string only = user.producer.empty() ? "" : "producer " + user.producer;
    if (!user.subscription.empty())
      only += (only.empty() ? "" : ",") + ("subscription " + user.subscription);
    std::string quotas;
    for (const auto& [key, value] : user.quotas)
      quotas +=
          (quotas.empty() ? "" : ",") + key.substr(std::string_view("quota-").size()) + '=' + value;
    table.add({user.name, rights.empty() ? "-" : rights,
               user.expires_us == 0 ? "never" : tools::format_time_s(user.expires_us), only, quotas,
               user.kafka_namespace, user.description});
  }
  return table.text();
}

Json users_json(const std::vector<client::UserInfo>& users, bool tokens) {
  const char* const name = tokens ? "tokens" : "users";
  Json json{{name, Json::array()}};
  for (const client::UserInfo& user : users) json[name].push_back(user_json(user));
  return json;
}

Json token_json(const client::MadeToken& made) {
  Json json = user_json(made.change.user);
  json["secret"] = made.token;
  return json;
}

}  // namespace andyx::cli
