// tenant, product and component commands.
#include "clients/text/show.h"
#include "clients/text/show_scope.h"
#include "clients/text/show_text.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {

Outcome run_command(Session& session, const ScopeCreate& command) {
  return show(session, session.client.admin().scopes().create(command.path, command.description),
              &scope_json, &scope_table);
}

Outcome run_command(Session& session, const ScopeList& command) {
  const auto scopes = session.client.admin().scopes().list(command.parent);
  if (!scopes) return std::unexpected(scopes.error());
  return print(session.json() ? json_line(scopes_json(command.level, *scopes))
                              : scopes_table(command.level, *scopes, session.options.wide));
}

Outcome run_command(Session& session, const ScopeDescribe& command) {
  return show(session, session.client.admin().scopes().describe(command.path), &scope_json,
              &scope_table);
}

Outcome run_command(Session& session, const ScopeDelete& command) {
  const std::string scope = std::string(level_word(command.level)) + " " + command.path;
  const std::string consequences =
      "This deletes the " + scope + " with its settings and retention policy, if it is empty.\n";
  return run_confirmed(session, consequences, [&]() -> Outcome {
    const Status removed = session.client.admin().scopes().remove(command.path);
    if (!removed) return std::unexpected(removed.error());
    return print(session.json() ? json_line({{"deleted", command.path}})
                                : "deleted " + scope + '\n');
  });
}

}  // namespace andyx::cli
