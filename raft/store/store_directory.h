// The directory of a store: its lock, its format version and whose it is. One thread at a time.
//
//   LOCK  FORMAT  watermark  db/ (RocksDB)
//
// FORMAT and db/ have a second copy, in a directory outside of it (files::copy_path). FORMAT is
// written last when a store is made: without it nothing was ever promised from there.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "raft/store/raft_store.h"
#include "storage/files/twin_place.h"

namespace rocksdb {
class FileLock;
class FileSystem;
}  // namespace rocksdb

namespace andyx::raft {

inline constexpr int kStoreFormat = 1;

// Returns whose store is at `path`, or nothing if neither copy of its FORMAT is readable and
// intact.
std::optional<StoreIdentity> read_store_identity(const std::string& path);

class StoreDirectory {
 public:
  ~StoreDirectory();

  // Makes the directory when it is missing and locks it. kBadArgument (another identity),
  // kDataDirLocked, kDataDirVersion (a newer format), kCorrupt, kIo.
  static Result<std::unique_ptr<StoreDirectory>> open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                      const StoreOptions& options);

  // False until mark_formatted(): what lies in it is left from an interrupted first open.
  bool formatted() const { return formatted_; }
  // Removes what such an open left. kCorrupt where it is more than that.
  Status clear();
  Status mark_formatted();
  Status sync();  // the names in it

  files::TwinPlace database() const {
    return {.directory = path_ + "/db", .copy = copy_ + "/db", .wal = true};
  }
  std::string watermark_path() const { return path_ + "/watermark"; }

  // False: the store is of a version without copies, or new.
  bool had_copies() const { return had_copies_; }
  std::vector<std::string> take_mended() { return std::move(mended_); }  // a line for each file

 private:
  StoreDirectory(std::shared_ptr<rocksdb::FileSystem> fs, const StoreOptions& options);
  Status lock();
  Status read_format();
  bool exists(const std::string& path) const;

  const std::shared_ptr<rocksdb::FileSystem> fs_;
  const std::string path_, copy_;
  const StoreIdentity identity_;
  rocksdb::FileLock* lock_ = nullptr;
  bool formatted_ = false;
  bool had_copies_ = false;
  std::vector<std::string> mended_;
};

}  // namespace andyx::raft
