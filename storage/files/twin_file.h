// A file that RocksDB writes, and its second copy. Whatever fails in either fails. One thread at a
// time, as RocksDB does.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

#include "storage/files/beside.h"
#include "storage/files/table_sum.h"

namespace andyx::files {

// Both are written at once, and synced one after the other.
class TwinFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using File = std::unique_ptr<rocksdb::FSWritableFile>;

  TwinFile(File first, File second)
      : FSWritableFileOwnerWrapper(std::move(first)), second_(std::move(second)) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo&,
                           rocksdb::IODebugContext* debug) final {
    return Append(data, options, debug);
  }
  // Only for direct writes, which none of our databases has.
  rocksdb::IOStatus PositionedAppend(const rocksdb::Slice&, std::uint64_t,
                                     const rocksdb::IOOptions&, rocksdb::IODebugContext*) final {
    return rocksdb::IOStatus::NotSupported("positioned writes to a mirrored file");
  }
  rocksdb::IOStatus PositionedAppend(const rocksdb::Slice& data, std::uint64_t at,
                                     const rocksdb::IOOptions& options,
                                     const rocksdb::DataVerificationInfo&,
                                     rocksdb::IODebugContext* debug) final {
    return PositionedAppend(data, at, options, debug);
  }
  rocksdb::IOStatus Truncate(std::uint64_t size, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus RangeSync(std::uint64_t offset, std::uint64_t bytes,
                              const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus Fsync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) final {
    return Sync(options, debug);
  }
  rocksdb::IOStatus Close(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override;

 protected:
  rocksdb::FSWritableFile& second() { return *second_; }

 private:
  const File second_;
};

// A table: its checksum is made on the way, and written when it is closed.
class TwinTable final : public TwinFile {
 public:
  // `fs` outlives it.
  TwinTable(File first, File second, rocksdb::FileSystem& fs, std::string copy_path)
      : TwinFile(std::move(first), std::move(second)), fs_(fs), copy_path_(std::move(copy_path)) {}

  using TwinFile::Append;
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus Close(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override;

 private:
  rocksdb::FileSystem& fs_;
  const std::string copy_path_;
  TableSummer summer_;
};

// A WAL file: somebody waits for its syncs, so both go on at once.
class TwinWal final : public TwinFile {
 public:
  using TwinFile::TwinFile;

  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override;

 private:
  Beside<rocksdb::IOStatus> beside_;
};

// A MANIFEST: the second copy gets what the first one has durably. So at every moment one of them
// ends in nothing that was not synced.
class TwinManifest final : public TwinFile {
 public:
  using TwinFile::TwinFile;

  using TwinFile::Append;
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override;

 private:
  std::string ahead_;  // of the second copy
};

}  // namespace andyx::files
