#include "tools/bench/disk_ways.h"

#include <fcntl.h>
#include <unistd.h>
#ifndef ANDYX_WITHOUT_IO_URING
#include <liburing.h>
#endif

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <thread>

#include "protocol/base/shared_bytes.h"
#include "tools/bench/limit_socket.h"

namespace andyx::bench {
namespace {

constexpr std::size_t kWriteBytes = 4 << 20;  // the most that a server writes for a sync
constexpr std::size_t kMostFileBytes = 512 << 20;
constexpr std::size_t kOverwrittenBytes = 64 << 20;
constexpr std::size_t kAheadBytes = 2 * kWriteBytes;  // written, and not synced
constexpr int kTurns = 2;

using WayClock = std::chrono::steady_clock;

SharedBytes noise() {
  SharedBytes buffer = SharedBytes::allocate_pages(kWriteBytes);  // as those of the server
  std::uint32_t state = 1;
  for (std::size_t i = 0; i < kWriteBytes; ++i) {
    state = state * 1'664'525 + 1'013'904'223;
    buffer.mutable_data()[i] = static_cast<unsigned char>(state >> 24);
  }
  return buffer;
}

#ifdef ANDYX_WITHOUT_IO_URING
// Writes nothing, like the real one on a kernel without io_uring, so that the method is left out.
struct WriteRing {
  static ssize_t write(int /*fd*/, const SharedBytes& /*bytes*/, std::size_t /*at*/) { return 0; }
};
#else
constexpr unsigned kQueuedWrites = 4;  // in each write of kWriteBytes

// Writes in several parts that are under way together.
class WriteRing {
 public:
  WriteRing() : made_(::io_uring_queue_init(kQueuedWrites, &ring_, 0)) {}
  WriteRing(const WriteRing&) = delete;
  WriteRing& operator=(const WriteRing&) = delete;
  ~WriteRing() {
    if (made_ == 0) ::io_uring_queue_exit(&ring_);
  }

  // The bytes that were written: fewer where the kernel refuses.
  ssize_t write(int fd, const SharedBytes& bytes, std::size_t at) {
    if (made_ != 0) return 0;
    constexpr unsigned kPartBytes = kWriteBytes / kQueuedWrites;
    for (std::size_t from = 0; from < kWriteBytes; from += kPartBytes)
      ::io_uring_prep_write(::io_uring_get_sqe(&ring_), fd, bytes.data() + from, kPartBytes,
                            at + from);
    ssize_t written = 0;
    for (int left = ::io_uring_submit(&ring_); left > 0; --left) {
      io_uring_cqe* done = nullptr;
      if (::io_uring_wait_cqe(&ring_, &done) != 0) break;
      written += std::max(done->res, 0);
      ::io_uring_cqe_seen(&ring_, done);
    }
    return written;
  }

 private:
  io_uring ring_{};
  const int made_;
};
#endif

// One file, removed from its directory as soon as it is open. Any number of threads; one where it
// queues.
class Target {
 public:
  static Result<std::unique_ptr<Target>> create(const std::string& directory, const DiskWay& way,
                                                const SharedBytes& bytes) {
    std::string path = directory + "/andyx-bench-limit-XXXXXX";
    auto target = std::make_unique<Target>();
    target->file_ =
        FileDescriptor(::mkostemp(path.data(), O_CLOEXEC | (way.direct ? O_DIRECT : 0)));
    const int error = errno;
    ::unlink(path.c_str());  // also where it was made, and cannot be had in this way
    errno = error;
    if (target->file_.get() < 0) return failed("create a file in '" + directory + "'");
    if (way.allocates && ::fallocate(target->file_.get(), 0, 0, kMostFileBytes) != 0)
      return failed("allocate");
    if (way.queues) target->ring_ = std::make_unique<WriteRing>();
    if (!way.overwrites) return target;
    while (target->end_ < kOverwrittenBytes) {
      if (auto written = target->write(bytes); !written) return std::unexpected(written.error());
    }
    target->most_bytes_ = kOverwrittenBytes;
    if (Status synced = target->sync(); !synced) return std::unexpected(synced.error());
    return target;
  }

  // False: the file is as long as it may be.
  Result<bool> write(const SharedBytes& bytes) {
    std::size_t at = end_.fetch_add(kWriteBytes);
    if (most_bytes_ == kOverwrittenBytes) at %= most_bytes_;
    if (at + kWriteBytes > most_bytes_) return false;
    errno = ENOSPC;  // for a write that is cut short
    const ssize_t written =
        ring_ ? ring_->write(file_.get(), bytes, at)
              : ::pwrite(file_.get(), bytes.data(), kWriteBytes, static_cast<off_t>(at));
    if (written != static_cast<ssize_t>(kWriteBytes)) return failed("write");
    return true;
  }
  Status sync() {
    if (::fdatasync(file_.get()) != 0) return failed("fdatasync");
    return {};
  }

