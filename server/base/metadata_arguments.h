// What is given to `andyx-server metadata`. With the server's configuration, so that the headers of
// CLI11 are compiled once.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "protocol/base/ids.h"
#include "server/base/config.h"

namespace andyx::server {

struct MetadataArguments {
  enum class Command : std::uint8_t {
    kRestore,
    kForceRecover,
    kRejoin,
    kFork,
    kFreeKeptLogs,
    kCopy,
    kSchema
  };

  Command command{};
  std::string data_dir;
  NodeId node_id = 1;
  std::string file;           // kRestore: a backup
  bool force = false;         // kRestore, kCopy
  std::string from, to;       // kCopy: as --metadata-store has them; kSchema: `to`
  MetadataStoreConfig store;  // kCopy, kSchema: how to connect to a database, without its url
  // kCopy: if not empty, they replace the password file of `store`.
  std::string from_password_file, to_password_file;
  bool accept_data_loss = false;  // kForceRecover
};

// `argv` after "metadata". Else the status to exit with: help, or what is wrong, has been printed.
std::expected<MetadataArguments, int> parse_metadata_arguments(int argc, const char* const* argv);

}  // namespace andyx::server
