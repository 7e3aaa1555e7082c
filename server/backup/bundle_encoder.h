// Encodes bundles section by section, in memory that it keeps for the next one. The result is what
// decode_object<Bundle>() reads. encode_object() would copy each batch four times, into new pages.
//
// Thread: one at a time.
#pragma once

#include <flatbuffers/flatbuffer_builder.h>
#include <span>
#include <string_view>
#include <vector>
#include "server/backup/block_reader.h"

namespace andyx::server {

class BundleEncoder {
 public:
  // See BundleSection.
  void add(PartitionId partition, std::span<const SharedBytes> batches, std::string_view positions);
  std::size_t bytes() const { return builder_.GetSize(); }
  // Returns the parts of the object, and starts the next bundle.
  std::vector<SharedBytes> finish(BlockBuffers& buffers);
  void clear();
  // Frees the memory, unless a large bundle was encoded since the previous call.
  void trim();

 private:
  flatbuffers::FlatBufferBuilder builder_;
  std::vector<flatbuffers::Offset<flatbuffers::Table>> sections_;
  bool was_large_ = false;
};

}  // namespace andyx::server
