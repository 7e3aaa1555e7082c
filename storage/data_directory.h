// The directory of a shard: its lock, its format version, the names of what lies in it, and small
// files written whole. Everything goes through the given file system. One thread at a time.
//
//   LOCK  FORMAT  watermark  cut/  db/ (RocksDB)  segments/  copy/ (second copies of FORMAT,
//   watermark and RocksDB's files)
#pragma once

#include <sys/statvfs.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "storage/format.h"

namespace rocksdb {
class FSWritableFile;
class FileLock;
class FileSystem;
}  // namespace rocksdb

namespace andyx::storage {

// 3: the first that was released. It may hold batches in the rows of the log family, which it took
// over from format 2. 4: rows say what is lost, and check the heads of batches.
// 5: Kafka batches, nulls, and producer times in the index.
// 6: the log index, and RocksDB tables on more than two levels. 7: extents. From 8 on, there is one
// format for each feature level, even if storage itself has not changed.
//
// Each format includes the earlier ones, so raising it rewrites nothing. Opening a shard raises its
// directory to kOldestWrittenFormatVersion. It stays there until StorageShard::upgrade_format(), so
// that a node can be downgraded during a rolling upgrade.
inline constexpr int kOldestFormatVersion = 3;
inline constexpr int kOldestWrittenFormatVersion = std::to_underlying(Format::kOldestWritten);
inline constexpr int kFormatVersion = std::to_underlying(Format::kNewest);

// Returns the format of the directory at `path`, or nothing if it has no intact FORMAT file, as a
// new one. Takes no lock and changes nothing. Any thread.
std::optional<int> stored_format(const std::string& path);
// Fails with kDataDirVersion if stored_format() is too new or too old to be opened.
Status check_format(const std::string& path);

// What is left of a disk for everybody. Blocks are counted in f_frsize, which is not f_bsize on
// every file system.
constexpr std::uint64_t available_bytes(const struct statvfs& disk) {
  return std::uint64_t{disk.f_bavail} * disk.f_frsize;
}

class DataDirectory;

// A file for the cut tail of a log, written piece by piece. It stays only after finish().
class CutFile {
 public:
  ~CutFile();
  Status append(ByteSpan bytes);
  Status finish();  // synced, and its name too

 private:
  friend class DataDirectory;
  CutFile(DataDirectory& directory, std::string path,
          std::unique_ptr<rocksdb::FSWritableFile> file);

  DataDirectory& directory_;
  std::string path_;
  std::unique_ptr<rocksdb::FSWritableFile> file_;
  bool finished_ = false;
};

class DataDirectory {
 public:
  ~DataDirectory() { unlock(); }

  // Creates the directory when it is missing and locks it: kDataDirLocked. Reads FORMAT:
  // kDataDirVersion for one that is too new or too old, which leaves the directory unchanged, and
  // kCorrupt for a damaged one.
  static Result<std::unique_ptr<DataDirectory>> open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                     const std::string& path);

  // False until raise_format(): whatever lies in it then is left from an interrupted first start.
  bool formatted() const { return format_ != 0; }
  // Does nothing if the directory has that format or a newer one. Durable when it returns.
  Status raise_format(Format format);

  const std::string& path() const { return path_; }
  std::string database_path() const { return path_ + "/db"; }
  std::string segments_path() const { return path_ + "/segments"; }
  std::string watermark_path() const { return path_ + "/watermark"; }

  // What read_format() found damaged in one of its two places: a line for each file.
  const std::vector<std::string>& mended() const { return mended_; }

  void unlock();  // another may open it then

  Status sync();  // the names in it
  // A new file in cut/, which is created when it is missing.
  Result<std::unique_ptr<CutFile>> create_cut_file(const std::string& name);
  void remove_cut_file(const std::string& name);  // of a cut that did not come to pass
  // Deletes the files in cut/ and db/lost/ that were last written at or before `until_us`, and
  // returns whether any others remain. Any thread.
  Result<bool> remove_saved_files(TimeUs until_us, std::uint64_t& freed_bytes);
  // Makes it durable that segments were moved or deleted. Any thread.
  Status sync_segment_names();
  Result<std::uint64_t> free_bytes() const;

 private:
  friend class CutFile;
  DataDirectory(std::shared_ptr<rocksdb::FileSystem> fs, std::string path);
  Status read_format();
  Status sync_directory(const std::string& path);

  std::shared_ptr<rocksdb::FileSystem> fs_;
  std::string path_;
  rocksdb::FileLock* lock_ = nullptr;
  int format_ = 0;
  std::vector<std::string> mended_;
};

}  // namespace andyx::storage
