#include "storage/batch_loader.h"

#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "protocol/batch/checksum.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kLoadStepBytes = 272 << 10;     // two extents, or four full batches
constexpr std::size_t kSharedBufferBytes = 64 << 10;  // for short reads
// Moving a larger batch costs more than passing it on as a run of its own.
constexpr std::size_t kMaxMovedBytes = 8 << 10;
// A single read leaves nothing to prefetch, unless it is so short that it may be widened.
constexpr std::size_t kWidenedReadBytes = 64 << 10;
// A read from the page cache is faster than this, and one from a disk is slower.
constexpr std::int64_t kCachedReadUs = 25, kCachedBytesPerUs = 2'000;

// Returns how often this thread has slept, as it does to wait for the disk.
std::int64_t blocking_waits() {
  rusage usage{};
  return ::getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_nvcsw : steady_us();
}

bool is_worth_prefetching(std::span<const MergedRead> reads) {
  return reads.size() > 1 || reads.front().size() < kWidenedReadBytes;
}

std::uint64_t charged_bytes(const MergedRead& merged) {
  return std::max<std::uint64_t>(merged.size(), ReadPace::kOperationBytes);
}

// The checksums cover every byte, so the header is as valid as it was when it was written. Rows of
// format 3 have no checksum for the start of the header.
bool is_intact(const std::uint8_t* stored, const PlacedBatch& placed) {
  const ByteSpan bytes(stored, placed.place.size);
  if (bytes.size() < batch::kHeaderBytes ||
      (placed.place.head_check == 0 ? !batch::read_header(bytes)
                                    : head_check(bytes) != placed.place.head_check))
    return false;
  return batch::load<std::uint32_t>(stored + batch::at::kSize) == bytes.size() &&
         batch::load<Offset>(stored + batch::at::kBaseOffset) +
                 batch::load<std::uint32_t>(stored + batch::at::kCount) ==
             placed.last + 1 &&
         batch::load<std::uint64_t>(stored + batch::at::kChecksum) ==
             batch::checksum64(bytes.subspan(batch::kChecksumFrom));
}

}  // namespace

BatchLoader::BatchLoader(Segments& segments, LogId log, std::span<const Place> pieces,
                         batch::RunWriter& out, ReadPace::Duration* throttled)
    : segments_(segments),
      log_(log),
      out_(out),
      throttled_(throttled),
      file_(pieces.front().file == 0 ? nullptr
                                     : segments.reader(pieces.front().file).value_or(nullptr)) {
  if (!file_) return;
  reads_ = merge_reads(pieces, kLoadStepBytes);
  direct_ = segments.direct_reader(reads_);
  paced_bytes_ = segments.read_pace().step_bytes(ReadPace::Duration(steady_us()));
  if (direct_) {  // Direct reads wait for each other.
    reads_ = merge_reads(pieces, paced_bytes_ == 0 ? kMaxMergedReadBytes
                                                   : std::min(paced_bytes_, kMaxMergedReadBytes));
  }
  expects_cached_ = !direct_ && paced_bytes_ == 0;
  if (expects_cached_) waits_ = blocking_waits();
  left_ = reads_;
}

std::size_t BatchLoader::load(std::span<const PlacedBatch> batches, Offset next,
                              bool may_begin_below) {
  if (std::exchange(has_rejected_, false)) return 0;
  if (step_.places.empty()) read_next();
  if (data_ == nullptr) return 0;
  const Place last = step_.places.back();
  std::size_t added = 0;
  for (const PlacedBatch& placed : batches) {
    const Place& place = placed.place;
    if (place.record == last.record && place.at + place.size == last.at + last.size)
      step_.places = {};
    std::uint8_t* const stored = join(place);
    const Offset base_offset = is_intact(stored, placed)
                                   ? batch::load<Offset>(stored + batch::at::kBaseOffset)
                                   : kNoOffset;
    if (base_offset > next || (base_offset < next && (added > 0 || !may_begin_below))) {
      has_rejected_ = added > 0;
      break;
    }
    place.size <= kMaxMovedBytes ? out_.copy(stored) : out_.keep(stored);
    next = placed.last + 1;
    ++added;
    if (step_.places.empty()) break;
  }
  return added;
}

