// The files of one directory on a simulated disk, as far as the key store uses them.
#pragma once

#include <rocksdb/file_system.h>

#include <map>
#include <memory>
#include <string>

#include "tests/sim/cluster/disk/device.h"

namespace andyx::simulation {

struct StoredFile {
  std::string bytes;
  std::size_t synced_bytes = 0;
};
using StoredFiles = std::map<std::string, std::shared_ptr<StoredFile>>;  // by path

// Only syncs take time, and can hang or fail. Bytes that an earlier process did not sync are gone.
std::shared_ptr<rocksdb::FileSystem> open_simulated_files(Device& device,
                                                          std::shared_ptr<StoredFiles> files);

}  // namespace andyx::simulation
