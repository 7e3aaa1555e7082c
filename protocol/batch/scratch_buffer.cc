#include "protocol/batch/scratch_buffer.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/batch/batch_format.h"

namespace andyx::batch {
namespace {

constexpr std::size_t kMaxScratchPermits = 256;

struct ScratchLimit {
  std::atomic<std::size_t> small_bytes{limits::kMaxBatchBytes};
  std::atomic<std::size_t> count{kMaxScratchPermits}, next{0};
  std::array<std::mutex, kMaxScratchPermits> permits;
};
constinit ScratchLimit scratch_limit;

thread_local std::vector<std::uint8_t> kept_scratch;
thread_local bool has_scratch_permit = false;

std::unique_lock<std::mutex> take_scratch_permit() {
  const std::size_t count = scratch_limit.count;
  for (std::size_t i = 0; i < count; ++i) {
    if (std::unique_lock permit(scratch_limit.permits[i], std::try_to_lock); permit) return permit;
  }
  return std::unique_lock(scratch_limit.permits[scratch_limit.next++ % count]);
}

}  // namespace

void limit_large_scratch_buffers(std::size_t small_bytes, std::size_t count) {
  scratch_limit.small_bytes = small_bytes;
  scratch_limit.count = std::clamp<std::size_t>(count, 1, kMaxScratchPermits);
}

ScratchBuffer::ScratchBuffer(Lifetime lifetime)
    : lifetime_(lifetime), bytes_(std::exchange(kept_scratch, {})) {}

ScratchBuffer::~ScratchBuffer() {
  if (permit_) has_scratch_permit = false;
  if (bytes_.size() <= scratch_limit.small_bytes) kept_scratch = std::move(bytes_);
}

void ScratchBuffer::grow(std::size_t bytes) {
  if (bytes <= bytes_.size()) return;
  const bool is_large = bytes > scratch_limit.small_bytes;
  if (is_large && lifetime_ == Lifetime::kShort && !std::exchange(has_scratch_permit, true))
    permit_ = take_scratch_permit();
  // The allocator maps a block of the largest size separately, so only its used pages take memory,
  // and they are returned when it is freed. Smaller blocks would stay in each thread's arena.
  bytes_.reserve(is_large ? std::max(bytes, kMaxKafkaRecordsBytes + 1) : bytes);
  bytes_.resize(bytes);
}

}  // namespace andyx::batch
