// The directory of a shard: its lock, its format version, the names of what lies in it, and small
// files written whole. Everything goes through the given file system. One thread at a time.
//
//   LOCK  FORMAT  watermark  cut/  db/ (RocksDB)  segments/  copy/ (second copies of FORMAT,
//   watermark and RocksDB's files)
#pragma once

#include <sys/statvfs.h>

#include <cstdint>
#include <memory>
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

// 3: the first that was released. 4: rows say what is lost, and check the heads of batches. A
// directory of version 3 becomes one of version 4 when it is opened. It may hold batches in the
// rows of the log family: the released version did not rewrite what it took over from version 2.
// 5: Kafka batches, nulls, and producer times in the index. A directory stays at version 4 until
// upgrade_format(), so that a node can be downgraded during a rolling upgrade.
// 6: the log index, and RocksDB tables on more than two levels. 7: extents. From 8 on, there is one
// format for each feature level, even if storage itself has not changed.
inline constexpr int kOldestFormatVersion = 3;
inline constexpr int kInitialFormatVersion = 4;
inline constexpr int kFormatVersion = std::to_underlying(Format::kNewest);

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
  // kDataDirVersion for one that is too new or too old, kCorrupt for a damaged one.
  static Result<std::unique_ptr<DataDirectory>> open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                     const std::string& path);

  // False until mark_formatted(): whatever lies in it then is left from an interrupted first start.
  bool formatted() const { return format_ != 0; }
  Status mark_formatted() { return write_format(kInitialFormatVersion); }
  int format() const { return format_; }
  Status upgrade_format(int version) { return write_format(version); }  // durable when it returns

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
  Status write_format(int version);
  Status sync_directory(const std::string& path);

  std::shared_ptr<rocksdb::FileSystem> fs_;
  std::string path_;
  rocksdb::FileLock* lock_ = nullptr;
  int format_ = 0;
  std::vector<std::string> mended_;
};

}  // namespace andyx::storage
