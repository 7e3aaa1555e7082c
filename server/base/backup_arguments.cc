#include "server/base/backup_arguments.h"

#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>
#include <string>
#include "protocol/base/command_line.h"
#include "protocol/base/size_text.h"
#include "server/base/config_options.h"
#include "server/base/help_formatter.h"
#include "server/base/usage_error.h"

namespace andyx::server {
namespace {

// Returns the error, if there is one.
std::string convert_max_age(std::string& text) {
  const auto ms = parse_duration_ms(text);
  if (!ms) return ms.error().message;
  if (*ms <= 0) return "must be greater than 0, not '" + text + "'";
  text = std::to_string(*ms);
  return {};
}

}  // namespace

std::expected<BackupArguments, int> parse_backup_arguments(int argc, const char* const* argv) {
  BackupArguments arguments;
  CLI::App app{
      "Lists, verifies or restores the backups in an object store, without a running cluster.",
      "andyx-server backup"};
  app.formatter(std::make_shared<HelpFormatter>());
  app.failure_message(usage_error);
  app.set_help_flag("-h,--help", "Print this help and exit.");
  app.require_subcommand(1);
  app.footer(
      "To take a backup or to restore one topic in a running cluster, use andyx-cli backup.");
  CLI::App& list = *app.add_subcommand("list", "List the backups, the oldest first.");
  CLI::App& verify = *app.add_subcommand(
      "verify",
      "Print the newest consistent backup whose objects all exist with their sizes. Exit with status 3 if there is none.");
  verify
      .add_option("--max-age", arguments.max_age_ms,
                  "Also exit with status 3 if that backup is older than this, as in 90m.")
      ->option_text("DURATION")
      ->transform(CLI::Validator(convert_max_age, ""));
  verify.add_flag("--contents", arguments.contents, "Read and check every byte of the backup.");
  CLI::App& restore = *app.add_subcommand(
      "restore",
      "Create the first node of a new cluster from a backup. Other nodes can then join it. If you repeat the command, it continues an unfinished restore.");
  restore.add_option("--data-dir", arguments.data_dir, "New or empty data directory of the node.")
      ->option_text("DIR")
      ->envname("ANDYX_DATA_DIR")
      ->required();
  restore.add_option("--node-id", arguments.node_id, "Id of the node.")
      ->option_text("N")
      ->envname("ANDYX_NODE_ID")
      ->check(CLI::Range(1U, 1'000'000U))
      ->capture_default_str();
  restore
      .add_option("--backup", arguments.backup,
                  "Backup to restore. The default is the newest one, if it is consistent.")
      ->option_text("ID");
  CLI::Option* const take_over = restore.add_flag(
      "--take-over", arguments.take_over,
      "Make the new cluster the owner of the store. The former owner can no longer write to it.");
  bool read_only = false;
  restore
      .add_flag("--read-only", read_only,
                "Never change the store, as for a drill. The new cluster takes no backups.")
      ->excludes(take_over);
  restore.add_flag(
      "--allow-missing-chunks", arguments.allow_missing_chunks,
      "Restore everything else if objects of any kind are missing or corrupt, and list what is lost.");
  restore.add_flag(
      "--contents", arguments.contents,
      "Read and check the chunks that stay in the store, even if they exceed 256 MiB.");
  for (CLI::App* command : {&list, &verify, &restore}) {
    add_object_store_options(*command, arguments.store);
    command->get_option("--object-store")->required();
  }
  try {
    if (const std::string word = argc > 1 ? argv[1] : "";
        word == "create" || word == "status" || word == "restore-topic")
      throw CLI::ValidationError("this needs a running cluster; use andyx-cli backup " + word);
    for (const std::string& warning : parse_command_line(app, argc, argv))
      std::cerr << "andyx-server: warning: " << warning << '\n';
    if (restore.parsed() && !arguments.take_over && !read_only)
      throw CLI::RequiredError("Either --take-over or --read-only");
  } catch (const CLI::ParseError& error) {
    return std::unexpected(app.exit(error) == 0 ? 0 : 1);
  }
  if (list.parsed()) arguments.command = BackupArguments::Command::kList;
  if (verify.parsed()) arguments.command = BackupArguments::Command::kVerify;
  return arguments;
}

}  // namespace andyx::server
