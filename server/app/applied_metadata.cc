#include "server/app/applied_metadata.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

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
  const auto stored = shard.get(storage::Table::kMeta, kImageKey);
  if (!stored) return std::unexpected(stored.error());
  if (!*stored) return nullptr;
  const std::vector<std::uint8_t> aligned((*stored)->begin(), (*stored)->end());
  return decode_snapshot(aligned);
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
    : loop_(loop), shard_(shard), self_(self) {}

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
  if (with_image) {
    const EntryBytes bytes = encode_snapshot(*image_);
    keep_from_ms_ =
        loop_.now_ms() + (bytes.size() <= kSmallBytes ? 0 : bytes.size() / kKeptBytesPerMs);
    if (bytes.size() <= kMaxKeptBytes)
      group.puts.push_back(
          {storage::Table::kMeta, kImageKey, std::string(bytes.begin(), bytes.end())});
  }
  if (!shard_.submit(std::move(group), *this)) return;  // full or failed: look() tries again
  noted_ = image_->position;
  if (with_image) kept_ = image_->position;
}

void AppliedMetadata::on_written(std::vector<storage::WriteResult> results) {
  if (results.back().error != ErrorCode::kOk) failed_ = true;
}

}  // namespace andyx::server
