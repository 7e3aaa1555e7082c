#include "server/app/applied_metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/base/try.h"
#include "server/metadata/snapshot.h"

namespace andyx::server {
namespace {

constexpr const char* kMarkKey = "metadata-applied";
constexpr const char* kImageKey = "metadata-image";

constexpr std::uint32_t kKeepMs = 1'000;
// What keeping the image may cost: of a large one a copy is made less often.
constexpr std::size_t kSmallBytes = 64 << 10;
constexpr std::uint64_t kKeptBytesPerMs = 64;
constexpr std::size_t kMaxKeptBytes = std::size_t{32} << 20;

// The storage engine holds several copies of a row while it writes, flushes or compacts it. A
// large image is therefore stored in parts, and the image's row has an
// ImageParts, which is shorter than any image. Successive images use two slots in turn.
constexpr std::size_t kKeptPartBytes = std::size_t{1} << 20;
struct ImageParts {
  std::uint32_t slot = 0;
  std::uint32_t bytes = 0;
};

std::optional<ImageParts> image_parts_in(std::string_view row) {
  ImageParts parts;
  if (row.size() != sizeof parts) return std::nullopt;
  std::memcpy(&parts, row.data(), sizeof parts);
  return parts;
}

std::string image_slot_prefix(std::uint32_t slot) { return fmt::format("{}/{}/", kImageKey, slot); }

std::string image_part_key(std::uint32_t slot, std::size_t part) {
  return fmt::format("{}{:04}", image_slot_prefix(slot), part);
}

void remove_image_parts(storage::WriteGroup& group, std::uint32_t slot, std::size_t first) {
  for (std::size_t part = first; part < kMaxKeptBytes / kKeptPartBytes; ++part)
    group.puts.push_back({storage::Table::kMeta, image_part_key(slot, part), std::nullopt});
}

bool is_here(const PartitionRecord* record, NodeId self) {
  return record != nullptr && std::ranges::find(record->replicas, self) != record->replicas.end();
}

bool gives_more(const Topic& before, const Topic& after, NodeId self) {
  if (!before.producers.is_same_as(after.producers)) return true;
  bool more = false;
  PartitionList::each_difference(
      before.partitions(), after.partitions(),
      [&](const PartitionRecord* was, const PartitionRecord* is) {
        more |= is_here(is, self) && (!is_here(was, self) || was->main_epoch != is->main_epoch);
      });
  return more;
}

}  // namespace

AppliedMark mark_of(const Image& image, NodeId self) {
  AppliedMark mark{image.position, image.chain_hash, image.group, 0};
  for (const NodeRecord& node : image.nodes) {
    if (node.id != self && node.peer_port != 0) ++mark.other_peers;
  }
  return mark;
}

Result<std::optional<AppliedMark>> read_applied_mark(const storage::StorageShard& shard) {
  const auto stored = shard.get(storage::Table::kMeta, kMarkKey);
  if (!stored) return std::unexpected(stored.error());
  if (!*stored) return std::nullopt;
  AppliedMark mark;
  if ((*stored)->size() != sizeof mark)
    return fail(ErrorCode::kCorrupt, "the row " + std::string(kMarkKey) + " is corrupt");
  std::memcpy(&mark, (*stored)->data(), sizeof mark);
  return mark;
}

Result<std::shared_ptr<const Image>> read_applied_image(const storage::StorageShard& shard) {
  std::optional<EntryBytes> bytes;
  std::optional<ImageParts> parts;
  // One scan sees the image's row and its parts as they were at one moment.
  const auto take = [&](std::string_view key, std::string_view row) {
    const ByteSpan content(reinterpret_cast<const std::uint8_t*>(row.data()), row.size());
    if (key == kImageKey) {
      parts = image_parts_in(row);
      if (parts)
        bytes.emplace().reserve(std::min<std::size_t>(parts->bytes, kMaxKeptBytes));
      else
        bytes.emplace(content.begin(), content.end());
    } else if (parts && key.starts_with(image_slot_prefix(parts->slot))) {
      bytes->insert(bytes->end(), content.begin(), content.end());
    }
    return parts && bytes->size() < parts->bytes;
  };
  ANDYX_TRY(shard.scan(storage::Table::kMeta, kImageKey, take));
  if (!bytes) return nullptr;
  if (parts && bytes->size() != parts->bytes)
    return fail(ErrorCode::kCorrupt, "the row " + std::string(kImageKey) + " lacks a part");
  return decode_snapshot(*bytes);
}

bool gives_more(const Image& before, const Image& after, NodeId self) {
  if (before.next_partition_id != after.next_partition_id ||
      before.next_subscription_id != after.next_subscription_id ||
      before.next_producer_id != after.next_producer_id || before.group != after.group)
    return true;
  // Who may vote with this node: whether it is alone decides what a lost store comes to.
  if (mark_of(before, self).other_peers != mark_of(after, self).other_peers) return true;
  // Without new partitions there is no new topic, so each one here has its like before.
  bool more = false;
  decltype(Image::topics_by_id)::each_difference(
      before.topics_by_id, after.topics_by_id,
      [&](const auto& was, const auto& is) { more = more || (is && gives_more(*was, *is, self)); });
  return more;
}

AppliedMetadata::AppliedMetadata(net::Loop& loop, storage::StorageShard& shard, NodeId self)
    : loop_(loop), shard_(shard), self_(self) {
  const auto row = shard.get(storage::Table::kMeta, kImageKey);
  if (const auto parts = row && *row ? image_parts_in(**row) : std::nullopt) slot_ = parts->slot;
}

void AppliedMetadata::image(std::shared_ptr<const Image> image) {
  if (!timer_) {
    timer_ = loop_.timer();
    timer_->start(kKeepMs, kKeepMs, [this] { look(); });
  }
  const auto before = std::exchange(image_, std::move(image));
  if (!before || gives_more(*before, *image_, self_)) note(loop_.now_ms() >= keep_from_ms_);
}

void AppliedMetadata::look() {
  if (failed_.exchange(false)) noted_ = kept_ = 0;
  const bool keep = kept_ != image_->position && loop_.now_ms() >= keep_from_ms_;
  if (keep || noted_ != image_->position) note(keep);
}

void AppliedMetadata::close() {
  timer_.reset();
  if (image_ && (noted_ != image_->position || kept_ != image_->position)) note(true);
  image_.reset();
}

void AppliedMetadata::note(bool with_image) {
  const AppliedMark mark = mark_of(*image_, self_);
  storage::WriteGroup group;
  group.puts.push_back({storage::Table::kMeta, kMarkKey,
                        std::string(reinterpret_cast<const char*>(&mark), sizeof mark)});
  const EntryBytes bytes = with_image ? encode_snapshot(*image_) : EntryBytes();
  if (with_image) {
    keep_from_ms_ =
        loop_.now_ms() + (bytes.size() <= kSmallBytes ? 0 : bytes.size() / kKeptBytesPerMs);
  }
  const bool keeps = with_image && bytes.size() <= kMaxKeptBytes;
  const bool in_parts = keeps && bytes.size() > kKeptPartBytes;
  const bool in_one_row = keeps && !in_parts;
  if (in_one_row) {
    group.puts.push_back({storage::Table::kMeta, kImageKey,
                          std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size())});
    if (slot_) remove_image_parts(group, *slot_, 0);
  }
  if (!shard_.submit(std::move(group), *this)) return;  // full or failed: look() tries again
  noted_ = image_->position;
  if (in_one_row) slot_.reset();
  if (in_parts && !keep_in_parts(bytes)) return;
  if (with_image) kept_ = image_->position;
}

