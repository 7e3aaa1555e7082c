// The routes for backups in the object store.
#include "server/api/backups.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show_backup.h"
#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "server/broker/loop/core_loop.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"

namespace andyx::server::http {
namespace {

// Succeeds with an empty state if there is no object store, so that monitors can always ask.
void describe_any_backups(Admitted<Action::kBackupStatus> admitted, Done<BackupState> done) {
  if (!admitted.loop().node().backups) return done(BackupState{});
  describe_backups(std::move(admitted), std::move(done));
}

void show_backup_status(AdminCall& call) {
  if (call.failed(Input::query(call.request).finish())) return;
  const auto text = [](const BackupState& state) {
    const auto value = client_value(client::backup_status_of, state);
    auto status = cli::backup_status_json(value);
    status["configured"] = state.now_us != 0;
    status["attempted"] =
        state.attempted_us == 0 ? cli::Json() : cli::Json(tools::format_time(state.attempted_us));
    status["verification"] =
        value.verification ? cli::verification_json(*value.verification) : cli::Json();
    return status;
  };
  call.run(describe_any_backups, then_show(text));
}

void show_backups(AdminCall& call) {
  if (call.failed(Input::query(call.request).finish())) return;
  const auto text = [](const BackupState& state) {
    return cli::backups_json(client_value(client::backups_of, state));
  };
  call.run(list_stored_backups, then_show(text));
}

void start_backup(AdminCall& call) {
  Input body = Input::body(call.request);
  const bool take_over = body.flag("take_over").value_or(false);
  const bool verify = body.flag("verify").value_or(false);
  if (call.failed(body.finish())) return;
  const auto text = [](const BackupState& state) {
    return cli::json_line({{"requested", tools::format_time(state.now_us)}});
  };
  call.run(request_backup, then_show(text), take_over, verify);
}

void start_topic_restore(AdminCall& call) {
  Input body = Input::body(call.request);
  const auto topic = body.text("topic"), new_name = body.text("new_name");
  const BackupId backup = body.number("backup", 1, INT64_MAX).value_or(0);
  const bool allows_missing_chunks = body.flag("allow_missing_chunks").value_or(false);
  if (call.failed(body.finish())) return;
  if (!topic || !new_name)
    return call.respond(
        problem({ErrorCode::kBadArgument, "body fields 'topic' and 'new_name' are required"}));
  const auto text = [name = *new_name](const BackupState& state) {
    const auto used = client_value(client::backups_of, state);
    return cli::restored_topic_json(name, used.empty() ? client::BackupInfo{} : used.front());
  };
  call.extra_ms = 120'000;  // finding the topic can take many downloads
  call.run(restore_topic, then_show(text), *topic, *new_name, backup, allows_missing_chunks);
}

}  // namespace

void add_backups(std::vector<Route>& routes) {
  const std::string backups = "/api/v3/clusters/backups";
  routes.insert(routes.end(),
                {{"GET", backups, by_api<show_backups>, "List the backups, the oldest first", "",
                  "", "backups"},
                 {"POST", backups, by_api<start_backup>,
                  "Request a backup or a verification, without waiting for it", "", "new_backup",
                  "requested_backup"},
                 {"GET", backups + "/status", by_api<show_backup_status>,
                  "Show the age of the last backup, the pending bytes and any problem", "", "",
                  "backup_status"},
                 {"POST", backups + "/restore-topic", by_api<start_topic_restore>,
                  "Create a topic from a backup, without waiting until it is filled", "",
                  "restore_topic", "restored_topic"}});
}

}  // namespace andyx::server::http
