// Room on the disk that a node keeps for itself: a file of real blocks in its data directory. Where
// the disk has nothing left, a piece of the file is given up and the write is tried again, so that
// a node can start, answer consumers and delete topics with 0 bytes free; once there is room, the
// file grows back. See docs/internals/storage.md, "Space".
//
// This is the file system that the shard and Raft's store write through, over the real one. Writes
// of low priority do without the reserve. Any thread, except what is marked.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

namespace andyx::storage {

class DiskReserve final : public rocksdb::FileSystemWrapper {
 public:
  // `path`: of the file, which refill() makes. `fs`: null: the real one.
  static std::shared_ptr<DiskReserve> open(std::shared_ptr<rocksdb::FileSystem> fs,
                                           std::string path, std::uint64_t wanted_bytes);
  // For a shard with such generations: what its start, and a stretch of small writes, take.
  static std::uint64_t bytes_for(std::uint64_t generation_bytes);

  std::uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }  // there now
  std::uint64_t wanted_bytes() const { return wanted_bytes_; }
  // Takes back what is missing, a piece at a time, where the disk has `free_bytes`. One thread.
  void refill(std::uint64_t free_bytes);
  // Gives up a piece, or so much. False: there is nothing left.
  bool give_up(std::uint64_t least_bytes = 0);

  // --- rocksdb::FileSystem
  const char* Name() const override { return "andyx-disk-reserve"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus NewRandomRWFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSRandomRWFile>* file,
                                    rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus CreateDir(const std::string& path, const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus CreateDirIfMissing(const std::string& path, const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* debug) override;
  // RocksDB's own multiplies by f_bsize.
  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions& options,
                                 std::uint64_t* bytes, rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;

 private:
  DiskReserve(std::shared_ptr<rocksdb::FileSystem> fs, std::string path,
              std::uint64_t wanted_bytes);

  const std::string path_;
  const std::uint64_t wanted_bytes_;
  std::atomic<std::uint64_t> bytes_{0};
  std::mutex mutex_;  // of the file
};

}  // namespace andyx::storage
