#include "server/app/metadata_command.h"

#include <cstdint>
#include <fstream>
#include <iostream>
#include <iterator>
#include <string>
#include <vector>

#include "server/app/fork.h"
#include "server/app/metadata_move.h"
#include "server/app/metadata_recovery.h"
#include "server/base/log.h"
#include "server/base/metadata_arguments.h"
#include "server/stores/open_store.h"

namespace andyx::server {
namespace {

Result<std::vector<std::uint8_t>> read_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::vector<std::uint8_t> bytes{std::istreambuf_iterator<char>(file), {}};
  if (!file.is_open() || file.bad())
    return fail(ErrorCode::kIo, path + " cannot be read",
                "Check the path and the file's permissions.");
  return bytes;
}

MetadataStoreConfig store_of(const std::string& url, MetadataStoreConfig access,
                             const std::string& password_file = {}) {
  access.url = url;
  if (!password_file.empty()) access.password_file = password_file;
  return access;
}

int told(const Result<std::string>& done) {
  if (done) {
    std::cout << *done << "\n";
    return 0;
  }
  const Error& error = done.error();
  std::cerr << "andyx-server: " << static_cast<unsigned>(error.code) << ' ' << error.name() << ": "
            << error.message << "\nremedy: " << error.remedy() << "\n";
  return kRefusedStatus;
}

}  // namespace

int run_metadata_command(int argc, const char* const* argv) {
  const auto arguments = parse_metadata_arguments(argc, argv);
  if (!arguments) return arguments.error();
  const RecoveryTarget target{.data_dir = arguments->data_dir, .node_id = arguments->node_id};
  log::setup("warn", "text");
  switch (arguments->command) {
    case MetadataArguments::Command::kForceRecover:
      return told(force_recover_metadata(target, arguments->accept_data_loss));
    case MetadataArguments::Command::kRejoin:
      return told(rejoin_metadata(target));
    case MetadataArguments::Command::kFork:
      return told(fork_directory(target));
    case MetadataArguments::Command::kFreeKeptLogs:
      return told(free_kept_logs(target));
    case MetadataArguments::Command::kCopy:
      return told(copy_metadata(
          target, store_of(arguments->from, arguments->store, arguments->from_password_file),
          store_of(arguments->to, arguments->store, arguments->to_password_file),
          arguments->force));
    case MetadataArguments::Command::kSchema:
      return told(metadata_schema(store_of(arguments->to, arguments->store)));
    case MetadataArguments::Command::kRestore:
      break;
  }
  const auto backup = read_file(arguments->file);
  if (!backup) return told(std::unexpected(backup.error()));
  return told(restore_metadata(target, *backup, arguments->force));
}

}  // namespace andyx::server
