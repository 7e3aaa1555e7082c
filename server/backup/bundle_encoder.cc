#include "server/backup/bundle_encoder.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include "protocol/batch/checksum.h"
#include "server/core/backup/object_header.h"

namespace andyx::server {

// A builder writes backward, and the members of a struct are the fields of its table.
void BundleEncoder::add(PartitionId partition, std::span<const SharedBytes> batches,
                        std::string_view positions) {
  std::size_t length = 0;
  for (const SharedBytes& part : batches) length += part.size();
  builder_.PreAlign<flatbuffers::uoffset_t>(length + 1);
  builder_.Pad(1);  // a string ends with a zero
  for (auto part = batches.rbegin(); part != batches.rend(); ++part)
    builder_.PushBytes(part->data(), part->size());
  const flatbuffers::Offset<flatbuffers::String> joined(
      builder_.PushElement(static_cast<flatbuffers::uoffset_t>(length)));
  const auto record = builder_.CreateString(positions.data(), positions.size());
  const flatbuffers::uoffset_t start = builder_.StartTable();
  builder_.AddElement<PartitionId>(flatbuffers::FieldIndexToOffset(0), partition, 0);
  builder_.AddOffset(flatbuffers::FieldIndexToOffset(1), joined);
  builder_.AddOffset(flatbuffers::FieldIndexToOffset(2), record);
  sections_.emplace_back(builder_.EndTable(start));
}

std::vector<SharedBytes> BundleEncoder::finish(BlockBuffers& buffers) {
  const auto sections = builder_.CreateVector(sections_);
  const flatbuffers::uoffset_t start = builder_.StartTable();
  builder_.AddOffset(flatbuffers::FieldIndexToOffset(0), sections);
  builder_.Finish(flatbuffers::Offset<flatbuffers::Table>(builder_.EndTable(start)));
  ByteSpan rest(builder_.GetBufferPointer(), builder_.GetSize());
  was_large_ = was_large_ || rest.size() >= kChunkBlockBytes;
  const ObjectHeader header{.checksum = batch::checksum64(rest)};
  std::vector<SharedBytes> parts{
      SharedBytes::copy_of({reinterpret_cast<const std::uint8_t*>(&header), sizeof header})};
  while (!rest.empty()) {
    SharedBytes& part =
        parts.emplace_back(buffers.allocate(std::min(rest.size(), kChunkBlockBytes)));
    std::copy_n(rest.data(), part.size(), part.mutable_data());
    rest = rest.subspan(part.size());
  }
  clear();
  return parts;
}

void BundleEncoder::clear() {
  builder_.Clear();
  sections_.clear();
}

void BundleEncoder::trim() {
  if (!std::exchange(was_large_, false)) builder_.Reset();
}

}  // namespace andyx::server
