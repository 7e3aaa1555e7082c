#include "storage/wal_syncer.h"

#include <utility>

#include "storage/steady_time.h"
#include "storage/wal_file.h"

namespace andyx::storage {

void WalSyncer::run(const std::function<void()>& on_idle) {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return next_ || stopping_; });
    if (!next_) return;
    since_us_ = steady_us();
    rocksdb::IOStatus status = status_.ok() ? file_->complete_record() : status_;
    Synced synced = std::exchange(next_, nullptr);
    lock.unlock();
    changed_.notify_all();
    if (status.ok()) status = file_->sync_completed();
    std::exchange(synced, nullptr)(status);
    lock.lock();
    status_ = std::move(status);
    if (next_) continue;
    since_us_ = 0;
    lock.unlock();
    changed_.notify_all();
    on_idle();
    lock.lock();
  }
}

void WalSyncer::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  changed_.notify_all();
}

bool WalSyncer::begin_record(std::optional<std::uint64_t> direct_end) {
  if (direct_end && file_->begin_direct(*direct_end)) return true;
  if ((busy() && !file_->last_was_direct()) || !wait().ok()) file_->hold_back_begin();
  return false;
}

void WalSyncer::sync(Synced synced) {
  std::unique_lock lock(mutex_);
  next_ = std::move(synced);
  changed_.notify_all();
  changed_.wait(lock, [this] { return !next_; });
}

void WalSyncer::start_writeback_at(std::uint64_t end) { file_->start_writeback_at(end); }

void WalSyncer::skip_zeros() { file_->skip_zeros(); }

rocksdb::IOStatus WalSyncer::sync_on_this_thread() { return file_->Sync({}, nullptr); }

rocksdb::IOStatus WalSyncer::wait() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return !busy(); });
  return status_;
}

}  // namespace andyx::storage
