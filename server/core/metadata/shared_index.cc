#include "server/core/metadata/shared_index.h"

#include "server/core/metadata/unshared.h"

namespace andyx::server {

UntypedIndex::UntypedIndex() : spine_(std::make_shared<Spine>()) {}
UntypedIndex::UntypedIndex(const UntypedIndex&) = default;
UntypedIndex::UntypedIndex(UntypedIndex&&) noexcept = default;
UntypedIndex& UntypedIndex::operator=(const UntypedIndex&) = default;
UntypedIndex& UntypedIndex::operator=(UntypedIndex&&) noexcept = default;
UntypedIndex::~UntypedIndex() = default;

void UntypedIndex::append(Slot added) {
  constexpr std::size_t kBulkChunkItems = 96;
  Spine& chunks = unshared(spine_);
  if (chunks.empty() || chunks.back()->size() >= kBulkChunkItems)
    chunks.push_back(std::make_shared<Chunk>());
  ++size_;
  content_hash_ += added.hash;
  Chunk& chunk = unshared(chunks.back());
  chunk.push_back(std::move(added));
  if (chunk.size() == kBulkChunkItems) chunk.shrink_to_fit();
}

void UntypedIndex::insert_at(Cursor at, Slot added) {
  constexpr std::size_t kMaxChunkItems = 128;
  if (empty()) return append(std::move(added));
  Spine& chunks = unshared(spine_);
  if (at.chunk == chunks.size()) at.slot = chunks[--at.chunk]->size();
  ++size_;
  content_hash_ += added.hash;
  Chunk& chunk = unshared(chunks[at.chunk]);
  chunk.insert(chunk.begin() + static_cast<std::ptrdiff_t>(at.slot), std::move(added));
  if (chunk.size() <= kMaxChunkItems) return;
  const std::shared_ptr<Chunk> full = std::move(chunks[at.chunk]);
  const auto middle = full->begin() + std::ssize(*full) / 2;
  chunks[at.chunk] = std::make_shared<Chunk>(full->begin(), middle);
  chunks.insert(chunks.begin() + static_cast<std::ptrdiff_t>(at.chunk) + 1,
                std::make_shared<Chunk>(middle, full->end()));
}

void UntypedIndex::replace_at(Cursor at, Slot added) {
  Slot& slot = unshared(unshared(spine_)[at.chunk])[at.slot];
  content_hash_ += added.hash - slot.hash;
  slot = std::move(added);
}

void UntypedIndex::erase_at(Cursor at) {
  Spine& chunks = unshared(spine_);
  Chunk& chunk = unshared(chunks[at.chunk]);
  --size_;
  content_hash_ -= chunk[at.slot].hash;
  chunk.erase(chunk.begin() + static_cast<std::ptrdiff_t>(at.slot));
  if (chunk.empty()) chunks.erase(chunks.begin() + static_cast<std::ptrdiff_t>(at.chunk));
}

}  // namespace andyx::server
