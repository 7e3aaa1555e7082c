#include "tools/cli/user_options.h"

#include <memory>

#include "clients/text/time_text.h"
#include "tools/cli/scope_options.h"
#include "tools/cli/user_commands.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

constexpr const char* kFooter =
    "RESOURCE is * (the whole cluster), TENANT[/PRODUCT[/COMPONENT[/TOPIC]]], or a prefix such as\n"
    "shop/orders/* or shop/orders/eu/inv*. A grant covers everything below its resource, and the "
    "most\n"
    "specific grant applies. A single name means a tenant or, if there is no such tenant, a "
    "topic.\n"
    "KEY is quota-bytes-in, quota-bytes-out or quota-requests (per second), or quota-connections.\n"
    "Quotas apply per node. The key kafka-namespace sets the TENANT/PRODUCT/COMPONENT that Kafka\n"
    "topic names refer to. It applies to andyx-cli with --namespace user.";

void add_places(CLI::App& app, const std::string& name, std::vector<std::string>& places,
                const std::string& what) {
  app.add_option(name, places, what)
      ->type_name("RESOURCE")
      ->expected(1)
      ->allow_extra_args(false)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

void add_expiry(CLI::App& app, std::optional<TimeUs>& expires_us) {
  tools::add_parsed(
      app, "--expires", expires_us, &tools::parse_future_time, "TIME",
      "Expiry time, such as 30d (from now), 2027-01-31 (midnight UTC) or 2027-01-31T12:00:00Z");
}

// `edit` outlives the parser in what the command does.
void add_edit(CLI::App& app, UserEdit& edit, const std::string& name_help) {
  app.add_option("NAME", edit.name, name_help)->required()->type_name("");
  add_places(app, "--admin", edit.administer,
             "Allow administering, producing and consuming on this resource");
  add_places(app, "--produce", edit.produce, "Allow producing to this resource");
  add_places(app, "--consume", edit.consume, "Allow consuming from this resource");
  add_places(app, "--monitor", edit.monitor,
             "Allow reading metrics and status of this resource, but not its messages");
  add_places(app, "--nothing", edit.nothing,
             "Deny all access to this resource, even if a broader grant allows it");
  app.add_option("--new-password-file", edit.password_file,
                 "Read the user's new password from this file instead of prompting for it")
      ->type_name("FILE");
  add_expiry(app, edit.expires_us);
  add_set(app, edit.quotas);
  app.footer(kFooter);
}

void add_users(CLI::App& app, Chosen& chosen) {
  CLI::App& group = add_group(app, "user", "Create, list, describe, alter and delete users");
  const auto created = std::make_shared<UserEdit>(), altered = std::make_shared<UserEdit>();
  const auto named = std::make_shared<std::string>();
  CLI::App& create = add_call(group, "create", "Create a user", chosen,
                              [created](Session& s) { return create_user(s, *created); });
  add_edit(create, *created, "Name of the user");
  create
      .add_flag("--certificate", created->certificate,
                "Authenticate with a client certificate issued to NAME instead of a password")
      ->excludes("--new-password-file");
  create.add_option("--description", created->description, "Free-text description")
      ->type_name("TEXT");

  CLI::App& alter =
      add_call(group, "alter", "Change a user's permissions, password, quotas or expiry", chosen,
               [altered](Session& s) { return alter_user(s, *altered); });
  add_edit(alter, *altered, "Name of the user, or key of a token");
  add_places(alter, "--remove", altered->remove, "Remove the grant for this resource");
  alter.add_flag("--new-password", altered->ask_password, "Prompt for a new password");
  alter.add_flag("--never-expires", altered->never_expires, "Remove the expiry time");

  add_call(group, "list", "List users and their permissions", chosen,
           [](Session& s) { return list_users(s, false); });
  add_call(group, "describe", "Show a user's permissions, quotas and expiry", chosen,
           [named](Session& s) { return describe_user(s, *named, false); })
      .add_option("NAME", *named, "Name of the user")
      ->required()
      ->type_name("");
  add_call(group, "delete", "Delete a user and close the user's connections", chosen,
           [named](Session& s) { return delete_user(s, *named); })
      .add_option("NAME", *named, "Name of the user")
      ->required()
      ->type_name("");
}

void add_tokens(CLI::App& app, Chosen& chosen) {
  CLI::App& group =
      add_group(app, "token", "Create, list, describe and delete tokens for applications");
  const auto spec = std::make_shared<TokenSpec>();
  const auto key = std::make_shared<std::string>();
  CLI::App& create =
      add_call(group, "create", "Create a token and print it; it cannot be shown again", chosen,
               [spec](Session& session) { return create_token(session, *spec); });
  create.add_option("RESOURCE", spec->place, "Resource that the token grants access to")
      ->required()
      ->type_name("");
  auto& roles = *create.add_option_group("roles", "Specify at least one permission");
  roles.require_option(1, 4);
  roles.add_flag("--admin", spec->administer, "Allow administering, producing and consuming");
  roles.add_flag("--produce", spec->produce, "Allow producing");
  roles.add_flag("--consume", spec->consume, "Allow consuming");
  roles.add_flag("--monitor", spec->monitor, "Allow reading metrics and status, but not messages");
  create.add_option("--producer", spec->producer, "Restrict the token to this named producer")
      ->type_name("NAME");
  create
      .add_option("--subscription", spec->subscription, "Restrict the token to this subscription")
      ->type_name("NAME");
  create.add_option("--description", spec->description, "Free-text description")->type_name("TEXT");
  add_expiry(create, spec->expires_us);
  add_set(create, spec->quotas);
  create.footer(kFooter);
  add_call(group, "list", "List tokens and their permissions", chosen,
           [](Session& s) { return list_users(s, true); });
  CLI::App& describe = add_call(group, "describe", "Show a token's permissions, quotas and expiry",
                                chosen, [key](Session& s) { return describe_user(s, *key, true); });
  CLI::App& remove = add_call(group, "delete", "Revoke a token and close its connections", chosen,
                              [key](Session& s) { return delete_user(s, *key); });
  for (CLI::App* command : {&describe, &remove}) {
    command->add_option("KEY", *key, "The part of the token before the colon")
        ->required()
        ->type_name("");
  }
}

}  // namespace

void add_user_commands(CLI::App& app, Chosen& chosen) {
  add_users(app, chosen);
  add_tokens(app, chosen);
  add_call(app, "whoami", "Show your identity, permissions, server, profile and namespace", chosen,
           &show_identity);
}

}  // namespace andyx::cli
