#include "tools/cli/backup_options.h"

#include <cstdint>
#include <memory>

#include "tools/cli/backup_commands.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

void add_backup_timeout(CLI::App& command, Waiting& waiting) {
  tools::add_duration<std::uint32_t>(
      command, "--wait-timeout", waiting.timeout_ms,
      "Exit with status 4 after waiting this long; the work continues (default: no limit)", 1);
}

void add_backup_create(CLI::App& group, Chosen& chosen) {
  const auto options = std::make_shared<BackupCreateOptions>();
  CLI::App& command =
      add_call(group, "create", "Take a backup now, and wait until it is complete", chosen,
               [options](Session& s) { return create_backup(s, *options); });
  command.add_flag(
      "--take-over", options->take_over,
      "Make this cluster the owner of the object store. The former owner can no longer write to it");
  add_backup_timeout(command, options->waiting);
}

void add_backup_verify(CLI::App& group, Chosen& chosen) {
  const auto waiting = std::make_shared<Waiting>(Waiting{.wait = true});
  CLI::App& command = add_call(
      group, "verify", "Read and repair the objects of all backups now, and wait for the result",
      chosen, [waiting](Session& s) { return verify_backups(s, *waiting); });
  add_backup_timeout(command, *waiting);
  command.footer("Exits with status 3 if any retained backup still has a damaged object.");
}

void add_topic_restore(CLI::App& group, Chosen& chosen) {
  const auto options = std::make_shared<TopicRestoreOptions>();
  CLI::App& command = add_call(
      group, "restore-topic", "Create a topic from a backup, and wait until it can be read", chosen,
      [options](Session& s) { return restore_topic(s, *options); });
  add_topic_name(command, options->topic);
  command.add_option("--as", options->new_name, "Name of the new topic, which must not exist")
      ->required()
      ->type_name("NEW");
  tools::add_number<std::uint64_t>(
      command, "--backup", options->backup, "ID",
      "Backup to use (default: the newest consistent one that has the topic)", 1);
  command.add_flag(
      "--allow-missing-chunks", options->allow_missing_chunks,
      "Restore everything else if objects are missing, corrupt or unreadable, and list what is lost");
  add_backup_timeout(command, options->waiting);
  command.footer("The new topic has no subscriptions and no retention limit.");
}

}  // namespace

void add_backup_commands(CLI::App& app, Chosen& chosen) {
  CLI::App& group = add_group(
      app, "backup", "Take, list and verify backups in the object store, and restore topics");
  add_backup_create(group, chosen);
  add_backup_verify(group, chosen);
  add_call(group, "list", "List the backups, the oldest first", chosen, list_backups);
  add_call(group, "status", "Show the age of the last backup, the pending bytes and any problem",
           chosen, show_backup_status);
  add_topic_restore(group, chosen);
  group.footer(
      "To restore a whole cluster, or to verify a backup without one, use andyx-server backup.\n"
      "Without an object store, andyx-cli metadata backup saves the metadata, but no messages.");
}

}  // namespace andyx::cli
