#include "server/stores/chain_archive.h"

#include <fmt/format.h>

#include <array>
#include <cstring>
#include <utility>

#include "protocol/base/try.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kHashesPerBlock = 1'024, kArchiveBlocks = 2'048;
static_assert((kArchiveBlocks - 1) * kHashesPerBlock >= ChainArchive::kReach);

constexpr const char* kArchiveHeadKey = "metadata-copy/hashes";

// This is stored as it is.
struct ArchiveHead {
  std::uint64_t generation = 0;
  ChainArchive::Anchor anchor;
};

std::string archive_block_key(std::uint64_t number) {
  return fmt::format("{}/{}", kArchiveHeadKey, number % kArchiveBlocks);
}

template <typename T>
storage::StatePut archive_row(std::string key, const T& value) {
  return {storage::Table::kMeta, std::move(key),
          std::string(reinterpret_cast<const char*>(&value), sizeof value)};
}

// Returns the default value if the row does not exist.
template <typename T>
Result<T> read_archive_row(const ReadRow& read, const std::string& key) {
  const auto row = read(key);
  ANDYX_TRY(row);
  T value;
  if (*row && (*row)->size() == sizeof value) std::memcpy(&value, (*row)->data(), sizeof value);
  return value;
}

}  // namespace

// This is stored as it is.
struct ChainArchive::Block {
  std::uint64_t generation = 0, number = 0;
  std::array<std::uint64_t, kHashesPerBlock> hashes{};
};

Status ChainArchive::load(const Anchor& anchor) {
  const auto head = read_archive_row<ArchiveHead>(read_, kArchiveHeadKey);
  ANDYX_TRY(head);
  generation_ = head->generation;
  if (head->anchor != anchor) clear();
  return {};
}

Result<ChainArchive::Block> ChainArchive::read_block(std::uint64_t number) const {
  auto block = read_archive_row<Block>(read_, archive_block_key(number));
  if (block && (block->generation != generation_ || block->number != number))
    return Block{.generation = generation_, .number = number};
  return block;
}

Result<std::optional<std::uint64_t>> ChainArchive::hash_at(Position position) const {
  const auto block = read_block(position / kHashesPerBlock);
  ANDYX_TRY(block);
  const std::uint64_t hash = block->hashes[position % kHashesPerBlock];
  return hash == 0 ? std::nullopt : std::optional(hash);
}

std::vector<storage::StatePut> ChainArchive::add(Position first,
                                                 const std::vector<std::uint64_t>& hashes,
                                                 const Anchor& anchor) const {
  std::vector<storage::StatePut> rows;
  const Position end = first + hashes.size();
  for (Position position = first; position < end;) {
    const std::uint64_t number = position / kHashesPerBlock;
    // A block that cannot be read is replaced, so that it does not stop the copy.
    Block block = read_block(number).value_or(Block{.generation = generation_, .number = number});
    for (; position < end && position / kHashesPerBlock == number; ++position)
      block.hashes[position % kHashesPerBlock] = hashes[position - first];
    rows.push_back(archive_row(archive_block_key(number), block));
  }
  rows.push_back(archive_row(kArchiveHeadKey, ArchiveHead{generation_, anchor}));
  return rows;
}

}  // namespace andyx::server
