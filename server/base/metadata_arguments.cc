#include "server/base/metadata_arguments.h"

#include <iostream>
#include <memory>

#include <CLI/CLI.hpp>

#include "protocol/base/command_line.h"
#include "server/base/help_formatter.h"
#include "server/base/usage_error.h"

namespace andyx::server {
namespace {

void add_target(CLI::App& app, MetadataArguments& arguments) {
  app.add_option("--data-dir", arguments.data_dir, "Data directory of the stopped node.")
      ->option_text("DIR")
      ->envname("ANDYX_DATA_DIR")
      ->required();
  app.add_option("--node-id", arguments.node_id, "Id of the node.")
      ->option_text("N")
      ->envname("ANDYX_NODE_ID")
      ->check(CLI::Range(1u, 1'000'000u))
      ->capture_default_str();
}

// These options apply to both the source and the destination.
void add_store_access(CLI::App& copy, MetadataStoreConfig& store) {
  const auto add_file = [&copy](const char* name, const char* variable, std::string& file,
                                const char* help) {
    return copy.add_option(name, file, help)->option_text("FILE")->envname(variable);
  };
  add_file("--metadata-store-ca", "ANDYX_METADATA_STORE_CA", store.authorities,
           "PEM file with the CA certificates that verify a Redis store with TLS.");
  CLI::Option* certificate =
      add_file("--metadata-store-cert", "ANDYX_METADATA_STORE_CERT", store.certificate,
               "PEM file with the client certificate for a Redis store with TLS.");
  CLI::Option* key = add_file("--metadata-store-key", "ANDYX_METADATA_STORE_KEY", store.key,
                              "PEM file with the private key of --metadata-store-cert.");
  certificate->needs(key);
  key->needs(certificate);
  add_file("--metadata-store-sentinel-password-file", "ANDYX_METADATA_STORE_SENTINEL_PASSWORD_FILE",
           store.sentinel_password_file, "File that contains the password for Redis Sentinel.");
  copy.add_flag("--metadata-store-assume-durable", store.assume_durable,
                "Use a store whose durability settings cannot be queried.")
      ->envname("ANDYX_METADATA_STORE_ASSUME_DURABLE");
}

}  // namespace

std::expected<MetadataArguments, int> parse_metadata_arguments(int argc, const char* const* argv) {
  using Kind = MetadataArguments::Command;
  MetadataArguments arguments;
  CLI::App app{"Restores, recovers or migrates the metadata of a node that is stopped.",
               "andyx-server metadata"};
  app.formatter(std::make_shared<HelpFormatter>());
  app.failure_message(usage_error);
  app.set_help_flag("-h,--help", "Print this help and exit.");
  app.require_subcommand(1);
  CLI::App& restore =
      *app.add_subcommand("restore",
                          "Replace this node's metadata with a backup and make the node the only "
                          "voter. In a new data directory, create a new cluster from the backup.");
  restore.add_option("FILE", arguments.file, "Backup written by andyx-cli metadata backup.")
      ->required();
  restore.add_flag("--force", arguments.force,
                   "Restore even if the existing metadata is newer or corrupt.");
  add_target(restore, arguments);
  CLI::App& recover = *app.add_subcommand(
      "force-recover",
      "Make this node the only voter, using the metadata that it has. Use this if a majority of "
      "the voters is permanently lost.");
  recover.add_flag("--accept-data-loss", arguments.accept_data_loss,
                   "Perform the recovery. Without this flag, only report what may be lost.");
  add_target(recover, arguments);
  CLI::App& rejoin = *app.add_subcommand(
      "rejoin",
      "Make this node replace its metadata with that of the other nodes at its next start.");
  add_target(rejoin, arguments);
  CLI::App& fork = *app.add_subcommand(
      "fork",
      "Make a copy of a data directory part of an independent cluster with a new id. Run this on "
      "each copy before you start it. It cannot be undone.");
  add_target(fork, arguments);
  CLI::App& free_logs = *app.add_subcommand(
      "free-kept-logs",
      "Delete the partition logs that were kept after a restore or recovery because the metadata "
      "does not list them.");
  add_target(free_logs, arguments);
  CLI::App& copy = *app.add_subcommand(
      "copy",
      "Migrate the cluster's metadata between Raft and a database, or between two databases. Stop "
      "all metadata nodes first.");
  copy.add_option("--from", arguments.from,
                  "Source: raft, a database as in --metadata-store, backup:FILE, or kept (the "
                  "metadata that this node last saw).")
      ->option_text("STORE")
      ->required();
  copy.add_option("--to", arguments.to, "Destination: raft, or a database as in --metadata-store.")
      ->option_text("STORE")
      ->envname("ANDYX_METADATA_STORE")
      ->required();
  copy.add_option("--from-password-file", arguments.from_password_file,
                  "File that contains the password for the source. Overrides "
                  "--metadata-store-password-file.")
      ->option_text("FILE");
  copy.add_option("--to-password-file", arguments.to_password_file,
                  "File that contains the password for the destination. Overrides "
                  "--metadata-store-password-file.")
      ->option_text("FILE");
  copy.add_flag("--force", arguments.force,
                "Copy even if this replaces newer or different metadata.");
  add_target(copy, arguments);
  add_store_access(copy, arguments.store);
  CLI::App& schema =
      *app.add_subcommand("schema", "Print the SQL statements that create the metadata tables.");
  schema.add_option("STORE", arguments.to, "The database, as odbc:CONNECTION-STRING.")->required();
  for (CLI::App* command : {&copy, &schema}) {
    command
        ->add_option("--metadata-store-password-file", arguments.store.password_file,
                     "File that contains the password for the database.")
        ->option_text("FILE")
        ->envname("ANDYX_METADATA_STORE_PASSWORD_FILE");
    command
        ->add_option("--metadata-store-query-timeout-ms", arguments.store.query_timeout_ms,
                     "How long a statement in an SQL database can take. The statements that check "
                     "a new connection can take five times as long.")
        ->option_text("N")
        ->envname("ANDYX_METADATA_STORE_QUERY_TIMEOUT_MS")
        ->check(CLI::Range(1'000U, 60'000U))
        ->capture_default_str();
  }
  try {
    for (const std::string& warning : parse_command_line(app, argc, argv))
      std::cerr << "andyx-server: warning: " << warning << '\n';
  } catch (const CLI::ParseError& error) {
    return std::unexpected(app.exit(error) == 0 ? 0 : 1);
  }
  arguments.command = recover.parsed()     ? Kind::kForceRecover
                      : rejoin.parsed()    ? Kind::kRejoin
                      : fork.parsed()      ? Kind::kFork
                      : free_logs.parsed() ? Kind::kFreeKeptLogs
                      : copy.parsed()      ? Kind::kCopy
                      : schema.parsed()    ? Kind::kSchema
                                           : Kind::kRestore;
  return arguments;
}

}  // namespace andyx::server
