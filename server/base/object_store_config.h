// The options of the object store and of backups. Values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include "protocol/base/limits.h"

namespace andyx::server {

struct ObjectStoreConfig {
  std::string url;  // empty: there is no store
  std::string endpoint, region, ca_file, addressing, credentials_file;
  bool instance_role = false;
  std::string encryption, kms_key, storage_class;
  // How long a request may make no progress. The second applies to reads and listings of S3.
  std::uint64_t timeout_ms = 60'000, read_timeout_ms = 9'000;
};

struct BackupConfig {
  std::uint64_t chunk_bytes = 32 * limits::kMiB;
  std::uint64_t interval_ms = 60'000;
  std::uint64_t retention_ms = 86'400'000;
  std::uint64_t verify_interval_ms = 7 * 86'400'000ULL;
};

// Returns the memory for the cache of chunks. Uploads get as much again.
inline std::size_t object_buffer_bytes(std::uint64_t memory_limit_bytes) {
  return std::min<std::size_t>(memory_limit_bytes / 16, 256 * limits::kMiB);
}

}  // namespace andyx::server
