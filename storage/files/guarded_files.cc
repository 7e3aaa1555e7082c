#include "storage/files/guarded_files.h"

#include <unistd.h>

#include <cassert>
#include <cerrno>
#include <cstring>
#include <utility>

#include "storage/files/bad_blocks.h"

namespace andyx::files {
namespace {

bool says_missing(const rocksdb::IOStatus& status) {
  return status.IsNotFound() || status.IsPathNotFound();
}

int lookup_error(const std::string& path) { return ::access(path.c_str(), F_OK) == 0 ? 0 : errno; }

std::string parent_of(const std::string& path) { return path.substr(0, path.rfind('/') + 1) + "."; }

class GuardedStream final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  GuardedStream(std::unique_ptr<rocksdb::FSSequentialFile> file, GuardedFiles& files,
                std::string path)
      : FSSequentialFileOwnerWrapper(std::move(file)), files_(files), path_(std::move(path)) {}

  rocksdb::IOStatus Read(std::size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) override {
    return files_.after_read(
        path_, FSSequentialFileOwnerWrapper::Read(bytes, options, result, scratch, debug));
  }

 private:
  GuardedFiles& files_;
  const std::string path_;
};

template <typename Wrapper>
class GuardedFile final : public Wrapper {
 public:
  GuardedFile(auto file, GuardedFiles& files, std::string path)
      : Wrapper(std::move(file)), files_(files), path_(std::move(path)) {}

  // NOLINTNEXTLINE(readability-identifier-naming): RocksDB declares it.
  rocksdb::IOStatus Read(std::uint64_t at, std::size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    // A start reads no bytes if it compares an empty table with its mirror. RocksDB reports such a
    // read as an I/O error.
    if (bytes == 0) {
      *result = {scratch, 0};
      return rocksdb::IOStatus::OK();
    }
    return files_.after_read(path_, Wrapper::Read(at, bytes, options, result, scratch, debug));
  }

 private:
  GuardedFiles& files_;
  const std::string path_;
};

}  // namespace

using rocksdb::IOStatus;

GuardedFiles::GuardedFiles(const std::shared_ptr<rocksdb::FileSystem>& disk)
    : FileSystemWrapper(disk ? disk : rocksdb::FileSystem::Default()) {}

const char* GuardedFiles::Name() const { return kName; }

// ---- Decisions

Status GuardedFiles::end_start(Status started) {
  const std::scoped_lock lock(mutex_);
  assert(is_starting_);
  // RocksDB reports a table that it cannot read while it opens as corrupt.
  if (unavailable_.empty() && !started && started.error().code == ErrorCode::kCorrupt &&
      is_media_error(started.error().message))
    unavailable_ = last_media_error_;
  if (unavailable_.empty()) {
    is_starting_ = false;
    return started;
  }
  return fail(
      ErrorCode::kIo, "a file is unavailable: " + unavailable_,
      "Check the disk, its mount, the permissions of its files, and the limits on memory and open files. "
      "Then start the node again.");
}

// Until the store has its lock, it only creates directories.
void GuardedFiles::stop_changes(const IOStatus& cause) {
  assert(!cause.ok());
  const std::scoped_lock lock(mutex_);
  if (is_starting_ && !lock_path_.empty() && unavailable_.empty()) unavailable_ = cause.ToString();
}

IOStatus GuardedFiles::confirm_absence(Path path, IOStatus status) {
  if (!says_missing(status)) return status;
  std::unique_lock lock(mutex_);
  const std::string lock_path = lock_path_;
  lock.unlock();
  if (lock_path.empty()) return status;
  const bool had_lock = lookup_error(lock_path) == 0;
  const int error = lookup_error(path);
  if (!had_lock || lookup_error(lock_path) != 0)
    return IOStatus::IOError(path, "its disk is not accessible, because " + lock_path + " is not");
  if (error == ENOENT) return status;
  return IOStatus::IOError(path,
                           error == 0 ? "it exists, but was not accessible" : std::strerror(error));
}

IOStatus GuardedFiles::after_lookup(Path path, IOStatus status) {
  status = confirm_absence(path, std::move(status));
  if (!status.ok() && !says_missing(status)) stop_changes(status);
  return status;
}

IOStatus GuardedFiles::after_read(Path path, IOStatus status) {
  if (status.ok() || !is_starting_) return status;
  if (is_media_error(status.ToString())) {
    const std::scoped_lock lock(mutex_);
    last_media_error_ = status.ToString();
    if (path.ends_with(".sst")) return status;  // Only a verified copy replaces a table.
    if (unreadable_.try_emplace(path.substr(path.rfind('/') + 1), path).first->second == path)
      return status;
  }
  stop_changes(status);
  return status;
}

