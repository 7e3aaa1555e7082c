// whoami: the identity that the server sees, and the options that led to it.
#include "clients/text/show_acl.h"
#include "clients/text/show_text.h"
#include "clients/text/show_user.h"
#include "tools/cli/print_result.h"
#include "tools/cli/user_commands.h"

namespace andyx::cli {
namespace {

Json text_or_null(const std::string& text) { return text.empty() ? Json() : Json(text); }

// An identity provider can choose any name, which must not control the terminal.
std::string whoami_line(std::string label, const std::string& value) {
  constexpr std::size_t kLabelWidth = 13;
  label.resize(kLabelWidth, ' ');
  const std::string escaped = Json(value).dump(-1, ' ', false, Json::error_handler_t::replace);
  return label + escaped.substr(1, escaped.size() - 2) + '\n';
}

std::string permissions_text(const Json& grants) {
  std::string text;
  for (const Json& grant : grants) {
    if (!text.empty()) text += ", ";
    text += grant.at("roles").get<std::string>() + ':' + grant.at("place").get<std::string>();
  }
  return text.empty() ? "none" : text;
}

}  // namespace

Outcome show_identity(Session& session) {
  const auto user = session.client.admin().users().current();
  if (!user) return std::unexpected(user.error());
  const GlobalOptions& options = session.options;
  const Json described = user_json(*user);
  const std::string name_space = session.kafka_namespace();
  const auto acls = session.client.acls().own();
  if (!acls) return std::unexpected(acls.error());
  if (session.json()) {
    Json acl_list = Json::array();
    for (const client::Acl& acl : *acls) acl_list.push_back(acl_json(acl));
    return print(json_line({{"user", text_or_null(user->name)},
                            {"token", user->token},
                            {"grants", described.at("grants")},
                            {"acls", acl_list},
                            {"expires", described.at("expires")},
                            {"kafka_namespace", text_or_null(user->kafka_namespace)},
                            {"namespace", name_space},
                            {"server", options.server},
                            {"profile", text_or_null(options.profile)}}));
  }
  std::string text;
  if (user->name.empty()) {
    const bool is_socket = options.server.contains('/');
    text = whoami_line("user", is_socket ? "owner of the admin socket" : "anonymous");
  } else {
    text = whoami_line(user->token ? "token" : "user", user->name) +
           whoami_line("permissions", permissions_text(described.at("grants")));
  }
  for (const client::Acl& acl : *acls) text += whoami_line("ACL", acl_summary(acl));
  if (user->expires_us != 0) text += whoami_line("expires", described.at("expires"));
  text += whoami_line("server", options.server);
  if (!options.profile.empty()) text += whoami_line("profile", options.profile);
  const Outcome printed = print(text + whoami_line("namespace", name_space));
  if (!user->kafka_namespace.empty() && user->kafka_namespace != name_space) {
    print_note("to use your own namespace, " + user->kafka_namespace +
               ", pass --namespace user or save that option in a profile");
  }
  return printed;
}

}  // namespace andyx::cli
