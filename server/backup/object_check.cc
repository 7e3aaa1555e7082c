#include "server/backup/object_check.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/backup/object_encoding.h"
#include "server/metadata/image_backup.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kCheckedRangeBytes = 4 * limits::kMiB;

std::optional<ChunkIndex> decode_index_of(const ChunkSpan& span, ByteSpan bytes) {
  auto index = decode_object<ChunkIndex>(bytes);
  if (!index || index->chunk.last != span.last) return std::nullopt;
  return std::move(*index);
}

// `bytes` is any end of a chunk that includes its footer.
std::optional<ChunkIndex> decode_footer_of(const ChunkSpan& span, ByteSpan bytes) {
  std::uint64_t index_bytes = 0;
  if (bytes.size() < sizeof index_bytes) return std::nullopt;
  std::memcpy(&index_bytes, bytes.last(sizeof index_bytes).data(), sizeof index_bytes);
  bytes = bytes.first(bytes.size() - sizeof index_bytes);
  if (index_bytes > bytes.size()) return std::nullopt;
  return decode_index_of(span, bytes.last(index_bytes));
}

Result<std::optional<SharedBytes>> get_paced(ObjectStore& store, const std::string& key,
                                             std::optional<ByteRange> range,
                                             const CheckPace& pace) {
  auto bytes = store.get(key, range);
  if (bytes && pace) ANDYX_TRY(pace(*bytes ? (*bytes)->size() : 0));
  return bytes;
}

Result<std::optional<ChunkIndex>> read_index_copy(ObjectStore& store, const ChunkSpan& span) {
  const auto bytes = store.get(chunk_key(kIndexFolder, span), std::nullopt);
  ANDYX_TRY(bytes);
  return *bytes ? decode_index_of(span, (*bytes)->span()) : std::nullopt;
}

Result<ObjectCondition> check_chunk_blocks(ObjectStore& store, const std::string& key,
                                           const ChunkIndex& index, const CheckPace& pace) {
  for (auto block = index.blocks.begin(); block != index.blocks.end();) {
    ByteRange range{block->position, 0};
    auto end = block;
    for (; end != index.blocks.end() && range.bytes < kCheckedRangeBytes; ++end)
      range.bytes += end->bytes;
    const auto bytes = get_paced(store, key, range, pace);
    ANDYX_TRY(bytes);
    if (!*bytes) return ObjectCondition::kMissing;
    if ((*bytes)->size() < range.bytes) return ObjectCondition::kTruncated;
    for (; block != end; ++block) {
      const ByteSpan part =
          (*bytes)->span().subspan(block->position - range.position, block->bytes);
      if (batch::checksum64(part) != block->checksum) return ObjectCondition::kCorrupt;
    }
  }
  return ObjectCondition::kIntact;
}

bool has_intact_contents(const NeededObject& object, ByteSpan bytes) {
  switch (object.kind) {
    case ObjectKind::kIndex:
      return decode_index_of(object.chunk, bytes).has_value();
    case ObjectKind::kBundle:
      return decode_object<Bundle>(bytes).has_value();
    case ObjectKind::kImage:
      return read_backup(bytes).has_value();
    case ObjectKind::kManifest:
      return decode_object<Manifest>(bytes).has_value();
    case ObjectKind::kOwner:
      return decode_object<StoreOwner>(bytes).has_value();
    case ObjectKind::kChunk:
      break;
  }
  return false;
}

}  // namespace

std::string_view condition_name(ObjectCondition condition) {
  constexpr std::array<std::string_view, 4> kNames{"intact", "missing", "truncated", "corrupt"};
  return kNames.at(static_cast<std::size_t>(condition));
}

NeededObject NeededObject::of_chunk(ObjectKind kind, const ChunkSpan& chunk,
                                    PartitionId partition) {
  return {kind, chunk_key(kind == ObjectKind::kChunk ? kChunkFolder : kIndexFolder, chunk), chunk,
          partition};
}

std::uint64_t NeededObject::block_bytes() const {
  return kind == ObjectKind::kChunk && chunk.level == 0 ? chunk.end_byte - chunk.first_byte : 0;
}

Result<ObjectCondition> check_object(ObjectStore& store, const NeededObject& object,
                                     CheckDepth depth, const CheckPace& pace) {
  const auto range = object.kind == ObjectKind::kChunk ? footer_range(object.chunk) : std::nullopt;
  const auto bytes = get_paced(store, object.key, range, pace);
  ANDYX_TRY(bytes);
  if (!*bytes) return ObjectCondition::kMissing;
  const ByteSpan read = (*bytes)->span();
  if (read.empty()) return ObjectCondition::kTruncated;
  if (object.kind != ObjectKind::kChunk)
    return has_intact_contents(object, read) ? ObjectCondition::kIntact : ObjectCondition::kCorrupt;
  const auto index = decode_footer_of(object.chunk, read);
  if (!index) return ObjectCondition::kCorrupt;
  if (depth == CheckDepth::kSize) return ObjectCondition::kIntact;
  return check_chunk_blocks(store, object.key, *index, pace);
}

// The footer is tried before any long wait for the copy, because one backup looks an index up
// several times, and would wait each time for a copy that the store cannot read.
Result<std::optional<ChunkIndex>> read_stored_index(ObjectStore& store, const ChunkSpan& span) {
  auto copy = read_index_copy(store.impatient(), span);
  if (copy && *copy) return copy;
  const auto end = store.get(chunk_key(kChunkFolder, span), footer_range(span));
  if (end && *end) {
    if (auto footer = decode_footer_of(span, (*end)->span())) return footer;
  }
  // If the footer is unreadable too, the patience has been used up.
  auto again = copy ? copy : read_index_copy(end ? store : store.impatient(), span);
  if (again && !*again) ANDYX_TRY(end);
  return again;
}

Status for_each_object(ObjectStore& store, const RemoteRange& range, PartitionId partition,
                       const ObjectVisitor& visit,
                       const std::function<bool(const ChunkSpan&)>& skips) {
  if (range.empty() || (skips && skips(range.chunks))) return {};
  if (range.chunks.level != 0) {
    const auto index = read_stored_index(store, range.chunks);
    ANDYX_TRY(index);
    if (*index) {
      for (const ChunkSpan& part : (*index)->spans_from(std::max(range.chunks.from, range.start)))
        ANDYX_TRY(for_each_object(store, {range.start, part}, partition, visit, skips));
      return {};
    }
  }
  ANDYX_TRY(visit(NeededObject::of_chunk(ObjectKind::kChunk, range.chunks, partition)));
  return visit(NeededObject::of_chunk(ObjectKind::kIndex, range.chunks, partition));
}

Status for_each_object(ObjectStore& store, const Manifest& manifest, const ObjectVisitor& visit) {
  ANDYX_TRY(visit({ObjectKind::kImage, object_key(kImageFolder, manifest.image)}));
  for (const ObjectId bundle : manifest.bundles)
    ANDYX_TRY(visit({ObjectKind::kBundle, object_key(kBundleFolder, bundle)}));
  for (const LogBackup& log : manifest.logs)
    ANDYX_TRY(for_each_object(store, log.remote(), log.partition, visit));
  return {};
}

}  // namespace andyx::server
