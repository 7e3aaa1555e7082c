// What opening and watching an additional disk does in the file system. Every function hangs for as
// long as the disk does, so for such a disk they run on the threads of its IsolatedShard.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/app/node_storage.h"

namespace andyx::server {

struct DirectoryPlace {
  std::string path{}, resolved{};
  std::uint64_t device = 0, inode = 0;  // 0 if the directory cannot be accessed
};
DirectoryPlace place_of_directory(const std::string& path);

struct DirectoryTerms {
  storage::ShardOptions options{};
  std::vector<DirectoryPlace> others{};      // the open disks, starting with --data-dir
  std::optional<std::size_t> mount_depth{};  // of the disk that was last at this path
  bool must_be_empty = false;                // unless it is a disk already
  bool must_be_disk = false;                 // no new disk is created in it
};
struct OpenedDirectory {
  DirectoryPlace place{};
  std::size_t mount_depth = 0;  // the number of names in its mount point
  storage::RecoveryReport report{};
};
// Fails with kBadArgument if the directory must not be used, and with kIo if it is not mounted.
Result<std::unique_ptr<storage::StorageShard>> open_disk_directory(NodeStorage& node_storage,
                                                                   DirectoryTerms terms,
                                                                   OpenedDirectory& opened);

// Implements NodeStorage::probe_disk().
void probe_directory(const std::string& path);

}  // namespace andyx::server
