// The WAL files of a shard's RocksDB, which are where batches lie. A batch is written once: into
// the WAL, as data that RocksDB carries along and does not look at; its row says where (Place).
// When RocksDB deletes a WAL file, it is moved to a directory beside it, and stays until nothing in
// it is needed any more. This is the file system that RocksDB is given, over the real one; and the
// reader of what lies there.
//
// Any thread, except what is marked.
#pragma once

#include <rocksdb/file_system.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "storage/cache_bypass.h"
#include "storage/direct_reader.h"
#include "storage/keys.h"
#include "storage/paced_table.h"
#include "storage/read_pace.h"
#include "storage/read_plan.h"
#include "storage/wal_syncer.h"

namespace andyx::storage {

std::string name_of(FileNumber file);

class Segments final : public rocksdb::FileSystemWrapper {
 public:
  // `database`: RocksDB's directory. `kept`: where files go that it is done with; made when
  // missing. `on_kept`: a file has gone there or needs retry_moves(); the thread that deleted it.
  static Result<std::shared_ptr<Segments>> open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                std::string database, std::string kept,
                                                std::function<void()> on_kept);

  // The newest WAL file, and how much is in it.
  struct Tail {
    FileNumber file = 0;
    std::uint64_t bytes = 0;

    bool operator==(const Tail&) const = default;
  };
  Tail tail() const;
  WalSyncer& syncer() { return syncer_; }  // of that file
  ReadPace& read_pace() { return read_pace_; }
  // Large records may go past the page cache (cache_bypass.h). Before RocksDB is opened.
  void allow_direct_io() { direct_io_ = true; }
  // Tables are written within the budget for background work. Before RocksDB is opened.
  void pace_tables(std::shared_ptr<const TablePace> pace) { table_pace_ = std::move(pace); }
  // Writer thread: a record with so many batches follows, up to `end`, and is synced at once.
  void begin_record(const Tail& end, std::size_t batches);
  void followed(std::uint64_t bytes);  // see CacheBypass

  // Sets what a reader calls if a known file is no longer in its directory. Call it before other
  // threads read.
  void on_disappeared(std::function<void(const std::string& why)> listener) {
    on_disappeared_ = std::move(listener);
  }

  // Returns the batch at `place`. Returns kCorrupt if the file is unknown, is too short or has a
  // bad sector there, and kIo if it is unavailable.
  Result<SharedBytes> read(const Place& place);
  // Whether the head of the batch is as it was written, by the WAL's own checksum: for batches
  // whose rows have none. A place that cannot be read counts as whole: read() says it. So does one
  // beside a hole, which that checksum may cover.
  bool head_is_whole(const Place& place);
  void prefetch_all(FileNumber file);
  // Starts to read a range into the page cache, unless its middle is cached. Returns whether
  // it has started a read.
  bool prefetch_if_uncached(FileNumber file, std::uint64_t from, std::uint64_t to);
  void forget_cached(FileNumber file);  // the next read comes from the disk