bool BatchLoader::should_yield() const {
  return throttled_ != nullptr && *throttled_ >= ReadPace::kMaxWait && charged_reads_ == 0;
}

// Returns the bytes of a batch of the step, after removing any headers of the WAL from them.
std::uint8_t* BatchLoader::join(const Place& place) const {
  const std::uint64_t begin = begin_of(place);
  std::uint8_t* const bytes = data_ + (begin - step_.begin);
  if ((begin % wal::kBlockBytes) + place.size > wal::kBlockBytes)
    wal::strip_heads(reinterpret_cast<char*>(bytes), end_of(place) - begin, begin);
  return bytes;
}

void BatchLoader::read_next() {
  data_ = nullptr;
  if (left_.empty()) return;
  const MergedRead& merged = left_.front();
  if ((direct_ || paced_bytes_ != 0) && charged_reads_ == 0) await_turn();
  if (charged_reads_ > 0) --charged_reads_;
  if (direct_) out_.use(direct_->read(merged.begin, merged.size()));
  const bool has_read = direct_ ? !out_.room().empty() : read_cached(merged);
  if (!has_read) {
    left_ = {};
    return;
  }
  step_ = merged;
  data_ = out_.room().data();
  left_ = left_.subspan(1);
}

// If the next read needs the disk, waits for the pace, and starts the reads of one step.
void BatchLoader::await_turn() {
  const MergedRead& next = left_.front();
  if (!direct_) {
    const auto probe = segments_.direct_reader(next.places.front().file);
    if (!probe || !probe->is_uncached(next.begin + (next.size() / 2))) return;
  }
  std::uint64_t bytes = 0;
  for (const MergedRead& merged : direct_ ? left_.first(1) : left_) {
    if (charged_reads_ > 0 && bytes + charged_bytes(merged) > paced_bytes_) break;
    bytes += charged_bytes(merged);
    ++charged_reads_;
  }
  if (throttled_ != nullptr)
    *throttled_ += segments_.read_pace().await_turn(bytes);
  else
    segments_.read_pace().charge(bytes, ReadPace::Duration(steady_us()));
  if (!direct_ && is_worth_prefetching(reads_))
    segments_.prefetch(log_, *file_, left_.first(charged_reads_));
}

bool BatchLoader::read_cached(const MergedRead& merged) {
  static const rocksdb::IOOptions options;
  if (merged.size() > out_.room().size()) {
    std::size_t bytes = merged.size();
    for (const MergedRead& later : left_.subspan(1)) {
      if (bytes + later.size() > kSharedBufferBytes) break;
      bytes += later.size();
    }
    out_.use(SharedBytes::allocate(bytes));
  }
  char* const data = reinterpret_cast<char*>(out_.room().data());
  rocksdb::Slice got;
  const std::int64_t started_us = expects_cached_ ? steady_us() : 0;
  if (!file_->Read(merged.begin, merged.size(), options, &got, data, nullptr).ok() ||
      got.data() != data || got.size() != merged.size())
    return false;
  // Prefetching costs as much as a read from the cache, so it begins only after a miss. A read is
  // also slow if its thread was preempted.
  if (expects_cached_ &&
      steady_us() - started_us > kCachedReadUs + (std::ssize(got) / kCachedBytesPerUs) &&
      blocking_waits() != waits_) {
    expects_cached_ = false;
    std::uint64_t bytes = 0;
    for (const MergedRead& each : left_) bytes += charged_bytes(each);
    segments_.read_pace().charge(bytes, ReadPace::Duration(steady_us()));
    if (is_worth_prefetching(reads_)) segments_.prefetch(log_, *file_, left_);
  }
  return true;
}

}  // namespace andyx::storage
