// The thread that syncs one record of the WAL while the writer writes the next one.
//
// Recovery takes a whole record, or another file, for proof that all before it was synced
// (wal_repair.h). So a record that is written during a sync lacks its first pages until that sync
// has ended well, and no file is begun meanwhile.
//
// run() is the thread; busy() and since_us() come from any; the rest from the one that writes.
#pragma once

#include <rocksdb/io_status.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>

namespace andyx::storage {

class WalFile;

class WalSyncer {
 public:
  // On the syncer's thread, in the order of the records. After one failure all get that one.
  using Synced = std::move_only_function<void(const rocksdb::IOStatus&)>;

  // Until stop(). `on_idle`: whenever busy() has become false.
  void run(const std::function<void()>& on_idle);
  void stop();

  // Records go to `file` from now on, which lives until the next one comes. While it is not busy.
  void follow(WalFile& file) {
    file_ = &file;
    file_is_durable_ = false;
  }
  // Its name is, after the first sync by RocksDB itself: until then sync() is not enough.
  void file_became_durable() { file_is_durable_ = true; }
  bool file_is_durable() const { return file_is_durable_; }
  // Before and after a record is written. sync() returns when the next one may be.
  // `direct_end`: of the file with a record that is to go past the page cache; true: it does.
  bool begin_record(std::optional<std::uint64_t> direct_end);
  void sync(Synced synced);
  // These two require that it is not busy. The first makes the disk start on the next record as
  // soon as the file has reached `end`.
  void start_writeback_at(std::uint64_t end);
  rocksdb::IOStatus sync_on_this_thread();
  void skip_zeros();  // see WalFile
  // Until it is not busy. The first failure.
  rocksdb::IOStatus wait();

  bool busy() const { return since_us() != 0; }
  std::int64_t since_us() const { return since_us_; }  // steady, of the present sync; 0: none

 private:
  WalFile* file_ = nullptr;
  bool file_is_durable_ = false;
  std::atomic<std::int64_t> since_us_{0};

  std::mutex mutex_;
  std::condition_variable changed_;
  Synced next_;
  rocksdb::IOStatus status_;
  bool stopping_ = false;
};

}  // namespace andyx::storage
