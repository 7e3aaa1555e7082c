#include "clients/cpp/src/split_delivery.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/client_errors.h"

namespace andyx::client {
namespace {

bool batch_contains(const batch::BatchReader& reader, Offset offset) {
  return offset >= reader.header().base_offset && offset < reader.header().end_offset();
}

}  // namespace

SplitDelivery::SplitDelivery(std::uint32_t partition, SharedBytes batches,
                             std::vector<MessageBatch::Redelivery> redeliveries)
    : partition_(partition), bytes_(std::move(batches)), redeliveries_(std::move(redeliveries)) {
  std::ranges::sort(redeliveries_, {}, &MessageBatch::Redelivery::offset);
}

Result<MessageBatch> SplitDelivery::message_at(Offset offset) {
  const std::lock_guard lock(mutex_);
  if (reader_ == nullptr || !batch_contains(*reader_, offset)) {
    if (auto opened = open_batch_of(offset); !opened) return std::unexpected(opened.error());
  }
  MessageBatch out;
  out.partition_ = partition_;
  out.bytes_ = bytes_;
  out.size_bytes_ = reader_->header().size_bytes / reader_->header().count;
  out.ranges_ = {{offset, offset}};
  out.shared_reader_ = reader_;
  out.pieces_ = {{.reader = 0, .first = offset, .last = offset}};
  out.count_ = 1;
  out.next_offset_ = offset;
  const auto found =
      std::ranges::lower_bound(redeliveries_, offset, {}, &MessageBatch::Redelivery::offset);
  if (found != redeliveries_.end() && found->offset == offset) out.redeliveries_ = {*found};
  return out;
}

Status SplitDelivery::index_batches() {
  const auto split = batch::split_batches(bytes_.span());
  if (!split) return std::unexpected(split.error());
  std::vector<Stored> batches;
  batches.reserve(split->size());
  for (const ByteSpan bytes : *split) {
    const auto header = batch::read_header(bytes);
    if (!header) return std::unexpected(header.error());
    batches.push_back({.bytes = bytes, .end_offset = header->end_offset()});
  }
  batches_ = std::move(batches);
  return {};
}

Status SplitDelivery::open_batch_of(Offset offset) {
  if (batches_.empty()) {
    if (auto indexed = index_batches(); !indexed) return indexed;
  }
  const auto found = std::ranges::upper_bound(batches_, offset, {}, &Stored::end_offset);
  if (found == batches_.end()) return missing_from_delivery(partition_, offset);
  auto reader = batch::BatchReader::open(found->bytes);
  if (!reader) return std::unexpected(reader.error());
  if (!batch_contains(*reader, offset)) return missing_from_delivery(partition_, offset);
  reader_ = std::make_shared<const batch::BatchReader>(std::move(*reader));
  return {};
}

}  // namespace andyx::client
