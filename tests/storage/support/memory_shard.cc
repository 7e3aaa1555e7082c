// The in-memory twin of the RocksDB shard: the same contract on a deque for each log. For tests,
// above all under TSan (Debian's RocksDB is not instrumented). Its writer thread is real, so that
// answers come from another thread as they do in the server. One mutex guards everything but the
// observers' calls.
#include "tests/storage/support/memory_shard.h"

#include <condition_variable>
#include <mutex>
#include <thread>

#include "protocol/base/limits.h"
#include "tests/storage/support/memory_logs.h"

namespace andyx::storage {
namespace {

class MemoryShard final : public MemoryLogs {
 public:
  explicit MemoryShard(const ShardOptions& options)
      : queue_limit_(options.queue_bytes != 0 ? options.queue_bytes : limits::kStorageQueueBytes),
        fsync_(options.fsync),
        writer_([this] { run(); }) {}

  ~MemoryShard() override { (void)close(); }

  Status submit(WriteGroup group, WriteObserver& observer) override;
  ShardStatus status() const override;
  Status close() override;

 private:
  void run();

  const std::size_t queue_limit_;
  const bool fsync_;
  std::mutex close_mutex_;
  std::condition_variable wake_;
  std::vector<QueuedGroup> queue_;
  std::size_t queued_bytes_ = 0;
  bool closing_ = false;
  std::uint64_t rounds_ = 0;
  std::thread writer_;  // last: starts when all else is there
};

Status MemoryShard::submit(WriteGroup group, WriteObserver& observer) {
  auto queued = inspect_group(std::move(group), observer);
  if (!queued) return std::unexpected(queued.error());
  const std::lock_guard lock(mutex_);
  if (closing_) return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
  if (queued_bytes_ != 0 && queued_bytes_ + queued->charged_bytes > queue_limit_) {
    return fail(ErrorCode::kOverloaded,
                "the storage write queue is full (" + std::to_string(queued_bytes_) + " bytes)");
  }
  if (Status contiguous = check_contiguous(*queued); !contiguous) return contiguous;
  queued_bytes_ += queued->charged_bytes;
  queue_.push_back(std::move(*queued));
  if (queue_.size() == 1) wake_.notify_one();
  return {};
}

void MemoryShard::run() {
  std::vector<QueuedGroup> round;
  ResultsByObserver results;
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return closing_ || !queue_.empty(); });
    if (queue_.empty()) return;
    round.swap(queue_);
    queued_bytes_ = 0;
    for (QueuedGroup& queued : round) {
      apply(queued);
      results.add(queued.observer, {.token = queued.group.token});
    }
    ++rounds_;
    round.clear();
    lock.unlock();
    results.publish();
    lock.lock();
  }
}

ShardStatus MemoryShard::status() const {
  ShardStatus status = MemoryLogs::status();
  const std::lock_guard lock(mutex_);
  status.fsync = fsync_;
  status.syncs = rounds_;
  status.queued_bytes = queued_bytes_;
  return status;
}

Status MemoryShard::close() {
  const std::lock_guard only_once(close_mutex_);
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_one();
  if (writer_.joinable()) writer_.join();
  return {};
}

}  // namespace

std::unique_ptr<StorageShard> open_memory_shard(const ShardOptions& options) {
  return std::make_unique<MemoryShard>(options);
}

}  // namespace andyx::storage
