#include "protocol/batch/run_writer.h"

#include <bit>
#include <cassert>
#include <cstring>
#include <utility>

#include "protocol/batch/batch_outline.h"

namespace andyx::batch {
namespace {

constexpr std::size_t kPackedPrefixBytes = kHeaderBytes - Run::kPackedSavingBytes;

bool is_plain_kafka(const BatchOutline& batch) {
  return batch.traits == std::to_underlying(Trait::kNotNative);
}

}  // namespace

bool is_packable(const std::uint8_t* stored) { return is_plain_kafka(outline_stored(stored)); }

void RunWriter::use(SharedBytes buffer) {
  end_run();
  buffer_ = std::move(buffer);
  begin_ = end_ = 0;
}

void RunWriter::copy(const std::uint8_t* stored) {
  const BatchOutline batch = outline_stored(stored);
  const bool packs = form_ == Form::kPacked && is_plain_kafka(batch);
  if (packs != run_.is_packed) end_run();
  if (run_.batches == 0) {
    run_.is_packed = packs;
    run_.append_time_us = load<TimeUs>(stored + at::kAppendTime);
  }
  add_outline(run_, batch);
  stored_bytes_ += batch.bytes;

  std::uint8_t* const out = buffer_.mutable_data() + end_;
  const std::size_t dropped = packs ? Run::kPackedSavingBytes : 0;
  const auto epoch = load<MainEpoch>(stored + at::kMainEpoch);
  const auto bytes = static_cast<std::uint32_t>(batch.bytes - dropped);
  assert(bytes <= room().size());
  end_ += bytes;
  if (out != stored + dropped) std::memmove(out, stored + dropped, bytes);
  if (!packs) return;
  static_assert(packed_at::kLeaderEpoch + sizeof epoch == kPackedPrefixBytes);
  store(out, std::byteswap(batch.base_offset));
  store(out + packed_at::kLength, std::byteswap(bytes - packed_at::kLeaderEpoch));
  store(out + packed_at::kLeaderEpoch, std::byteswap(epoch));
}

// The prefix of a packed batch replaces the end of its header, so its body does not move.
void RunWriter::keep(std::uint8_t* stored) {
  const bool packs = form_ == Form::kPacked && is_packable(stored);
  const std::size_t begin =
      static_cast<std::size_t>(stored - buffer_.data()) + (packs ? Run::kPackedSavingBytes : 0);
  assert(end_ <= begin && begin < buffer_.size());
  if (begin != end_) {
    end_run();
    begin_ = end_ = begin;
  }
  copy(stored);
}

void RunWriter::share(const SharedBytes& stored) {
  end_run();
  runs_.push_back(stored);
  stored_bytes_ += stored.size();
}

Runs RunWriter::take() {
  end_run();
  stored_bytes_ = 0;
  return std::exchange(runs_, {});
}

void RunWriter::end_run() {
  if (run_.batches == 0) return;
  run_.bytes = buffer_.slice(begin_, end_ - begin_);
  runs_.append(std::exchange(run_, {}));
  begin_ = end_;
}

}  // namespace andyx::batch
