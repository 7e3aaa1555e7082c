// Holds decompressed bytes for a short time. A thread reuses the memory of its previous buffer
// unless that was large. The number of large buffers in the process can be limited.
//
// Thread: the one that creates it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

namespace andyx::batch {

// Lets only `count` threads at a time use more than `small_bytes`. The others wait in grow(). Any
// thread.
void limit_large_scratch_buffers(std::size_t small_bytes, std::size_t count);

class ScratchBuffer {
 public:
  enum class Lifetime : std::uint8_t {
    kShort,  // the thread does not block while it has the buffer
    kLong,   // the limit does not apply, because other threads would wait for too long
  };

  explicit ScratchBuffer(Lifetime lifetime = Lifetime::kShort);
  ~ScratchBuffer();
  ScratchBuffer(const ScratchBuffer&) = delete;
  ScratchBuffer& operator=(const ScratchBuffer&) = delete;

  // Makes size() at least `bytes`, and keeps the content.
  void grow(std::size_t bytes);
  std::uint8_t* data() { return bytes_.data(); }
  std::size_t size() const { return bytes_.size(); }

 private:
  Lifetime lifetime_;
  std::unique_lock<std::mutex> permit_;
  std::vector<std::uint8_t> bytes_;  // freed before the permit
};

}  // namespace andyx::batch
