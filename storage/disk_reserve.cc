#include "storage/disk_reserve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "storage/data_directory.h"

namespace andyx::storage {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr std::uint64_t kPieceBytes = 1 << 20;   // given up at once
constexpr std::uint64_t kRefillBytes = 4 << 20;  // taken back at once, beside the watermark's syncs
// In two copies each: a start, and Raft's log until it is compacted; and the rows of a generation,
// which are a quarter of it where batches are tiny.
constexpr std::uint64_t kLeastBytes = 2 * (32ull << 20);
constexpr std::uint64_t kRowsPart = 2;

// Again and again, for as long as there is something to give up for it. `write` starts where it
// started before, and needs all its `bytes` at once: one past the page cache keeps no part.
template <typename Write>
IOStatus make_room_for(DiskReserve& reserve, Write&& write, std::uint64_t bytes = 0) {
  IOStatus status = write();
  while (status.IsNoSpace() && reserve.give_up(bytes)) status = write();
  return status;
}

// Appends at a position of its own, since a write that failed may have left a part behind.
class ReservedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ReservedFile(std::unique_ptr<rocksdb::FSWritableFile> file, DiskReserve& reserve)
      : FSWritableFileOwnerWrapper(std::move(file)), reserve_(reserve) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    return PositionedAppend(data, end_, options, debug);
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return PositionedAppend(data, end_, options, debug);
  }
  IOStatus PositionedAppend(const Slice& data, std::uint64_t offset, const IOOptions& options,
                            IODebugContext* debug) override {
    const auto write = [&] { return target()->PositionedAppend(data, offset, options, debug); };
    // Compactions, and zeros ahead of a WAL's end: all goes on without them.
    const bool can_wait = options.rate_limiter_priority == rocksdb::Env::IO_LOW;
    IOStatus status = can_wait ? write() : make_room_for(reserve_, write, data.size());
    if (status.ok()) end_ = offset + data.size();
    return status;
  }
  IOStatus Truncate(std::uint64_t size, const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = target()->Truncate(size, options, debug);
    if (status.ok()) end_ = size;
    return status;
  }

 private:
  DiskReserve& reserve_;  // outlives its files
  std::uint64_t end_ = 0;
};

// Written in place: only a file system that never overwrites needs room for that.
class ReservedPages final : public rocksdb::FSRandomRWFileOwnerWrapper {
 public:
  ReservedPages(std::unique_ptr<rocksdb::FSRandomRWFile> file, DiskReserve& reserve)
      : FSRandomRWFileOwnerWrapper(std::move(file)), reserve_(reserve) {}

  IOStatus Write(std::uint64_t offset, const Slice& data, const IOOptions& options,
                 IODebugContext* debug) override {
    return make_room_for(reserve_, [&] { return target()->Write(offset, data, options, debug); });
  }

 private:
  DiskReserve& reserve_;  // outlives its files
};

// Writes where the file system cannot just be asked for blocks.
bool allocate(int fd, std::uint64_t from, std::uint64_t to) {
  if (::fallocate(fd, 0, 0, static_cast<off_t>(to)) == 0) return true;
  if (errno != EOPNOTSUPP) return false;
  constexpr std::array<char, 64 << 10> kZeros{};
  while (from < to) {
    const std::size_t size = std::min<std::uint64_t>(kZeros.size(), to - from);
    const ssize_t written = ::pwrite(fd, kZeros.data(), size, static_cast<off_t>(from));
    if (written <= 0) return false;
    from += static_cast<std::uint64_t>(written);
  }
  return true;
}

}  // namespace

DiskReserve::DiskReserve(std::shared_ptr<rocksdb::FileSystem> fs, std::string path,
                         std::uint64_t wanted_bytes)
    : FileSystemWrapper(std::move(fs)), path_(std::move(path)), wanted_bytes_(wanted_bytes) {
  struct stat file{};
  if (::stat(path_.c_str(), &file) != 0) return;
  // The copy of a file may have its length without its blocks.
  bytes_ = static_cast<std::uint64_t>(std::min<off_t>(file.st_size, file.st_blocks * 512));
}

