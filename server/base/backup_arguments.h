// The command line of `andyx-server backup`. Any thread.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include "protocol/base/ids.h"
#include "server/base/object_store_config.h"

namespace andyx::server {

struct BackupArguments {
  enum class Command : std::uint8_t { kRestore, kList, kVerify };
  Command command = Command::kRestore;
  ObjectStoreConfig store;
  std::string data_dir;
  NodeId node_id = 1;
  std::uint64_t backup = 0;  // 0: the newest
  bool take_over = false, allow_missing_chunks = false;
  bool contents = false;        // every byte is read
  std::int64_t max_age_ms = 0;  // 0: no limit
};

// Prints help and errors itself, and then returns the exit status.
std::expected<BackupArguments, int> parse_backup_arguments(int argc, const char* const* argv);

}  // namespace andyx::server
