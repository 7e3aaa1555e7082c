// The result of reading a log. A run is one buffer with consecutive batches, so that passing them
// on, counting them and sending them costs the same for one batch as for hundreds. The batches must
// have been verified. Values; any thread.
#pragma once

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <span>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_format.h"
#include "protocol/batch/byte_order.h"

namespace andyx::batch {

// Return the offsets of a verified batch without parsing its header.
inline Offset base_offset_of(const SharedBytes& stored) {
  return load<Offset>(stored.data() + at::kBaseOffset);
}
inline Offset end_offset_of(const SharedBytes& stored) {
  return base_offset_of(stored) + load<std::uint32_t>(stored.data() + at::kCount);
}

// A run has a trait if any of its batches has it.
enum class Trait : std::uint8_t {
  kNotNative = 1,  // Its version is not 1.
  kNotKafka = 2,
  kTransactional = 4,
  kIncomplete = 8,  // It has offsets without a record.
  kDelayed = 16,    // It has delivery times.
};

// The form in which a reader wants its batches.
enum class Form : std::uint8_t {
  kStored,
  // Kafka batches may be packed, which means that they are ready for a Fetch response. Those with
  // transactions, delays or removed records never are.
  kPacked,
};

class BatchIterator;

struct Run {
  // How much shorter the prefix of a packed batch is than the header that it replaces.
  static constexpr std::size_t kPackedSavingBytes = kHeaderBytes - 16;

  SharedBytes bytes{};
  Offset base_offset = 0, end_offset = 0;
  TimeUs append_time_us = 0;  // of the first batch that was read with it
  std::uint32_t batches = 0, records = 0;
  std::uint32_t last_bytes = 0, largest_bytes = 0;  // of its batches, as they are stored
  std::uint8_t traits = 0;
  // The bytes are what a Kafka consumer gets (see Form), and cannot be iterated.
  bool is_packed = false;

  bool has(Trait trait) const { return (traits & static_cast<std::uint8_t>(trait)) != 0; }
  std::size_t stored_bytes() const {
    return bytes.size() + (is_packed ? batches * kPackedSavingBytes : 0);
  }
  // Returns the first batch that ends in (from, to], and the following ones while they end there
  // and their stored sizes fit into `max_bytes`.
  Run part(Offset from, Offset to, std::size_t max_bytes = SIZE_MAX) const;
  // Returns the first batches, as many as have at most `max_bytes` in their present form.
  Run prefix(std::size_t max_bytes) const;

  BatchIterator begin() const;
  static std::default_sentinel_t end() { return {}; }
};

// Yields a view of each batch, which is valid until the iterator advances. That needs no allocation
// and no change of a reference count. Copy the view to keep the batch.
class BatchIterator {
 public:
  using value_type = SharedBytes;
  using difference_type = std::ptrdiff_t;

  BatchIterator() = default;
  explicit BatchIterator(std::span<const Run> runs) : left_(runs) { aim(); }

  const SharedBytes& operator*() const {
    return left_.front().batches == 1 ? left_.front().bytes : view_;
  }
  BatchIterator& operator++() {
    if ((at_ += (**this).size()) == left_.front().bytes.size()) {
      left_ = left_.subspan(1);
      at_ = 0;
    }
    aim();
    return *this;
  }
  void operator++(int) { ++*this; }
  bool operator==(std::default_sentinel_t /*end*/) const { return left_.empty(); }

 private:
  void aim() {
    if (left_.empty()) return;
    const Run& run = left_.front();
    assert(!run.is_packed);
    if (run.batches > 1)
      view_.assign(run.bytes, at_, load<std::uint32_t>(run.bytes.data() + at_ + at::kSize));
  }

  std::span<const Run> left_;
  std::size_t at_ = 0;
  SharedBytes view_;
};

inline BatchIterator Run::begin() const { return BatchIterator({this, batches == 0 ? 0U : 1U}); }

// Batches of one log, in the order of their offsets.
class Runs {
 public:
  Runs() = default;
  explicit Runs(const SharedBytes& stored) { push_back(stored); }
  explicit Runs(std::span<const SharedBytes> batches);

  // Adds a batch, which joins the last run if it follows that in the same buffer.
  void push_back(const SharedBytes& stored);
  void append(Run run);
  void append(Runs later);

  std::span<const Run> runs() const { return std::span(runs_).subspan(first()); }
  std::span<Run> runs() { return std::span(runs_).subspan(first()); }
  bool empty() const { return runs_.empty(); }
  std::size_t size() const;  // Returns the number of batches.
  std::size_t stored_bytes() const { return empty() ? 0 : stored_bytes_; }
  std::uint64_t records() const;
  bool has(Trait trait) const;

  // These require a batch.
  Offset base_offset() const { return runs().front().base_offset; }
  Offset end_offset() const { return runs_.back().end_offset; }
  SharedBytes front() const { return *begin(); }
  SharedBytes back() const;

  BatchIterator begin() const { return BatchIterator(runs()); }
  static std::default_sentinel_t end() { return {}; }

  // Returns the batches from the one that holds `offset`, up to `max_bytes`, but at least one.
  Runs from(Offset offset, std::size_t max_bytes = SIZE_MAX) const;
  void drop_below(Offset start);  // Drops the batches that end at or below it.
  void drop_from(Offset end);     // Drops the batches that end above it.

  // Returns the bytes for a frame.
  std::vector<SharedBytes> pieces() &&;
  // Returns separate batches, for a caller that is going to rewrite or store them.
  std::vector<SharedBytes> split() const;

 private:
  std::size_t first() const { return empty() ? 0 : dropped_; }

  // The numbers mean nothing while `runs_` is empty, as it is after a move.
  std::vector<Run> runs_;
  std::size_t dropped_ = 0;  // These leading runs are erased when they are the majority.
  std::size_t stored_bytes_ = 0;
};

}  // namespace andyx::batch
