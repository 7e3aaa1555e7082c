// What goes on beside the writer: a watch on writes and reads that hang, the watermark's syncs, the
// free space of the disk and what is kept of it. Two threads, so that a hung sync of the watermark
// does not keep the watch from seeing it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>

#include "storage/data_directory.h"
#include "storage/disk_reserve.h"
#include "storage/hang_watch.h"
#include "storage/shard_health.h"
#include "storage/shard_writer.h"
#include "storage/watermark.h"

namespace andyx::storage {

struct GuardOptions {
  std::uint64_t hung_sync_ms = 0;
  std::uint64_t min_free_bytes = 0;
  bool fsync = true;
  DiskReserve* reserve = nullptr;  // none
  std::function<void()> on_full;   // the free space has crossed that limit, in either direction
};

class ShardGuard {
 public:
  ShardGuard(DataDirectory& directory, Watermark& watermark, ShardHealth& health,
             ShardWriter& writer, HangWatch& reads, const GuardOptions& options)
      : directory_(directory),
        watermark_(watermark),
        health_(health),
        writer_(writer),
        reads_(reads),
        options_(options) {}

  void run_watch();  // a thread; until stop()
  void run_sync();   // a thread; until stop()
  void stop();       // any thread

  HangWatch& reads() { return reads_; }
  void check_free_space();  // once before the threads start, then by run_sync

 private:
  bool pause(std::uint64_t ms);  // false: stop

  DataDirectory& directory_;
  Watermark& watermark_;
  ShardHealth& health_;
  ShardWriter& writer_;
  HangWatch& reads_;
  const GuardOptions options_;

  std::mutex mutex_;
  std::condition_variable wake_;
  bool stopping_ = false;
  bool was_full_ = false;
  std::atomic<std::int64_t> mark_sync_since_us_{0};
};

}  // namespace andyx::storage
