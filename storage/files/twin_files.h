// Second copies of the files of a RocksDB, in another directory: one damaged sector, or one file
// that is damaged, cut short or gone, costs nothing. This is a file system for RocksDB, over the
// real one; and it mends what differs (twin_mender.h) before RocksDB opens the directory, and while
// it is open.
//
// Why one of the two is always a state that RocksDB opens without loss, whenever the power fails:
//  - RocksDB relies on a file only after a sync, which returns when both copies are synced. So both
//    hold all that is relied upon, and differ only in an end that was never synced.
//  - A table is named by the MANIFEST after both copies of it are whole, and deleted after a
//    MANIFEST without it is durable in both.
//  - Of a MANIFEST, whose torn end RocksDB does not always take, one copy has no unsynced end: the
//    second one is written when the first one is synced.
//  - Of a WAL, either may have a torn end, which RocksDB cuts.
//  - CURRENT names a MANIFEST that is durable in both, the old one or the new one; the old one is
//    deleted when both copies of CURRENT, and their directories, are synced.
//
// Any thread, except what is marked.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "storage/files/twin_mender.h"
#include "storage/files/twin_place.h"

namespace andyx::files {

class TwinFiles final : public rocksdb::FileSystemWrapper {
 public:
  TwinFiles(std::shared_ptr<rocksdb::FileSystem> fs, TwinPlace place);

  // Before RocksDB opens the directory: compares the copies, and puts the whole one in the place of
  // the other. Makes both directories, and the copies where there were none. Answers what it
  // mended, a line for each file. Of tables it looks at the last megabyte, unless `whole_tables`;
  // see also TwinPlace::compared_tables.
  // kCorrupt: both copies of the MANIFEST are damaged, and RocksDB must not see it. kIo, kDiskFull.
  Result<Mended> heal(bool whole_tables = false);

  // Reads all files from the disk, and mends them in place, while RocksDB uses them or not. After
  // each piece it asks `pace`, which may sleep; false: stop.
  Result<Mended> check(const Pace& pace);

  // The same at once, for the owner whom RocksDB told of corruption: where something was mended, it
  // may try again. After a call that found nothing to mend it does not look each time, unless
  // `always`: before something is given up. If `error` names a table, only that one is read.
  Mended mend(bool always = false, std::string_view error = {});
  // Reads and, if possible, repairs one table. Returns whether RocksDB's copy is known to be
  // intact.
  bool verify_table(const std::string& name);
  // Files that check() and mend() have mended.
  std::uint64_t mended_files() const { return mended_files_.load(std::memory_order_relaxed); }

  // --- rocksdb::FileSystem
  const char* Name() const override { return "andyx-twins"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* file,
                                       rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus ReuseWritableFile(const std::string& path, const std::string& old_path,
                                      const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* log,
                              rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;

 private:
  using Opening = rocksdb::IOStatus (rocksdb::FileSystem::*)(
      const std::string&, const rocksdb::FileOptions&, std::unique_ptr<rocksdb::FSWritableFile>*,
      rocksdb::IODebugContext*);
  rocksdb::IOStatus open_both(Opening opening, const std::string& path,
                              const rocksdb::FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* file,
                              rocksdb::IODebugContext* debug);

  const TwinPlace place_;
  std::mutex files_mutex_;  // no file is deleted while it is mended
  std::atomic<std::uint64_t> mended_files_{0};
  std::mutex mend_mutex_;
  std::chrono::steady_clock::time_point no_mend_before_;
};

}  // namespace andyx::files
