#include "server/app/backup_command.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <string>
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/app/cluster_restore.h"
#include "server/app/metadata_command.h"
#include "server/backup/catalog.h"
#include "server/backup/complete_backup.h"
#include "server/backup/opened_backup.h"
#include "server/base/log.h"

namespace andyx::server {
namespace {

Status print_backups(const ObjectStoreConfig& config) {
  const auto store = open_object_store(config);
  ANDYX_TRY(store);
  const auto backups = list_backups(**store);
  ANDYX_TRY(backups);
  if (backups->empty())
    std::cerr << "The store has no backups. Check --object-store, including its prefix.\n";
  std::cout << fmt::format("{:10}  {:20}  CONSISTENT\n", "BACKUP", "TIME");
  for (const BackupName& name : *backups)
    std::cout << fmt::format("{:<10}  {}  {}\n", name.id.backup, backup_time_text(name.time_us),
                             name.consistent ? "yes" : "no");
  return {};
}

void print_to_stderr(const std::string& line) { std::cerr << line << '\n'; }

Status check_backup_age(const BackupName& name, std::int64_t age_ms, std::int64_t max_age_ms) {
  const std::string backup = fmt::format("the newest complete backup, {} of {},", name.id.backup,
                                         backup_time_text(name.time_us));
  if (age_ms < -limits::kMaxClockErrorUs / 1'000)
    return fail(ErrorCode::kDataLoss, backup + " is in the future, so its age is unknown",
                "Check the clocks of this machine and of the cluster.");
  if (age_ms <= max_age_ms) return {};
  return fail(
      ErrorCode::kDataLoss, backup + " is older than --max-age",
      "Run andyx-cli backup status on the cluster. If this store is a copy, check that the copying works.");
}

Status verify_backups(const BackupArguments& arguments) {
  const auto store = open_object_store(arguments.store);
  ANDYX_TRY(store);
  Downloader downloader(**store, {.on_retry = print_to_stderr,
                                  .on_progress = print_to_stderr,
                                  .on_unreadable = print_to_stderr});
  const auto backups = list_backups(downloader.store());
  ANDYX_TRY(backups);
  if (!newest_consistent(*backups))
    return fail(ErrorCode::kDataLoss, "the object store has no consistent backup",
                "Check --object-store, including its prefix.");
  const auto owner = find_owner_damage(downloader.store());
  ANDYX_TRY(owner);
  if (!owner->empty()) print_to_stderr(*owner + ", but a restore does not need it");
  const auto found = find_complete_backup(
      downloader, *backups,
      {.depth = arguments.contents ? CheckDepth::kContents : CheckDepth::kSize,
       .on_damage = [](const BackupName& name, const std::string& damage) {
         print_to_stderr(fmt::format("backup {} is incomplete: {}", name.id.backup, damage));
       }});
  ANDYX_TRY(found);
  if (!*found)
    return fail(
        ErrorCode::kDataLoss, "every consistent backup has a missing or corrupt object",
        "If this store is a copy, wait until the copying has finished. Otherwise, put those objects back. If the cluster still has their messages, andyx-cli backup verify makes it upload them again. A restore with --read-only shows whether they cost messages.");
  const BackupName& name = **found;
  const std::int64_t age_ms = (net::wall_time_us() - name.time_us) / 1'000;
  std::cout << fmt::format(R"({{"backup":{},"time":"{}","age_ms":{}}})", name.id.backup,
                           backup_time_text(name.time_us), std::max<std::int64_t>(age_ms, 0))
            << '\n';
  return arguments.max_age_ms == 0 ? Status()
                                   : check_backup_age(name, age_ms, arguments.max_age_ms);
}

Status run_backup_subcommand(const BackupArguments& arguments) {
  if (arguments.command == BackupArguments::Command::kList) return print_backups(arguments.store);
  if (arguments.command == BackupArguments::Command::kVerify) return verify_backups(arguments);
  return restore_cluster(arguments, rocksdb_storage(),
                         {.progress = print_to_stderr,
                          .result = [](const std::string& line) { std::cout << line << '\n'; }});
}

}  // namespace

int run_backup_command(int argc, const char* const* argv) {
  const auto arguments = parse_backup_arguments(argc, argv);
  if (!arguments) return arguments.error();
  log::setup("warn", "text");
  ::umask(S_IRWXG | S_IRWXO);
  const Status status = run_backup_subcommand(*arguments);
  if (status && std::cout.flush()) return 0;
  if (status) {
    print_to_stderr("andyx-server: the command has finished, but cannot write its output");
    return 1;
  }
  const Error& error = status.error();
  std::cerr << "andyx-server: " << static_cast<unsigned>(error.code) << ' ' << error.name() << ": "
            << error.message << "\nremedy: " << error.remedy() << '\n';
  return kRefusedStatus;
}

}  // namespace andyx::server
