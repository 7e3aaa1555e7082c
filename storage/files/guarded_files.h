// The file system below a store, which keeps unavailable files from being taken for missing or
// corrupt ones. Any thread. It must outlive the files that it opens.
//
// A file is reported as missing only if a second look confirms that, while the store's lock file is
// in its place. Otherwise, the path of the disk may be gone or a permission may be lacking, both of
// which RocksDB reports as "not found".
//
// A start repairs or gives up whatever it cannot read. If a file is unavailable before end_start(),
// no further file can therefore be created, opened for writing, renamed or deleted, and the start
// fails. A media error counts only if it hits both copies of a mirrored file.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "protocol/base/error.h"

namespace andyx::files {

class GuardedFiles final : public rocksdb::FileSystemWrapper {
 public:
  static constexpr const char* kName = "andyx-guarded-files";

  // If `disk` is null, it is the real file system.
  explicit GuardedFiles(const std::shared_ptr<rocksdb::FileSystem>& disk);

  // Returns kIo if a file was unavailable during the start, and otherwise the start's own result.
  Status end_start(Status started);
  // Is called by the files that were opened during the start. Returns `status`.
  rocksdb::IOStatus after_read(const std::string& path, rocksdb::IOStatus status);

  using IOStatus = rocksdb::IOStatus;
  using Options = const rocksdb::IOOptions&;
  using FileOptions = const rocksdb::FileOptions&;
  using Debug = rocksdb::IODebugContext*;
  using Path = const std::string&;

  const char* Name() const override;
  IOStatus LockFile(Path path, Options options, rocksdb::FileLock** lock, Debug debug) override;
  IOStatus FileExists(Path path, Options options, Debug debug) override;
  IOStatus GetFileSize(Path path, Options options, std::uint64_t* bytes, Debug debug) override;
  IOStatus GetFileModificationTime(Path path, Options options, std::uint64_t* time_s,
                                   Debug debug) override;
  IOStatus GetChildren(Path path, Options options, std::vector<std::string>* names,
                       Debug debug) override;
  IOStatus NewDirectory(Path path, Options options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory, Debug debug) override;
  IOStatus NewSequentialFile(Path path, FileOptions options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             Debug debug) override;
  IOStatus NewRandomAccessFile(Path path, FileOptions options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               Debug debug) override;
  IOStatus NewRandomRWFile(Path path, FileOptions options,
                           std::unique_ptr<rocksdb::FSRandomRWFile>* file, Debug debug) override;
  IOStatus NewWritableFile(Path path, FileOptions options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, Debug debug) override;
  IOStatus ReopenWritableFile(Path path, FileOptions options,
                              std::unique_ptr<rocksdb::FSWritableFile>* file, Debug debug) override;
  IOStatus CreateDirIfMissing(Path path, Options options, Debug debug) override;
  IOStatus RenameFile(Path from, Path to, Options options, Debug debug) override;
  IOStatus DeleteFile(Path path, Options options, Debug debug) override;

 private:
  IOStatus confirm_absence(Path path, IOStatus status);
  IOStatus after_lookup(Path path, IOStatus status);
  IOStatus change(Path needed, const auto& call);
  void stop_changes(const IOStatus& cause);

  std::atomic<bool> is_starting_ = true;
  std::mutex mutex_;
  std::string lock_path_;
  std::string unavailable_;  // the first cause during the start
  std::string last_media_error_;
  // The path of the first media error of the start, for each file name.
  std::map<std::string, std::string> unreadable_;
};

}  // namespace andyx::files