  // --- space
  // If a file system tells the disk about freed blocks, syncs wait for that. Space is therefore
  // freed in steps of this size, with pauses.
  static constexpr std::uint64_t kFreeStepBytes = 4 << 20;
  bool has(FileNumber file, std::uint64_t bytes) const;  // at least so long
  std::uint64_t file_bytes(FileNumber file) const;
  std::uint64_t bytes() const;                                // that all of them take of the disk
  std::uint64_t freed_bytes() const { return freed_bytes_; }  // since they were opened
  bool is_live_wal(FileNumber first, FileNumber last) const;  // any of those in [first, last]
  std::set<FileNumber> take_newly_kept();  // the first call also returns the older ones
  // Moves the WAL files again whose move has failed, because RocksDB would wait for hours with
  // that.
  Status retry_moves();
  // Leaves the WAL files of earlier processes to retry_moves(). RocksDB needs none of them once it
  // is open, but if it had nothing to flush, it overlooks them for hours.
  void release_recovered();
  std::string kept_path(FileNumber file) const;
  // Returns the lengths of those in [first, last] that RocksDB is done with.
  std::map<FileNumber, std::uint64_t> kept(FileNumber first = 0,
                                           FileNumber last = UINT64_MAX) const;
  std::uint64_t disk_bytes(
      FileNumber file) const;  // that it takes: less than its length by its holes
  // Must precede any change to one of those. Otherwise, a power failure could undo its move, and
  // the next start would take its holes for corruption of the WAL, and cut it there.
  Status sync_moves();
  // Gives back the whole blocks in [from, to) of one of those, where nobody needs anything any
  // more: zeros from then on; the file keeps its length. How much came of it; nothing: holes are
  // not to be had.
  Result<std::optional<std::uint64_t>> punch(FileNumber file, std::uint64_t from, std::uint64_t to);
  // Frees up to `bytes` at the end of one of those, which nobody needs any more. True: it is gone.
  Result<bool> remove_some(FileNumber file, std::uint64_t bytes);
  // Writer thread: batches of the open generation lie in the files from `file` on; 0: it has none.
  void open_generation_begins_in(FileNumber file) { open_from_ = file; }
  // Files below may be removed where no sealed generation needs them. Ask before asking which
  // generations are sealed: one that is sealed meanwhile counts as open then.
  FileNumber settled_below() const;

  // --- rocksdb::FileSystem
  const char* Name() const override { return "andyx-segments"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;
  // RocksDB's repair puts WAL files aside when it has read them.
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;

 private:
  friend class BatchLoader;

  struct File {
    std::uint64_t bytes = 0;
    std::uint64_t hole_bytes = 0;
    bool kept = false;

    std::uint64_t disk_bytes() const { return bytes - std::min(bytes, hole_bytes); }
  };
  struct OpenFile {
    std::shared_ptr<rocksdb::FSRandomAccessFile> reader;
    std::shared_ptr<DirectReader> direct_reader{};
    std::uint64_t last_use = 0;
    ScatteredReads scattered{};
  };

  Segments(std::shared_ptr<rocksdb::FileSystem> fs, std::string database, std::string kept,
           std::function<void()> on_kept);

  void appended(FileNumber file, std::uint64_t bytes);
  Status list(const std::string& directory, bool kept);
  Status sync_all();
  // These two need the mutex.
  void close_least_used();
  void set_file(FileNumber number, const std::optional<File>& file);
  void prefetch(LogId log, rocksdb::FSRandomAccessFile& file, std::span<const MergedRead> reads);
  rocksdb::IOStatus shrink(const std::string& path, std::uint64_t bytes);
  FileNumber wal_number(const std::string& path) const;  // 0: it is none
  Result<std::shared_ptr<rocksdb::FSRandomAccessFile>> reader(FileNumber file);
  std::shared_ptr<DirectReader> direct_reader(FileNumber number);
  std::shared_ptr<DirectReader> direct_reader(std::span<const MergedRead> reads);
  std::string path_of(FileNumber number, const File& file) const;

  const std::string database_, kept_;
  const std::function<void()> on_kept_;
  std::function<void(const std::string& why)> on_disappeared_;
  std::atomic<FileNumber> open_from_{0};
  WalSyncer syncer_;
  ReadPace read_pace_;
  bool direct_io_ = false;
  std::shared_ptr<const TablePace> table_pace_;
  mutable std::mutex mutex_;
  std::map<FileNumber, File> files_;
  std::uint64_t disk_bytes_ = 0;  // of all of them
  std::atomic<std::uint64_t> freed_bytes_{0};
  std::set<FileNumber> newly_kept_, unmoved_;
  std::uint64_t moves_ = 1, synced_moves_ = 0;  // The first one stands for earlier processes.
  std::map<FileNumber, OpenFile> open_;  // a thread that is reading keeps its file open itself
  std::uint64_t uses_ = 0;
  CacheBypass bypass_;
};

}  // namespace andyx::storage
