#include "server/stores/metadata_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cstring>
#include <utility>

#include "protocol/base/try.h"
#include "server/core/metadata/apply.h"
#include "server/metadata/snapshot.h"

namespace andyx::server {
namespace {

constexpr const char* kCopyHeadKey = "metadata-copy";
constexpr std::size_t kCopyPartBytes = std::size_t{4} << 20;

std::string copy_entry_key(Position position) {
  return fmt::format("metadata-copy/entry/{}", position);
}
std::string copy_part_key(std::uint64_t slot, std::uint64_t part) {
  return fmt::format("metadata-copy/snapshot/{}/{}", slot, part);
}

storage::StatePut copy_row(std::string key, ByteSpan bytes) {
  return {storage::Table::kMeta, std::move(key), std::string(bytes.begin(), bytes.end())};
}

std::unexpected<Error> corrupt_copy() {
  return fail(ErrorCode::kCorrupt, "this node's copy of the metadata is corrupt");
}

}  // namespace

Status MetadataCopy::load() {
  if (is_loaded_) return {};
  const auto row = rows_.read(kCopyHeadKey);
  ANDYX_TRY(row);
  head_ = {};
  if (*row && (*row)->size() == sizeof head_) std::memcpy(&head_, (*row)->data(), sizeof head_);
  ANDYX_TRY(archive_.load({head_.store_id, head_.first, hashes_through(head_.first).front()}));
  is_loaded_ = true;
  return {};
}

Status MetadataCopy::commit(const Head& next, std::vector<storage::StatePut> puts) {
  assert(is_loaded_ && next.first <= next.snapshot && next.snapshot <= next.end);
  puts.push_back(
      copy_row(kCopyHeadKey, {reinterpret_cast<const std::uint8_t*>(&next), sizeof next}));
  Status written = rows_.write(std::move(puts));
  is_loaded_ = written.has_value();
  if (written) head_ = next;
  return written;
}

Status MetadataCopy::append(const std::vector<EntryBytes>& entries) {
  Head next = head_;
  std::vector<storage::StatePut> puts;
  for (const EntryBytes& bytes : entries) {
    // The controller reports an entry that cannot be decoded.
    if (const auto entry = decode_entry(bytes);
        entry && entry->head.previous_hash != next.chain_hash)
      return fail(ErrorCode::kDataLoss, fmt::format("its history differs at version {}", next.end));
    puts.push_back(copy_row(copy_entry_key(next.end++), bytes));
    next.chain_hash = hash_of_entry(bytes);
  }
  return commit(next, std::move(puts));
}

Status MetadataCopy::set_epoch(ControllerEpoch epoch) {
  Head next = head_;
  return std::exchange(next.epoch, epoch) == epoch ? Status{} : commit(next, {});
}

Status MetadataCopy::compact(const ImageSnapshotBytes& snapshot) {
  Head next = head_;
  // After a downgrade, version 0.4.0 can repair only as far back as the entries reach.
  constexpr Position kMinEntriesKept = 1'000;
  next.first =
      std::clamp(head_.end - std::min(head_.end, kMinEntriesKept), head_.first, head_.snapshot);
  next.snapshot = snapshot.position;
  const auto hashes = hashes_through(next.first);
  return replace_snapshot(
      next, snapshot.bytes, next.first,
      archive_.add(head_.first, hashes, {next.store_id, next.first, hashes.back()}));
}

Status MetadataCopy::reset(std::uint64_t store_id,
                           const std::optional<ImageSnapshotBytes>& snapshot, History history) {
  Head next{.store_id = store_id};
  if (snapshot) {
    const auto image = decode_snapshot(snapshot->bytes);
    ANDYX_TRY(image);
    const Position at = snapshot->position;
    next = {store_id, at, at, at, (*image)->chain_hash};
  }
  std::vector<std::uint64_t> hashes;
  if (history == History::kSame)
    hashes = hashes_through(head_.end);
  else
    archive_.clear();
  const EntryBytes none;
  Status replaced =
      replace_snapshot(next, snapshot ? snapshot->bytes : none, head_.end,
                       archive_.add(head_.first, hashes, {store_id, next.first, next.chain_hash}));
  if (!replaced) is_loaded_ = false;  // loading undoes clear()
  return replaced;
}

// Returns the chain hashes from the first version of the copy through `last`. An entry that cannot
// be read yields 0 instead of an error, because it must still be possible to drop it.
std::vector<std::uint64_t> MetadataCopy::hashes_through(Position last) const {
  std::vector<std::uint64_t> hashes;
  hashes.reserve(last - head_.first + 1);
  for (Position position = head_.first; position <= last; ++position)
    hashes.push_back(chain_hash_at(position).value_or(std::nullopt).value_or(0));
  return hashes;
}

Status MetadataCopy::replace_snapshot(Head next, const EntryBytes& bytes, Position drop_below,
                                      std::vector<storage::StatePut> puts) {
  next.slot = 1 - head_.slot;
  next.parts = 0;
  for (ByteSpan rest = bytes; !rest.empty();) {
    const ByteSpan part = rest.first(std::min(rest.size(), kCopyPartBytes));
    ANDYX_TRY(rows_.write({copy_row(copy_part_key(next.slot, next.parts++), part)}));
    rest = rest.subspan(part.size());
  }
  puts.reserve(puts.size() + head_.parts + drop_below - head_.first + 1);
  for (std::uint64_t part = 0; part < head_.parts; ++part)
    puts.push_back({storage::Table::kMeta, copy_part_key(head_.slot, part), std::nullopt});
  for (Position position = head_.first; position < drop_below; ++position)
    puts.push_back({storage::Table::kMeta, copy_entry_key(position), std::nullopt});
  return commit(next, std::move(puts));
}

Result<EntryBytes> MetadataCopy::read_row(const std::string& key) const {
  const auto row = rows_.read(key);
  ANDYX_TRY(row);
  if (!*row) return corrupt_copy();
  return EntryBytes((*row)->begin(), (*row)->end());
}

Result<std::optional<std::uint64_t>> MetadataCopy::chain_hash_at(Position position) const {
  if (position == head_.end) return head_.chain_hash;
  if (position == 0) return Image().chain_hash;
  if (position > head_.end) return std::nullopt;
  if (position < head_.first) return archive_.hash_at(position);
  const auto bytes = read_row(copy_entry_key(position));
  ANDYX_TRY(bytes);
  const auto entry = decode_entry(*bytes);
  if (!entry) return corrupt_copy();
  return entry->head.previous_hash;
}

Result<std::shared_ptr<const Image>> MetadataCopy::image() const {
  EntryBytes snapshot;
  for (std::uint64_t index = 0; index < head_.parts; ++index) {
    const auto part = read_row(copy_part_key(head_.slot, index));
    ANDYX_TRY(part);
    snapshot.insert(snapshot.end(), part->begin(), part->end());
  }
  Result<std::shared_ptr<const Image>> image = std::make_shared<const Image>();
  if (!snapshot.empty()) image = decode_snapshot(snapshot);
  ANDYX_TRY(image);
  while ((*image)->position < head_.end) {
    const auto entry = read_row(copy_entry_key((*image)->position));
    ANDYX_TRY(entry);
    auto applied = apply_entry(**image, *entry);
    ANDYX_TRY(applied);
    image = std::move(applied->image);
  }
  if ((*image)->chain_hash != head_.chain_hash) return corrupt_copy();
  return image;
}

}  // namespace andyx::server