// `needed` is the path that must exist for the call to succeed.
IOStatus GuardedFiles::change(Path needed, const auto& call) {
  if (is_starting_) {
    const std::scoped_lock lock(mutex_);
    if (!unavailable_.empty()) return IOStatus::IOError(unavailable_);
  }
  return confirm_absence(needed, call());
}

// ---- Lookups and reads

IOStatus GuardedFiles::FileExists(Path path, Options options, Debug debug) {
  return after_lookup(path, target()->FileExists(path, options, debug));
}

IOStatus GuardedFiles::GetFileSize(Path path, Options options, std::uint64_t* bytes, Debug debug) {
  return after_lookup(path, target()->GetFileSize(path, options, bytes, debug));
}

IOStatus GuardedFiles::GetFileModificationTime(Path path, Options options, std::uint64_t* time_s,
                                               Debug debug) {
  return after_lookup(path, target()->GetFileModificationTime(path, options, time_s, debug));
}

IOStatus GuardedFiles::GetChildren(Path path, Options options, std::vector<std::string>* names,
                                   Debug debug) {
  return after_lookup(path, target()->GetChildren(path, options, names, debug));
}

IOStatus GuardedFiles::NewDirectory(Path path, Options options,
                                    std::unique_ptr<rocksdb::FSDirectory>* directory, Debug debug) {
  return after_lookup(path, target()->NewDirectory(path, options, directory, debug));
}

IOStatus GuardedFiles::NewSequentialFile(Path path, FileOptions options,
                                         std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                         Debug debug) {
  IOStatus status = after_lookup(path, target()->NewSequentialFile(path, options, file, debug));
  if (status.ok() && is_starting_)
    *file = std::make_unique<GuardedStream>(std::move(*file), *this, path);
  return status;
}

IOStatus GuardedFiles::NewRandomAccessFile(Path path, FileOptions options,
                                           std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                           Debug debug) {
  using File = GuardedFile<rocksdb::FSRandomAccessFileOwnerWrapper>;
  IOStatus status = after_lookup(path, target()->NewRandomAccessFile(path, options, file, debug));
  if (status.ok() && is_starting_) *file = std::make_unique<File>(std::move(*file), *this, path);
  return status;
}

// ---- Changes

IOStatus GuardedFiles::LockFile(Path path, Options options, rocksdb::FileLock** lock, Debug debug) {
  IOStatus status =
      change(parent_of(path), [&] { return target()->LockFile(path, options, lock, debug); });
  const std::scoped_lock held(mutex_);
  if (status.ok() && lock_path_.empty()) lock_path_ = path;
  return status;
}

IOStatus GuardedFiles::NewRandomRWFile(Path path, FileOptions options,
                                       std::unique_ptr<rocksdb::FSRandomRWFile>* file,
                                       Debug debug) {
  using File = GuardedFile<rocksdb::FSRandomRWFileOwnerWrapper>;
  IOStatus status = after_lookup(
      path, change(path, [&] { return target()->NewRandomRWFile(path, options, file, debug); }));
  if (status.ok() && is_starting_) *file = std::make_unique<File>(std::move(*file), *this, path);
  return status;
}

IOStatus GuardedFiles::NewWritableFile(Path path, FileOptions options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* file,
                                       Debug debug) {
  return change(parent_of(path),
                [&] { return target()->NewWritableFile(path, options, file, debug); });
}

IOStatus GuardedFiles::ReopenWritableFile(Path path, FileOptions options,
                                          std::unique_ptr<rocksdb::FSWritableFile>* file,
                                          Debug debug) {
  return change(parent_of(path),
                [&] { return target()->ReopenWritableFile(path, options, file, debug); });
}

IOStatus GuardedFiles::CreateDirIfMissing(Path path, Options options, Debug debug) {
  return change(parent_of(path),
                [&] { return target()->CreateDirIfMissing(path, options, debug); });
}

IOStatus GuardedFiles::RenameFile(Path from, Path to, Options options, Debug debug) {
  return change(from, [&] { return target()->RenameFile(from, to, options, debug); });
}

IOStatus GuardedFiles::DeleteFile(Path path, Options options, Debug debug) {
  return change(path, [&] { return target()->DeleteFile(path, options, debug); });
}

}  // namespace andyx::files
