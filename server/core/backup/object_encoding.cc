#include "server/core/backup/object_encoding.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <utility>
#include "protocol/batch/checksum.h"
#include "server/core/backup/backup_messages.h"
#include "server/core/backup/object_header.h"
#include "server/core/metadata/table_bytes.h"

namespace andyx::server {

template <typename T>
SharedBytes encode_object(const T& value) {
  const std::string table = table::to_bytes(value);
  const ObjectHeader header{.checksum = batch::checksum64(as_byte_span(table))};
  SharedBytes bytes = SharedBytes::allocate(sizeof header + table.size());
  std::memcpy(bytes.mutable_data(), &header, sizeof header);
  std::ranges::copy(as_byte_span(table), bytes.mutable_data() + sizeof header);
  return bytes;
}

template <typename T>
Result<T> decode_object(ByteSpan bytes) {
  constexpr ObjectHeader kExpected;
  ObjectHeader header;
  if (bytes.size() < sizeof header) return fail(ErrorCode::kCorrupt, "it is truncated");
  std::memcpy(&header, bytes.data(), sizeof header);
  const ByteSpan table = bytes.subspan(sizeof header);
  if (header.magic != kExpected.magic || header.checksum != batch::checksum64(table))
    return fail(ErrorCode::kCorrupt, "its checksum is wrong");
  if (header.version != kExpected.version || header.key_id != 0)
    return fail(ErrorCode::kUnsupportedVersion, "it was written by a later version of Andy X");
  if (auto value = table::from_bytes<T>(table)) return std::move(*value);
  return fail(ErrorCode::kCorrupt, "it is malformed");
}

template SharedBytes encode_object(const ChunkIndex&);
template Result<ChunkIndex> decode_object(ByteSpan);
template SharedBytes encode_object(const RemoteRange&);
template Result<RemoteRange> decode_object(ByteSpan);
template SharedBytes encode_object(const Manifest&);
template Result<Manifest> decode_object(ByteSpan);
template SharedBytes encode_object(const Bundle&);
template Result<Bundle> decode_object(ByteSpan);
template SharedBytes encode_object(const StoreOwner&);
template Result<StoreOwner> decode_object(ByteSpan);
template SharedBytes encode_object(const BackupRequest&);
template Result<BackupRequest> decode_object(ByteSpan);
template SharedBytes encode_object(const BackupResponse&);
template Result<BackupResponse> decode_object(ByteSpan);

}  // namespace andyx::server
