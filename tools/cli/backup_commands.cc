#include "tools/cli/backup_commands.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "clients/text/progress.h"
#include "clients/text/show_backup.h"
#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "protocol/base/try.h"
#include "tools/cli/cluster_wait.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"
#include "tools/cli/schema/registry.h"

namespace andyx::cli {
namespace {

// Prints the first consistent backup from `id` on, because that one may have expired already.
Outcome show_created_backup(Session& session, std::uint64_t id) {
  const auto backups = session.client.admin().list_backups();
  ANDYX_TRY(backups);
  const auto found = std::ranges::find_if(
      *backups, [id](const client::BackupInfo& one) { return one.backup >= id && one.consistent; });
  if (found == backups->end())
    return fail(ErrorCode::kObjectStoreUnavailable,
                "backup " + number(id) + " was written, but the object store does not list it");
  return print(session.json() ? json_line(backup_json(*found)) : backup_table(*found));
}

// Takes a backup, and returns the status once it has succeeded or failed, or nothing after a
// timeout. `requested_us` becomes the time of the last request.
Result<std::optional<client::BackupStatus>> attempt_backup(client::Admin& admin, bool take_over,
                                                           ClusterWait& wait,
                                                           TimeUs& requested_us) {
  auto requested = admin.request_backup(take_over);
  while (true) {
    ANDYX_TRY(requested);
    const auto status = admin.backup_status();
    ANDYX_TRY(status);
    requested_us = requested->now_us;
    const bool has_ended = status->attempted_us >= requested_us;
    const bool is_catching_up = status->problem &&
                                status->problem->code == ErrorCode::kOverloaded &&
                                status->backed_up_us < requested_us;
    if (has_ended && !is_catching_up) return *status;
    // A new controller starts an attempt by itself, but its clock may be behind.
    const bool is_new_controller =
        status->now_us < requested->now_us || status->attempted_us < requested->attempted_us;
    if (has_ended || is_new_controller) requested = admin.request_backup();
    const std::string pending =
        tools::short_bytes(static_cast<double>(status->pending_bytes)) + " pending";
    if (!wait.pause(isatty(STDERR_FILENO) != 0 ? pending : "")) return std::nullopt;
  }
}

Outcome run_backup(Session& session, const BackupCreateOptions& options) {
  client::Admin admin = session.client.admin();
  ClusterWait wait(options.waiting);
  TimeUs requested_us = 0;
  const auto ended = attempt_backup(admin, options.take_over, wait, requested_us);
  ANDYX_TRY(ended);
  if (!*ended) return tools::kTimedOut;
  const client::BackupStatus& status = **ended;
  if (auto problem = status.problem) {
    if (status.backed_up_us < requested_us) return std::unexpected(*problem);
    if (problem->code == ErrorCode::kDataLoss) {
      problem->message.insert(0, "backup " + number(status.last_backup) + " was written, but ");
      return std::unexpected(*problem);
    }
    print_note(escape_field(problem->message));
  }
  return show_created_backup(session, status.last_backup);
}

Outcome show_verification(Session& session, const client::BackupVerification& result,
                          const std::optional<Error>& problem) {
  Outcome printed =
      print(session.json() ? json_line(verification_json(result)) : verification_table(result));
  if (!result.failure.empty())
    return fail(ErrorCode::kObjectStoreUnavailable,
                "the verification is incomplete: " + result.failure,
                "Check the object store, then run the command again.");
  if (!result.damaged.empty())
    return fail(ErrorCode::kDataLoss, "damage remains" + (problem ? ": " + problem->message : ""),
                problem ? std::string(problem->borrowed_remedy()) : "Run the command again.");
  if (result.replaced.empty()) return printed;
  return fail(ErrorCode::kDataLoss,
              "the objects of the newest backup are intact, but older backups remain damaged",
              "Put the objects back from a copy of the store, or wait until those backups expire.");
}

// A problem is always shown, because the verification waits if too many repairs fail.
std::string verification_progress(const client::BackupStatus& status) {
  if (status.problem) return escape_field(status.problem->message);
  if (!status.verification || isatty(STDERR_FILENO) == 0) return "";
  return tools::short_bytes(static_cast<double>(status.verification->bytes)) + " read";
}

// Returns an empty string if every partition can be read.
std::string restore_progress(const client::TopicInfo& topic) {
  std::uint64_t restored = 0;
  std::string cause;
  for (const client::PartitionInfo& partition : topic.partitions) {
    // Only a main that has opened the partition reports the offsets of its replicas.
    if (!partition.replica_offsets.empty())
      ++restored;
    else if (cause.empty())
      cause = partition.note;
  }
  if (restored == topic.partitions.size()) return "";
  return number(restored) + " of " + counted(topic.partitions.size(), "partition") + " restored" +
         (cause.empty() ? "" : "; " + escape_field(cause));
}

// In a large topic, only the replicas find corrupt objects, after the topic has been created.
Status report_lost_messages(const client::TopicInfo& topic, const TopicRestoreOptions& options) {
  bool has_lost = false;
  for (const client::PartitionInfo& partition : topic.partitions) {
    for (const client::OffsetRange& range : partition.lost_ranges) {
      has_lost = true;
      print_note(escape_field(options.new_name) + " partition " + number(partition.partition) +
                 ": the offsets " + number(range.first) + " to " + number(range.last) +
                 " are lost");
    }
  }
  if (!has_lost || options.allow_missing_chunks) return {};
  return fail(ErrorCode::kDataLoss, "the new topic exists, but some of its messages are lost",
              "Keep it, or delete it and select an earlier backup with --backup.");
}

// A restored topic keeps its settings, but the schemas stay under the subject of the original.
void note_validation_without_subject(client::Admin admin, const std::string& name) {
  const auto topic = TopicName::parse(name);
  if (!topic) return;
  const auto scope = admin.scopes().settings(topic->path());
  if (!scope) return;
  const auto setting =
      std::ranges::find(scope->settings, "schema-validation", &client::Setting::key);
  if (setting == scope->settings.end() || setting->value == "false") return;
  const std::string subject = topic->topic + "-value", name_space = namespace_of(*topic);
  if (Registry(std::move(admin), name_space).get(subject_path(subject) + "/versions")) return;
  print_note(fmt::format(
      "the new topic has schema-validation={}, so it rejects new messages until the subject {} has their schema",
      setting->value, subject));
  print_note(fmt::format(
      "register the schema with 'andyx-cli schema create {} --file FILE --namespace {}', or disable the validation with 'andyx-cli topic alter {} --set schema-validation=false'",
      subject, name_space, topic->path()));
}

}  // namespace

Outcome create_backup(Session& session, const BackupCreateOptions& options) {
  if (!options.take_over) return run_backup(session, options);
  const std::string consequences =
      "This makes this cluster the owner of the object store. The former owner can no longer\n"
      "write to it, and its backups and tiered messages can be deleted as its backups expire.\n";
  return run_confirmed(session, consequences, [&] { return run_backup(session, options); });
}

Outcome verify_backups(Session& session, const Waiting& waiting) {
  client::Admin admin = session.client.admin();
  ClusterWait wait(waiting);
  ANDYX_TRY(admin.request_backup_verification());
  for (TimeUs repair_requested_us = 0;;) {
    const auto status = admin.backup_status();
    ANDYX_TRY(status);
    const auto& result = status->verification;
    if (!result) {
      // A new controller knows nothing of the request, and accepts it after its first backup.
      const auto again = admin.request_backup_verification();
      if (!again && again.error().code != ErrorCode::kNoController) ANDYX_TRY(again);
      repair_requested_us = 0;
    } else if (!result->running) {
      if (repair_requested_us != 0 || result->damaged.empty() || !result->failure.empty())
        return show_verification(session, *result, status->problem);
      // Repairs are part of a backup.
      const auto ended = attempt_backup(admin, false, wait, repair_requested_us);
      ANDYX_TRY(ended);
      if (!*ended) return tools::kTimedOut;
      continue;
    }
    if (!wait.pause(verification_progress(*status))) return tools::kTimedOut;
  }
}

Outcome list_backups(Session& session) {
  return show(session, session.client.admin().list_backups(), &backups_json, &backups_table);
}

Outcome show_backup_status(Session& session) {
  return show(session, session.client.admin().backup_status(), &backup_status_json,
              &backup_status_table);
}

Outcome restore_topic(Session& session, const TopicRestoreOptions& options) {
  client::Admin admin = session.client.admin();
  const std::string name = session.full_name(options.new_name);
  const std::string original = session.full_name(options.topic);
  auto source = admin.restore_topic(original, name, options.backup);
  if (!source && source.error().code == ErrorCode::kDataLoss && options.allow_missing_chunks) {
    print_note(escape_field(source.error().message));
    source = admin.restore_topic(original, name, options.backup, true);
  }
  ANDYX_TRY(source);
  print_note("the new topic has no subscriptions and no retention limit");
  note_validation_without_subject(admin, name);
  ClusterWait wait(options.waiting);
  while (true) {
    const auto topic = admin.describe_topic(name);
    ANDYX_TRY(topic);
    const std::string progress = restore_progress(*topic);
    if (progress.empty()) {
      ANDYX_TRY(report_lost_messages(*topic, options));
      break;
    }
    if (!wait.pause(progress)) return tools::kTimedOut;
  }
  if (session.json()) return print(json_line(restored_topic_json(name, *source)));
  return print("restored " + topic_url(name) + " from backup " + number(source->backup) + " of " +
               tools::format_time_s(source->time_us) + '\n');
}

}  // namespace andyx::cli
