// Opens a shard on RocksDB. See docs/internals/storage.md for keys, generations and recovery.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "storage/storage_shard.h"

namespace rocksdb {
class FileSystem;
}

namespace andyx::storage {

class DiskReserve;

// What recovery found; for the log at start, and for tests.
struct RecoveryReport {
  bool clean_stop = false;
  std::uint32_t logs = 0;
  std::uint64_t replayed_batches = 0;  // written after the last flush
  std::uint64_t replayed_bytes = 0;
  // False: of some log here nobody can say that its end is all that was acknowledged.
  bool ends_proved = true;
  bool was_salvaged = false;          // accept_data_loss was needed to open it
  std::string data_loss;              // what is missing; StorageShard::lost() has all of it
  std::vector<std::string> warnings;  // damage that was found, and what was done
};

// `directory` is created when missing, locked (kDataDirLocked), and carries a format version
// (kDataDirVersion for a newer one; an older one is raised to Format::kOldestWritten). kDataLoss
// when less was recovered than was acknowledged and accept_data_loss is off; kCorrupt for a damaged
// file; messages say what to do. `file_system`: null for the real one; tests inject faults with it
// (the watermark file goes through it too). `reserve`: where there is one it is that file system;
// kept filled as long as the shard is open.
Result<std::unique_ptr<StorageShard>> open_rocksdb_shard(
    const ShardOptions& options, std::shared_ptr<rocksdb::FileSystem> file_system = nullptr,
    RecoveryReport* report = nullptr, DiskReserve* reserve = nullptr);

}  // namespace andyx::storage
