#include "server/broker/source/chunk_cache.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {
namespace {

constexpr std::size_t kCacheEntryBytes = 512, kUsualBlockBytes = limits::kMiB;
constexpr std::chrono::milliseconds kMaxDownloadWait(4'000), kMaxProbeWait(500);
constexpr std::chrono::seconds kBlockWantedFor(10);
constexpr unsigned kImmediateRetries = 4;

std::unexpected<Error> store_does_not_respond() {
  return fail(ErrorCode::kObjectStoreUnavailable, "the object store does not respond");
}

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
      chunks_for_outage_(std::clamp(threads, 2U, 3U)),
      loaders_(threads, 1'000, "andyx-get"),
      prefetchers_(threads, 1'000, "andyx-prefetch") {}

ChunkCache::Request ChunkCache::request_for(const ChunkSpan& chunk, const ChunkBlock& block) {
  return {{block.to == 0 ? 0 : chunk.folder, block.to, chunk.last}, chunk, block};
}

// ---- Reading ----

Result<ChunkCache::Index> ChunkCache::index(const ChunkSpan& span) {
  const auto value = find_or_load(request_for(span));
  ANDYX_TRY(value);
  return value->index;
}

Result<SharedBytes> ChunkCache::block(const ChunkIndex& index, const ChunkBlock& block) {
  const auto value = find_or_load(request_for(index.chunk, block));
  ANDYX_TRY(value);
  return value->block;
}

Result<ChunkCache::Index> ChunkCache::cached_index(const ChunkSpan& span) {
  const std::scoped_lock lock(mutex_);
  const Result<Value> value = find(request_for(span).key).value_or(Value{});
  ANDYX_TRY(value);
  return value->index;
}

Result<SharedBytes> ChunkCache::cached_block(const ChunkIndex& index, const ChunkBlock& block) {
  const std::scoped_lock lock(mutex_);
  const Result<Value> value = find(request_for(index.chunk, block).key).value_or(Value{});
  ANDYX_TRY(value);
  return value->block;
}

// Returns nothing if a reader should wait for a download.
std::optional<Result<ChunkCache::Value>> ChunkCache::find(const Key& key) {
  advance_clock();
  if (const auto found = entries_.find(key); found != entries_.end() && found->second->value) {
    Entry& entry = *found->second;
    if (entry.wanted_until < now_ + kBlockWantedFor - kBlockWantedFor / 10)
      place(entry, entry.bytes, now_ + kBlockWantedFor);
    if (entry.value->has_value() || (has_time_limit_ && now_ < entry.retry_at)) return entry.value;
  }
  // Further downloads from a hanging object would occupy the threads that other objects need.
  if (overdue_.contains(key.chunk)) return Result<Value>(store_does_not_respond());
  return std::nullopt;
}

Result<ChunkCache::Value> ChunkCache::find_or_load(const Request& request) {
  Lock lock(mutex_);
  if (auto found = find(request.key)) {
    // A short outage may have ended, so the first readers after it do not wait for the back-off.
    const bool tries_again = !*found && !failed_in_a_row_.empty() &&
                             !overdue_.contains(request.key.chunk) &&
                             entries_.at(request.key)->failures < kImmediateRetries;
    if (!tries_again) return std::move(*found);
  }
  const bool is_probe = has_time_limit_ && outage_;
  if (is_probe && downloads_ > 0 && now_ < next_probe_) return std::unexpected(*outage_);
  if (is_probe) next_probe_ = now_ + kMaxDownloadWait;
  const EntryPtr entry = reserve(request);
  if (entry->deadline) return wait_for(lock, *entry);
  entry->deadline = now_ + (is_probe || entry->failures > 0 ? kMaxProbeWait : kMaxDownloadWait);
  const auto download = [this, request, entry] {
    Lock held(mutex_);
    fill(held, request, *entry);
    --downloads_;
  };
  if (entry->is_loading) return wait_for(lock, *entry);
  if (loaders_.submit(download))
    ++downloads_;
  else
    finish(*entry, store_does_not_respond());
  return wait_for(lock, *entry);
}

Result<ChunkCache::Value> ChunkCache::wait_for(Lock& lock, Entry& entry) {
  const auto is_loaded = [&] { return entry.value.has_value(); };
  if (!has_time_limit_) loaded_.wait(lock, is_loaded);
  if (loaded_.wait_until(lock, *entry.deadline, is_loaded)) return *entry.value;
  if (!std::exchange(entry.is_overdue, true)) {
    overdue_.insert(entry.key.chunk);
    note_failure(entry.key.chunk, store_does_not_respond().error());
  }
  return store_does_not_respond();
}

void ChunkCache::add(const Index& index) {
  const std::scoped_lock lock(mutex_);
  const Request request = request_for(index->chunk);
  if (const auto found = find(request.key); !found || !found->has_value())
    finish(*reserve(request), Value{index});
}

// ---- Sequential readers ----

bool ChunkCache::prefetch(const ChunkSpan& span) { return start_prefetch(request_for(span)); }

bool ChunkCache::prefetch(const ChunkIndex& index, const ChunkBlock& block) {
  return start_prefetch(request_for(index.chunk, block));
}

bool ChunkCache::start_prefetch(const Request& request) {
  const std::scoped_lock lock(mutex_);
  if (const auto found = find(request.key)) return found->has_value();
  // Only a reader repeats a failed download.
  if (const auto found = entries_.find(request.key); found != entries_.end())
    return !found->second->value;
  if (outage_ || wanted_bytes_ + request.block.bytes > capacity_bytes_ / 2) return false;
  const EntryPtr entry = reserve(request);
  const auto download = [this, request, entry] {
    Lock held(mutex_);
    fill(held, request, *entry);
  };
  if (prefetchers_.submit(download)) return true;
  place(*entry, 0, now_);
  eviction_order_.erase({now_, request.key});
  entries_.erase(request.key);
  return false;
}

// One read can return several blocks, so this goes back by more than the usual size of a read.
void ChunkCache::pass(PartitionId folder, Offset offset) {
  const std::scoped_lock lock(mutex_);
  advance_clock();
  auto next = entries_.lower_bound({folder, offset + 1});
  if (next != entries_.end() && next->first.folder == folder)
    offset = std::min(offset, next->second->from);
  for (std::size_t bytes = 0; next != entries_.begin() && bytes < 2 * kUsualBlockBytes;) {
    Entry& entry = *(--next)->second;
    if (entry.key.folder != folder || entry.key.to != offset || offset == 0 || !entry.value ||
        entry.wanted_until <= now_)
      return;
    place(entry, entry.bytes, now_);
    offset = entry.from;
    bytes += entry.bytes;
  }
}

std::uint32_t ChunkCache::streak_before(PartitionId folder, Offset offset) const {
  const std::scoped_lock lock(mutex_);
  const Entry* const previous = block_ending_at(folder, offset);
  return previous == nullptr ? 0 : previous->streak + 1;
}

const ChunkCache::Entry* ChunkCache::block_ending_at(PartitionId folder, Offset offset) const {
  const auto found = entries_.lower_bound({folder, offset});
  const bool exists = offset != 0 && found != entries_.end() && found->first.folder == folder &&
                      found->first.to == offset;
  return exists ? found->second.get() : nullptr;
}

// The last quarter is for indexes, and for the one block that every reader may download.
std::size_t ChunkCache::spare_blocks() {
  const std::scoped_lock lock(mutex_);
  advance_clock();
  const std::size_t limit_bytes = capacity_bytes_ / 4 * 3;
  return (limit_bytes - std::min(limit_bytes, wanted_bytes_)) / kUsualBlockBytes;
}

// ---- Memory ----

// Returns an entry without a value. A failed one is replaced, because its readers still use it.
ChunkCache::EntryPtr ChunkCache::reserve(const Request& request) {
  EntryPtr& slot = entries_[request.key];
  if (slot && !slot->value) return slot;
  const auto entry = std::make_shared<Entry>(Entry{.key = request.key, .from = request.block.from});
  if (slot) {
    entry->failures = slot->failures;
    place(*slot, 0, entry->wanted_until);
  }
  slot = entry;
  if (const Entry* const previous = block_ending_at(request.key.folder, entry->from))
    entry->streak = previous->streak + 1;
  place(*entry, kCacheEntryBytes + request.block.bytes, net::Instant::max());
  evict();
  return entry;
}

void ChunkCache::finish(Entry& entry, Result<Value> value) {
  constexpr std::chrono::milliseconds kMinRetryDelay(250), kMaxRetryDelay(5'000);
  advance_clock();
  std::size_t bytes = kCacheEntryBytes;
  if (value) {
    bytes += value->index ? memory_of_index(*value->index) : value->block.charged_bytes();
  } else {
    const int factor = 1 << std::min(entry.failures++, 8U);
    entry.retry_at = now_ + std::min(kMinRetryDelay * factor, kMaxRetryDelay);
  }
  if (std::exchange(entry.is_overdue, false)) overdue_.erase(overdue_.find(entry.key.chunk));
  entry.value = std::move(value);
  loaded_.notify_all();
  place(entry, bytes, now_ + kBlockWantedFor);
  evict();
}

void ChunkCache::advance_clock() {
  const net::Instant now = net::steady_now();
  for (auto next = eviction_order_.lower_bound({now_ + net::Instant::duration(1), {}});
       next != eviction_order_.end() && next->first <= now; ++next) {
    if (next->second.to != 0) wanted_bytes_ -= entries_.at(next->second)->bytes;
  }
  now_ = now;
}

void ChunkCache::place(Entry& entry, std::size_t bytes, net::Instant wanted_until) {
  const auto wanted = [&] { return entry.key.to != 0 && entry.wanted_until > now_; };
  eviction_order_.erase({entry.wanted_until, entry.key});
  if (wanted()) wanted_bytes_ -= entry.bytes;
  bytes_ += bytes - std::exchange(entry.bytes, bytes);
  entry.wanted_until = wanted_until;
  if (wanted()) wanted_bytes_ += entry.bytes;
  eviction_order_.emplace(wanted_until, entry.key);
}

void ChunkCache::evict() {
  while (bytes_ > capacity_bytes_) {
    const auto [wanted_until, key] = *eviction_order_.begin();
    if (wanted_until == net::Instant::max()) return;
    place(*entries_.at(key), 0, wanted_until);
    eviction_order_.erase({wanted_until, key});
    entries_.erase(key);
  }
}

// ---- Downloads ----

// Does nothing if another thread has already begun, and add() can also finish first.
void ChunkCache::fill(Lock& lock, const Request& request, Entry& entry) {
  if (entry.value || std::exchange(entry.is_loading, true)) return;
  lock.unlock();
  Result<Value> value =
      request.key.to == 0 ? load_index(request.chunk) : load_block(request.chunk, request.block);
  lock.lock();
  if (!entry.value) finish(entry, std::move(value));
}

void ChunkCache::note_failure(const ObjectId& chunk, const Error& error) {
  if (failed_in_a_row_.size() < chunks_for_outage_) failed_in_a_row_.insert(chunk);
  if (failed_in_a_row_.size() < chunks_for_outage_) return;
  outage_ = error;
  outage_->message.insert(0, "other requests have just failed: ");
}

Result<std::optional<SharedBytes>> ChunkCache::get(std::string_view folder, const ChunkSpan& chunk,
                                                   std::optional<ByteRange> range) {
  auto bytes = store_.get(chunk_key(folder, chunk), range);
  const std::scoped_lock lock(mutex_);
  if (bytes) {
    outage_.reset();
    failed_in_a_row_.clear();
  } else {
    note_failure(chunk.last, bytes.error());
  }
  return bytes;
}

Result<ChunkCache::Value> ChunkCache::load_index(const ChunkSpan& span) {
  Status readable;
  for (const bool from_footer : {false, true}) {
    const auto bytes = from_footer ? get(kChunkFolder, span, footer_range(span))
                                   : get(kIndexFolder, span, std::nullopt);
    if (!bytes && readable) readable = std::unexpected(bytes.error());
    if (!bytes || !*bytes) continue;
    auto index = decode_object<ChunkIndex>(from_footer ? footer_of_chunk((*bytes)->span())
                                                       : (*bytes)->span());
    if (index && index->chunk.last == span.last)
      return Value{std::make_shared<const ChunkIndex>(std::move(*index))};
  }
  ANDYX_TRY(readable);
  return unusable_object(
      chunk_key(kChunkFolder, span),
      fmt::format("it and its index are missing or corrupt; they lead to the offsets {} to {}",
                  span.from, span.to - 1));
}

Result<ChunkCache::Value> ChunkCache::load_block(const ChunkSpan& chunk, const ChunkBlock& block) {
  const std::string key = chunk_key(kChunkFolder, chunk);
  const auto bytes = get(kChunkFolder, chunk, ByteRange{block.position, block.bytes});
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