// The shard writes in order, and nothing after a failed write. The previous image therefore remains
// until all parts of this one are durable.
bool AppliedMetadata::keep_in_parts(ByteSpan bytes) {
  const ImageParts parts{.slot = slot_ == 0U ? 1U : 0U,
                         .bytes = static_cast<std::uint32_t>(bytes.size())};
  const std::string_view text(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  std::size_t count = 0;
  for (; count * kKeptPartBytes < text.size(); ++count) {
    storage::WriteGroup part;
    part.puts.push_back({storage::Table::kMeta, image_part_key(parts.slot, count),
                         std::string(text.substr(count * kKeptPartBytes, kKeptPartBytes))});
    if (!shard_.submit(std::move(part), *this)) return false;
  }
  storage::WriteGroup last;
  last.puts.push_back({storage::Table::kMeta, kImageKey,
                       std::string(reinterpret_cast<const char*>(&parts), sizeof parts)});
  remove_image_parts(last, parts.slot, count);  // of an interrupted write
  remove_image_parts(last, 1 - parts.slot, 0);
  if (!shard_.submit(std::move(last), *this)) return false;
  slot_ = parts.slot;
  return true;
}

void AppliedMetadata::on_written(std::vector<storage::WriteResult> results) {
  if (results.back().error != ErrorCode::kOk) failed_ = true;
}

}  // namespace andyx::server
