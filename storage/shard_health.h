// Whether a shard may still be used. Fenced once, it stays so until the process restarts: after a
// failed fsync nobody knows what the disk holds. Any thread; the callbacks run on the thread that
// fences.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "protocol/base/error.h"

namespace andyx::storage {

class ShardHealth {
 public:
  // The first call wins; calls the listeners. `why` says what failed, and where.
  void fence(const std::string& why);

  bool fenced() const { return fenced_.load(std::memory_order_acquire); }
  std::string reason() const;
  Status check() const;  // kStorageFailed once fenced

  void on_fence(std::function<void()> listener);

  // How much may be appended until the free space of the disk is looked at again: what is submitted
  // meanwhile uses it up, however fast it comes.
  void set_room(std::int64_t bytes) { room_.store(bytes, std::memory_order_relaxed); }
  void use_room(std::size_t bytes) {
    room_.fetch_sub(static_cast<std::int64_t>(bytes), std::memory_order_relaxed);
  }
  std::int64_t room_bytes() const { return room_.load(std::memory_order_relaxed); }
  bool disk_full() const { return room_.load(std::memory_order_relaxed) < 0; }
  // Without this room, only copies that free more space are written, if fits_copy() allows them.
  void set_room_to_copy(bool room) { room_to_copy_.store(room, std::memory_order_relaxed); }
  bool room_to_copy() const { return room_to_copy_.load(std::memory_order_relaxed); }
  void set_free_bytes(std::uint64_t bytes) { free_bytes_.store(bytes, std::memory_order_relaxed); }
  std::uint64_t free_bytes() const { return free_bytes_.load(std::memory_order_relaxed); }
  // The margin is for the rows of the copy, and for what others write meanwhile.
  static constexpr std::uint64_t kCopyMarginBytes = 4 << 20;
  bool fits_copy(std::uint64_t bytes) const {
    return room_to_copy() || free_bytes() >= bytes + kCopyMarginBytes;
  }
  // The size of the smallest copy that would free space but does not fit, or 0.
  void set_waiting_copy_bytes(std::uint64_t bytes) { waiting_copy_bytes_ = bytes; }
  std::uint64_t waiting_copy_bytes() const { return waiting_copy_bytes_; }
  // What is left is for starts, and for changes that make room: consumers' answers are refused too.
  void set_reserve_gone(bool gone) { reserve_gone_.store(gone, std::memory_order_relaxed); }
  bool reserve_gone() const { return reserve_gone_.load(std::memory_order_relaxed); }

 private:
  std::atomic<bool> fenced_{false};
  std::atomic<std::int64_t> room_{0};
  std::atomic<bool> room_to_copy_{true};
  std::atomic<std::uint64_t> free_bytes_{0}, waiting_copy_bytes_{0};
  std::atomic<bool> reserve_gone_{false};
  mutable std::mutex mutex_;  // guards the two below
  std::string reason_;
  std::vector<std::function<void()>> listeners_;
};

}  // namespace andyx::storage
