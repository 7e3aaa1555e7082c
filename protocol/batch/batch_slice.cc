#include "protocol/batch/batch_slice.h"

#include <cassert>

#include "protocol/batch/batch_builder.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/batch/lost_batch.h"

namespace andyx::batch {
namespace {

Result<SharedBytes> stamped_slice(const BatchReader& reader, std::uint32_t first,
                                  std::uint32_t count, const ProducerStamp& stamp) {
  const Header& header = reader.header();
  assert(count > 0 && first < header.count && count <= header.count - first);
  BatchBuilder builder;
  Record record;
  for (std::uint32_t index = first; index < first + count; ++index) {
    if (auto read = reader.read(index, record); !read) return std::unexpected(read.error());
    const RecordInput copy{.key = record.key,
                           .payload = record.payload,
                           .headers = record.headers,
                           .time_us = record.time_us,
                           .deliver_at_us = record.deliver_at_us,
                           .message_id_hash = record.message_id_hash};
    if (auto added = builder.add(copy); !added) return std::unexpected(added.error());
  }
  SharedBytes slice = builder.build(stamp);
  patch_server_fields(slice.mutable_data(), header.main_epoch, header.base_offset + first,
                      header.append_time_us);
  return slice;
}

}  // namespace

Result<SharedBytes> slice_batch(ByteSpan batch, std::uint32_t first, std::uint32_t count) {
  const auto reader = BatchReader::open(batch);
  return reader ? slice_batch(*reader, first, count) : std::unexpected(reader.error());
}

Result<SharedBytes> slice_batch(const BatchReader& reader, std::uint32_t first,
                                std::uint32_t count) {
  return stamped_slice(reader, first, count, {});
}

Result<SharedBytes> batch_from(ByteSpan batch, Offset from) {
  const auto header = read_header(batch);
  if (!header) return std::unexpected(header.error());
  assert(header->base_offset <= from && from < header->end_offset());
  if (header->lost()) {
    return make_lost_batches(from, header->end_offset(), header->main_epoch, header->append_time_us)
        .front();
  }
  const auto first = static_cast<std::uint32_t>(from - header->base_offset);
  std::uint32_t count = header->count - first;
  const auto reader = BatchReader::open(batch);
  if (!reader) return std::unexpected(reader.error());
  auto slice = stamped_slice(*reader, first, count,
                             {header->producer_id, header->producer_epoch, header->sequence});
  while (!slice && slice.error().code == ErrorCode::kLimitReached && count > 1) {
    count /= 2;
    slice = slice_batch(*reader, first, count);
  }
  return slice;
}

}  // namespace andyx::batch