std::shared_ptr<DiskReserve> DiskReserve::open(std::shared_ptr<rocksdb::FileSystem> fs,
                                               std::string path, std::uint64_t wanted_bytes) {
  if (!fs) fs = rocksdb::FileSystem::Default();
  return std::shared_ptr<DiskReserve>(
      new DiskReserve(std::move(fs), std::move(path), wanted_bytes));
}

std::uint64_t DiskReserve::bytes_for(std::uint64_t generation_bytes) {
  return kLeastBytes + generation_bytes / kRowsPart;
}

// A piece stays free, so that not every small write has to ask for it again.
void DiskReserve::refill(std::uint64_t free_bytes) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t had = bytes_;
  if (had >= wanted_bytes_ || free_bytes < 2 * kPieceBytes) return;
  const std::uint64_t more =
      std::min({wanted_bytes_ - had, free_bytes - kPieceBytes, kRefillBytes});
  const int fd = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return;  // the next time
  if (allocate(fd, had, had + more)) {
    bytes_ = had + more;
  } else if (::ftruncate(fd, static_cast<off_t>(had)) != 0) {
    bytes_ = 0;
  }
  ::close(fd);
}

bool DiskReserve::give_up(std::uint64_t least_bytes) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t had = bytes_;
  if (had == 0) return false;
  const int fd = ::open(path_.c_str(), O_WRONLY | O_CLOEXEC);
  const std::uint64_t left = had - std::min(had, std::max(least_bytes, kPieceBytes));
  // Synced: a journal gives freed blocks to others only when it has been written.
  const bool given = fd >= 0 && ::ftruncate(fd, static_cast<off_t>(left)) == 0 && ::fsync(fd) == 0;
  if (fd >= 0) ::close(fd);
  bytes_ = given ? left : 0;
  return given;
}

IOStatus DiskReserve::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      IODebugContext* debug) {
  IOStatus status =
      make_room_for(*this, [&] { return target()->NewWritableFile(path, options, file, debug); });
  if (status.ok()) *file = std::make_unique<ReservedFile>(std::move(*file), *this);
  return status;
}

IOStatus DiskReserve::NewRandomRWFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSRandomRWFile>* file,
                                      IODebugContext* debug) {
  IOStatus status = target()->NewRandomRWFile(path, options, file, debug);
  if (status.ok()) *file = std::make_unique<ReservedPages>(std::move(*file), *this);
  return status;
}

IOStatus DiskReserve::CreateDir(const std::string& path, const IOOptions& options,
                                IODebugContext* debug) {
  return make_room_for(*this, [&] { return target()->CreateDir(path, options, debug); });
}

IOStatus DiskReserve::CreateDirIfMissing(const std::string& path, const IOOptions& options,
                                         IODebugContext* debug) {
  return make_room_for(*this, [&] { return target()->CreateDirIfMissing(path, options, debug); });
}

IOStatus DiskReserve::RenameFile(const std::string& from, const std::string& to,
                                 const IOOptions& options, IODebugContext* debug) {
  return make_room_for(*this, [&] { return target()->RenameFile(from, to, options, debug); });
}

IOStatus DiskReserve::GetFreeSpace(const std::string& path, const IOOptions& options,
                                   std::uint64_t* bytes, IODebugContext* debug) {
  if (target() != rocksdb::FileSystem::Default().get())
    return target()->GetFreeSpace(path, options, bytes, debug);
  struct statvfs disk;
  if (::statvfs(path.c_str(), &disk) != 0)
    return IOStatus::IOError("free space of " + path, std::strerror(errno));
  *bytes = available_bytes(disk);
  return IOStatus::OK();
}

}  // namespace andyx::storage
