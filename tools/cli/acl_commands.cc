#include "tools/cli/acl_commands.h"

#include "clients/text/show_acl.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"
#include "tools/cli/session.h"

namespace andyx::cli {
namespace {

struct AclOptions {
  std::string user, host = "*";
  std::vector<std::string> operations, topics, groups, transactional_ids;
  bool cluster = false, prefix = false, deny = false, dry_run = false;

  std::string principal() const { return user.starts_with("User:") ? user : "User:" + user; }
};

// Returns an ACL for each combination of an operation and a resource.
Result<std::vector<client::Acl>> acls_of_options(const AclOptions& options,
                                                 const std::string& name_space, bool creates) {
  std::vector<client::Acl> acls;
  const auto add = [&](const std::string& type, const std::string& name) {
    for (const std::string& operation : options.operations) {
      acls.push_back({options.principal(), options.deny ? "deny" : "allow", operation, type,
                      options.prefix && type != "cluster" ? "prefixed" : "literal", name,
                      options.host, name_space});
    }
  };
  for (const std::string& name : options.topics) {
    if (creates &&
        (name.contains('/') || (name.contains('*') && (name != "*" || options.prefix)))) {
      return fail(
          ErrorCode::kBadName, "an ACL for the topic " + name + " would match nothing",
          "Specify a name without slashes, and select its component with --namespace. To match the start of names, omit the * and pass --prefix.");
    }
    add("topic", name);
  }
  for (const std::string& name : options.groups) add("group", name);
  for (const std::string& name : options.transactional_ids) add("transactional_id", name);
  if (options.cluster) add("cluster", "kafka-cluster");
  return acls;
}

Outcome print_acls(const Session& session, const char* field, const std::string& heading,
                   const std::vector<client::Acl>& acls) {
  if (!session.json())
    return print(heading + (acls.empty() && !heading.empty() ? "" : acls_table(acls)));
  Json list = Json::array();
  for (const client::Acl& acl : acls) list.push_back(acl_json(acl));
  return print(json_line({{field, list}}));
}

Outcome list_acls(Session& session, const AclOptions& options) {
  auto acls = session.client.acls().list(session.kafka_namespace());
  if (!acls) return std::unexpected(acls.error());
  if (!options.user.empty())
    std::erase_if(*acls, [&](const client::Acl& acl) {
      return acl.principal != options.principal() && acl.principal != "User:*";
    });
  if (acls->empty())
    print_note("no ACLs were found in the namespace " + session.kafka_namespace() +
               "; --namespace selects another one");
  return print_acls(session, "acls", "", *acls);
}

Outcome send_acls(Session& session, const std::vector<client::Acl>& wanted, bool creates) {
  const std::string name_space = session.kafka_namespace();
  const auto changed = creates ? session.client.acls().create(name_space, wanted)
                               : session.client.acls().remove(name_space, wanted);
  if (!changed) return std::unexpected(changed.error());
  if (!changed->is_enforced)
    print_note(
        "ACLs have no effect in " + name_space +
        ", because permissions are not checked there. To check them, create the tenant and run andyx-cli tenant settings TENANT --set authorization=true");
  const char* const verb = creates ? "created" : "deleted";
  const Outcome printed = print_acls(
      session, verb,
      std::string(verb) + ' ' + counted(changed->acls.size(), "ACL") + " in " + name_space + '\n',
      changed->acls);
  // A mistyped option must not look like a revocation.
  if (creates || changed->acls.size() == wanted.size()) return printed;
  return fail(ErrorCode::kBadArgument,
              counted(wanted.size() - changed->acls.size(), "ACL") + " did not exist",
              "Specify every part exactly as andyx-cli acl list shows it.");
}

Outcome change_acls(Session& session, const AclOptions& options, bool creates) {
  const std::string name_space = session.kafka_namespace();
  const auto wanted = acls_of_options(options, name_space, creates);
  if (!wanted) return std::unexpected(wanted.error());
  if (options.dry_run && !creates) {
    const auto existing = session.client.acls().list(name_space);
    if (!existing) return std::unexpected(existing.error());
    for (const client::Acl& acl : *wanted) {
      if (std::ranges::count(*existing, acl_json(acl), acl_json) == 0)
        print_note("no ACL matches " + acl.operation + " on " + acl.resource_name);
    }
  }
  if (options.dry_run)
    return print_acls(session, "acls", "dry run in " + name_space + "; nothing has changed\n",
                      *wanted);
  return run_confirmed(
      session,
      creates ? "" : "This deletes these ACLs in " + name_space + ":\n" + acls_table(*wanted),
      [&] { return send_acls(session, *wanted, creates); });
}

void add_acl_options(CLI::App& app, AclOptions& options) {
  app.add_option("USER", options.user,
                 "Name of a user, key of a token, or * for all users of the namespace")
      ->required()
      ->type_name("");
  app.add_option(
         "--operation", options.operations,
         "read, write, create, delete, alter, describe, describe_configs, alter_configs or all. Separate several with commas")
      ->required()
      ->delimiter(',')
      ->allow_extra_args(false)
      ->type_name("OPERATION");
  CLI::App& resources = *app.add_option_group(
      "Resources", "Specify at least one. Each can be repeated, and * means all names");
  resources.require_option(1, 0);
  resources.add_option("--topic", options.topics, "A topic in the namespace")
      ->allow_extra_args(false)
      ->type_name("NAME");
  resources.add_option("--group", options.groups, "A Kafka group")
      ->allow_extra_args(false)
      ->type_name("ID");
  resources.add_option("--transactional-id", options.transactional_ids, "A transactional id")
      ->allow_extra_args(false)
      ->type_name("ID");
  resources.add_flag("--cluster", options.cluster,
                     "Kafka's resource Cluster, which stands for the namespace");
  app.add_flag("--prefix", options.prefix, "Match all names that start with the specified ones");
  app.add_flag("--deny", options.deny, "Deny the operations instead of allowing them");
  app.add_option("--host", options.host,
                 "Apply only to clients with this IP address (default: all)")
      ->type_name("ADDRESS");
  app.add_flag("--dry-run", options.dry_run,
               "Show the ACLs that the options describe, but change nothing");
}

}  // namespace

void add_acl_commands(CLI::App& app, Chosen& chosen) {
  CLI::App& parent = add_group(app, "acl", "Create, list and delete Kafka ACLs");
  const auto options = std::make_shared<AclOptions>();
  add_acl_options(
      add_call(parent, "create", "Create an ACL for each operation on each resource", chosen,
               [options](Session& session) { return change_acls(session, *options, true); }),
      *options);
  add_call(parent, "list", "List the ACLs of a namespace", chosen,
           [options](Session& session) { return list_acls(session, *options); })
      .add_option("USER", options->user, "List only the ACLs for this user and for *")
      ->type_name("");
  add_acl_options(
      add_call(parent, "delete", "Delete the ACLs that the same options would create", chosen,
               [options](Session& session) { return change_acls(session, *options, false); }),
      *options);
  parent.footer(
      "Select the namespace with --namespace.\nExample: andyx-cli acl create billing --operation read --topic placed --group invoices");
}

}  // namespace andyx::cli
