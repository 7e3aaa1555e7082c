#include "server/broker/tiering/chunk_cache.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "server/broker/tiering/stored_objects.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kIndexPosition = UINT64_MAX;
constexpr std::size_t kCacheEntryBytes = 512;

std::size_t memory_of_index(const ChunkIndex& index) {
  return std::span(index.earlier).size_bytes() + std::span(index.blocks).size_bytes() +
         std::span(index.aborted).size_bytes();
}

// A chunk ends with a copy of its index, and the size of that copy.
ByteSpan footer_of_chunk(ByteSpan chunk) {
  std::uint64_t bytes = 0;
  if (chunk.size() < sizeof bytes) return {};
  std::memcpy(&bytes, chunk.last(sizeof bytes).data(), sizeof bytes);
  chunk = chunk.first(chunk.size() - sizeof bytes);
  return chunk.last(std::min(bytes, chunk.size()));
}

}  // namespace

ChunkCache::ChunkCache(ObjectStore& store, std::size_t capacity_bytes, unsigned threads)
    : store_(store),
      capacity_bytes_(capacity_bytes),
      loaders_(threads, 1'000, "andyx-get"),
      prefetchers_(threads, 1'000, "andyx-prefetch") {}

Result<ChunkCache::Index> ChunkCache::index(const ChunkSpan& span) {
  const auto value =
      find_or_load({span.last, kIndexPosition}, [this, span] { return load_index(span); });
  if (!value) note_outcome(span, value);
  ANDYX_TRY(value);
  return value->index;
}

Result<SharedBytes> ChunkCache::block(const ChunkIndex& index, const ChunkBlock& block) {
  const auto value =
      find_or_load({index.chunk.last, block.position},
                   [this, chunk = index.chunk, block] { return load_block(chunk, block); });
  note_outcome(index.chunk, value);
  ANDYX_TRY(value);
  return value->block;
}

void ChunkCache::note_outcome(const ChunkSpan& chunk, const Result<Value>& value) {
  const std::string key = chunk_key(kChunkFolder, chunk);
  if (value) return unreadable_.remove(key);
  unreadable_.add({.key = key, .chunk = chunk, .error = value.error().message});
}

bool ChunkCache::has(const ChunkIndex& index, const ChunkBlock& block) const {
  const std::scoped_lock lock(mutex_);
  return entries_.contains({index.chunk.last, block.position});
}

void ChunkCache::add(const Index& index) {
  const Key key{index->chunk.last, kIndexPosition};
  std::unique_lock lock(mutex_);
  fill(lock, key, *touch(key), [&] { return Value{index}; });
}

bool ChunkCache::prefetch(const Index& index, const ChunkBlock& block) {
  const Key key{index->chunk.last, block.position};
  std::unique_lock lock(mutex_);
  if (entries_.contains(key)) return true;
  if (outage_ || unread_bytes_ + block.bytes > capacity_bytes_ / 2) return false;
  const std::shared_ptr<Entry> entry = touch(key);
  resize(*entry, block.bytes, true);
  lock.unlock();
  return prefetchers_.submit([this, key, index, block, weak = std::weak_ptr(entry)] {
    std::unique_lock held(mutex_);
    if (const auto wanted = weak.lock())
      fill(held, key, *wanted, [&] { return load_block(index->chunk, block); });
  });
}

Result<ChunkCache::Value> ChunkCache::find_or_load(const Key& key, const Load& load) {
  constexpr std::chrono::milliseconds kMaxWait(4'000), kMaxWaitForProbe(500);
  std::unique_lock lock(mutex_);
  const bool is_probe =
      has_time_limit_ && outage_ && !(entries_.contains(key) && entries_[key]->value);
  if (is_probe && downloads_ > 0 && net::steady_now() < next_probe_)
    return std::unexpected(*outage_);
  if (is_probe) next_probe_ = net::steady_now() + kMaxWait;
  const std::shared_ptr<Entry> entry = touch(key);
  resize(*entry, std::max(entry->bytes, kCacheEntryBytes), false);
  const auto download = [this, key, entry, load] {
    std::unique_lock held(mutex_);
    fill(held, key, *entry, load);
    --downloads_;
  };
  if (!entry->is_loading && loaders_.submit(download)) ++downloads_;
  const auto is_loaded = [&] { return entry->value.has_value(); };
  if (!has_time_limit_) loaded_.wait(lock, is_loaded);
  if (loaded_.wait_for(lock, is_probe ? kMaxWaitForProbe : kMaxWait, is_loaded))
    return *entry->value;
  outage_ = fail(ErrorCode::kObjectStoreUnavailable, "the object store does not respond").error();
  return std::unexpected(*outage_);
}

// Does nothing if another thread has already begun.
void ChunkCache::fill(std::unique_lock<std::mutex>& lock, const Key& key, Entry& entry,
                      const Load& load) {
  if (std::exchange(entry.is_loading, true)) return;
  lock.unlock();
  const Result<Value> value = load();
  lock.lock();
  entry.value = value;
  loaded_.notify_all();
  const auto found = entries_.find(key);
  if (found == entries_.end() || found->second.get() != &entry) return;
  if (!value) return erase(key);
  resize(entry,
         kCacheEntryBytes +
             (value->index ? memory_of_index(*value->index) : value->block.charged_bytes()),
         entry.is_unread);
  while (bytes_ > capacity_bytes_) erase(uses_.front());
}

std::shared_ptr<ChunkCache::Entry> ChunkCache::touch(const Key& key) {
  std::shared_ptr<Entry>& entry = entries_[key];
  if (entry)
    uses_.erase(entry->use);
  else
    entry = std::make_shared<Entry>();
  entry->use = uses_.insert(uses_.end(), key);
  return entry;
}

void ChunkCache::resize(Entry& entry, std::size_t bytes, bool is_unread) {
  if (std::exchange(entry.is_unread, is_unread)) unread_bytes_ -= entry.bytes;
  if (is_unread) unread_bytes_ += bytes;
  bytes_ += bytes - std::exchange(entry.bytes, bytes);
}

void ChunkCache::erase(Key key) {
  const auto removed = entries_.extract(key);
  resize(*removed.mapped(), 0, false);
  uses_.erase(removed.mapped()->use);
}

Result<std::optional<SharedBytes>> ChunkCache::get(const std::string& key,
                                                   std::optional<ByteRange> range) {
  auto bytes = store_.get(key, range);
  const std::scoped_lock lock(mutex_);
  outage_ = bytes ? std::nullopt : std::optional(bytes.error());
  if (outage_) outage_->message.insert(0, "another request has just failed: ");
  return bytes;
}

Result<ChunkCache::Value> ChunkCache::load_index(const ChunkSpan& span) {
  for (const bool from_footer : {false, true}) {
    const auto bytes =
        get(chunk_key(from_footer ? kChunkFolder : kIndexFolder, span), std::nullopt);
    ANDYX_TRY(bytes);
    if (!*bytes) continue;
    auto index = decode_object<ChunkIndex>(from_footer ? footer_of_chunk((*bytes)->span())
                                                       : (*bytes)->span());
    if (index && index->chunk.last == span.last)
      return Value{std::make_shared<const ChunkIndex>(std::move(*index))};
  }
  return unusable_object(
      chunk_key(kChunkFolder, span),
      fmt::format("it and its index are missing or corrupt; they lead to the offsets {} to {}",
                  span.from, span.to - 1));
}

Result<ChunkCache::Value> ChunkCache::load_block(const ChunkSpan& chunk, const ChunkBlock& block) {
  const std::string key = chunk_key(kChunkFolder, chunk);
  const auto bytes = get(key, ByteRange{block.position, block.bytes});
  ANDYX_TRY(bytes);
  if (!*bytes)
    return unusable_object(
        key, fmt::format("it is missing; it had the offsets {} to {}", chunk.from, chunk.to - 1));
  if (batch::checksum64((*bytes)->span()) != block.checksum)
    return unusable_object(
        key, fmt::format("it is corrupt at the offsets {} to {}", block.from, block.to - 1));
  return Value{.block = **bytes};
}

}  // namespace andyx::server
