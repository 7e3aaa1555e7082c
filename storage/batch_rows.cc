#include "storage/batch_rows.h"

#include <bit>
#include <cassert>

#include "storage/row_codec.h"

namespace andyx::storage {
namespace {

constexpr std::uint8_t kExtentTag = 0xE7;  // a batch starts with its version
constexpr std::size_t kExtentHeaderBytes = 29;

// Returns where a batch begins if it follows `previous`. RocksDB puts a tag and the size, as a
// varint, between them.
std::uint32_t position_after(const Place& previous, std::uint32_t size) {
  const auto size_bytes = static_cast<std::uint32_t>(std::bit_width(size | 1U) + 6) / 7;
  return previous.at + previous.size + 1 + size_bytes;
}

}  // namespace

std::string encode_batch_row(std::span<const PlacedBatch> batches) {
  const PlacedBatch& first = batches.front();
  if (!first.place.in_extent) {
    assert(batches.size() == 1);
    return encode_place(first.place);
  }
  std::string row =
      pack(kExtentTag, first.place.file, first.place.record, first.place.at, first.last);
  row.reserve(kExtentHeaderBytes + (batches.size() * kExtentEntryBytes));
  const PlacedBatch* previous = &first;
  for (const PlacedBatch& batch : batches) {
    assert(&batch == &first || batch.place.at == position_after(previous->place, batch.place.size));
    assert(batch.last - previous->last <= UINT32_MAX);
    row += pack(batch.place.size, batch.place.head_check,
                static_cast<std::uint32_t>(batch.last - previous->last));
    previous = &batch;
  }
  return row;
}

bool decode_batch_row(Offset last, std::string_view row, std::vector<PlacedBatch>& batches) {
  batches.clear();
  return append_batch_row(last, row, batches);
}

bool append_batch_row(Offset last, std::string_view row, std::vector<PlacedBatch>& batches) {
  if (const auto place = decode_place(row)) {
    batches.push_back({last, *place});
    return true;
  }
  std::uint8_t tag = 0;
  PlacedBatch batch{.place = {.in_extent = true}};
  Place& place = batch.place;
  if (!unpack(row.substr(0, kExtentHeaderBytes), tag, place.file, place.record, place.at,
              batch.last) ||
      tag != kExtentTag)
    return false;
  row.remove_prefix(kExtentHeaderBytes);
  if (row.empty() || row.size() % kExtentEntryBytes != 0) return false;
  const std::size_t first = batches.size();
  batches.resize(first + (row.size() / kExtentEntryBytes));
  for (std::size_t index = first; index < batches.size(); ++index) {
    std::uint32_t size = 0, offsets = 0;
    unpack({row.data() + ((index - first) * kExtentEntryBytes), kExtentEntryBytes}, size,
           place.head_check, offsets);
    if (index > first) place.at = position_after(place, size);
    place.size = size;
    batch.last += offsets;
    batches[index] = batch;
  }
  if (batch.last != last) batches.resize(first);
  return batch.last == last;
}

}  // namespace andyx::storage