 private:
  static std::unexpected<Error> failed(const std::string& what) {
    const std::error_code error(errno, std::generic_category());
    return fail(errno == ENOSPC ? ErrorCode::kDiskFull : ErrorCode::kIo,
                "cannot " + what + ": " + error.message());
  }

  FileDescriptor file_;
  std::unique_ptr<WriteRing> ring_;
  std::atomic<std::size_t> end_{0};
  std::size_t most_bytes_ = kMostFileBytes;
};

class Run {
 public:
  Run(const DiskWay& way, double seconds) : way_(way), seconds_(seconds) {}

  Result<double> bytes_per_s(const std::string& directory) {
    std::vector<std::unique_ptr<Target>> targets;
    for (std::size_t i = 0; i < (way_.own_files ? way_.writers : 1); ++i) {
      auto target = Target::create(directory, way_, bytes_);
      if (!target) return std::unexpected(target.error());
      targets.push_back(std::move(*target));
    }
    const auto begin = WayClock::now();
    end_ = begin + std::chrono::duration_cast<WayClock::duration>(seconds_);
    {
      std::vector<std::jthread> threads;
      for (std::size_t i = 0; i < way_.writers; ++i) {
        Target& target = *targets[i % targets.size()];
        threads.emplace_back([this, &target] { way_.overlaps ? write_on(target) : write(target); });
      }
      if (way_.overlaps) threads.emplace_back([this, &targets] { sync_on(*targets.front()); });
    }
    if (!status_) return std::unexpected(status_.error());
    const std::chrono::duration<double> took = WayClock::now() - begin;
    return static_cast<double>(synced_bytes_) / took.count();
  }

 private:
  bool goes_on() {
    const std::lock_guard lock(mutex_);
    return status_ && WayClock::now() < end_;
  }
  bool went_well(const Status& status) {
    const std::lock_guard lock(mutex_);
    if (!status && status_) status_ = status;
    return status.has_value();
  }
  bool write_one(Target& target) {
    const Result<bool> written = target.write(bytes_);
    return went_well(written ? Status() : std::unexpected(written.error())) && *written;
  }

  void write(Target& target) {
    do {
      if (!write_one(target) || !went_well(target.sync())) return;
      synced_bytes_ += kWriteBytes;
    } while (goes_on());
  }

  void write_on(Target& target) {
    do {
      if (!write_one(target)) break;
      std::unique_lock lock(mutex_);
      written_bytes_ += kWriteBytes;
      changed_.notify_all();
      changed_.wait(lock, [this] { return written_bytes_ - synced_bytes_ < kAheadBytes; });
    } while (goes_on());
    const std::lock_guard lock(mutex_);
    ended_ = true;
    changed_.notify_all();
  }

  void sync_on(Target& target) {
    for (;;) {
      std::size_t written;
      {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return ended_ || written_bytes_ > synced_bytes_; });
        if (written_bytes_ == synced_bytes_) return;
        written = written_bytes_;
      }
      went_well(target.sync());
      const std::lock_guard lock(mutex_);
      synced_bytes_ = written;
      changed_.notify_all();
    }
  }

  const DiskWay& way_;
  const SharedBytes bytes_ = noise();
  const std::chrono::duration<double> seconds_;
  WayClock::time_point end_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Status status_;
  std::size_t written_bytes_ = 0;
  bool ended_ = false;
  std::atomic<std::size_t> synced_bytes_{0};
};

}  // namespace

Result<std::vector<DiskWay>> compare_disk_ways(const std::string& directory, double seconds_each) {
  std::vector<DiskWay> ways{
      {.name = "one_sync", .text = "one write and one sync after the other"},
      {.name = "overlapping", .text = "writes that go on during a sync", .overlaps = true},
      {.name = "two_files", .text = "two files", .writers = 2, .own_files = true},
      {.name = "overwriting", .text = "over blocks that were written before", .overwrites = true},
      {.name = "direct",
       .text = "past the page cache, two writes at once",
       .writers = 2,
       .direct = true},
      {.name = "direct_overwriting",
       .text = "past the page cache, over blocks that were written before",
       .direct = true,
       .overwrites = true},
      {.name = "allocated", .text = "into blocks that were allocated before", .allocates = true},
      {.name = "io_uring",
       .text = "by io_uring, past the page cache into allocated blocks",
       .direct = true,
       .overlaps = true,
       .allocates = true,
       .queues = true},
  };
  std::vector<int> turns(ways.size());
  for (int turn = 0; turn < kTurns; ++turn) {
    for (std::size_t i = 0; i < ways.size(); ++i) {
      const auto found = Run(ways[i], seconds_each).bytes_per_s(directory);
      if (!found && !ways[i].direct && !ways[i].allocates) return std::unexpected(found.error());
      if (!found) continue;
      ++turns[i];
      ways[i].bytes_per_s += (*found - ways[i].bytes_per_s) / turns[i];
    }
  }
  std::erase_if(ways, [](const DiskWay& way) { return way.bytes_per_s == 0; });
  std::ranges::sort(ways, std::greater{}, &DiskWay::bytes_per_s);
  return ways;
}

}  // namespace andyx::bench
