// A row in a leaf is one byte with the length of the version and a flag, the index if the flag says
// that it differs from that of the previous row, the hash, and the version without leading zeros.
#include "storage/key_table.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <type_traits>

#include "protocol/base/try.h"
#include "protocol/net/environment.h"
#include "storage/files/bad_blocks.h"
#include "storage/files/crc32c.h"
#include "storage/files/file_error.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kKeysPerLeaf = 128, kMaxKeyLeafBytes = kKeysPerLeaf * (1 + sizeof(StoredKey));
constexpr std::size_t kKeyWriteBytes = std::size_t{256} << 10U;
constexpr unsigned kStartsIndexFlag = 0x80;
constexpr std::uint64_t kKeyMixer = 0x9E37'79B9'7F4A'7C15;

static_assert(std::has_unique_object_representations_v<KeyTableSummary>, "it must have no padding");

// All bits of a key are in one word, which costs 2% of false positives.
struct KeyFilterBits {
  explicit KeyFilterBits(const StoredKey& key) {
    const std::uint64_t hash = (key.low ^ std::rotl(key.high, 32)) * kKeyMixer;
    word = (hash >> 32U) * std::tuple_size_v<decltype(KeyBlockRef::filter)> >> 32U;
    for (unsigned shift = 2; shift < 32; shift += 6) mask |= 1ULL << ((hash >> shift) % 64);
  }
  std::uint64_t word = 0, mask = 0;
};

bool stays_unreadable(const KeyTable& table) {
  const std::uint64_t now_ns = net::monotonic_ns();
  std::uint64_t since_ns = 0;
  if (table.failing_since_ns.compare_exchange_strong(since_ns, now_ns)) since_ns = now_ns;
  return now_ns >= since_ns + (static_cast<std::uint64_t>(table.patience_ms) * 1'000'000);
}

Status read_key_block(const KeyTable& table, const KeyBlockRef& block, char* to) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto read = files::read_or_diagnose(*table.file, table.summary.bytes, block.position,
                                              {to, block.bytes});
    if (!read) {
      return fail(stays_unreadable(table) ? ErrorCode::kCorrupt : read.error().code,
                  "cannot read " + table.path + ": " + read.error().message);
    }
    if (table.failing_since_ns != 0) table.failing_since_ns = 0;
    if (*read == block.bytes && files::extend_crc32c(0, to, *read) == block.checksum) return {};
    table.file->InvalidateCache(0, 0).PermitUncheckedError();
  }
  return fail(ErrorCode::kCorrupt, "cannot read " + table.path + ": wrong checksum");
}

}  // namespace

std::shared_ptr<const KeyBlockCache::Block>& KeyBlockCache::slot(std::uint64_t table,
                                                                 std::uint64_t position) {
  if (slots_.empty()) slots_ = decltype(slots_)(max_blocks_);
  return slots_[(((table * kKeyMixer) + position) * kKeyMixer >> 32U) % max_blocks_];
}

std::shared_ptr<const KeyBlockCache::Block> KeyBlockCache::find(std::uint64_t table,
                                                                std::uint64_t position) {
  const std::lock_guard lock(mutex_);
  const auto& block = slot(table, position);
  return block && block->table == table && block->position == position ? block : nullptr;
}

void KeyBlockCache::insert(std::shared_ptr<const Block> block) {
  const std::lock_guard lock(mutex_);
  slot(block->table, block->position).swap(block);
  if (!block) ++blocks_;
}

std::size_t KeyBlockCache::bytes() const {
  const std::lock_guard lock(mutex_);
  return blocks_ * sizeof(Block);
}

Status KeyTable::open(rocksdb::FileSystem& fs) {
  std::uint64_t bytes = 0;
  auto status = fs.GetFileSize(path, {}, &bytes, nullptr);
  if (status.ok()) status = fs.NewRandomAccessFile(path, rocksdb::FileOptions(), &file, nullptr);
  if (!status.ok()) return files::file_error(status, "open " + path);
  if (bytes != summary.bytes) return fail(ErrorCode::kCorrupt, path + " has the wrong size");
  return {};
}

Result<StoredKey> KeyTable::read_leaf(const StoredKey& target, bool uses_filter,
                                      KeyBlockCache& cache, std::vector<StoredKey>& rows) const {
  rows.clear();
  StoredKey next = kAfterAllKeys;
  std::shared_ptr<const KeyBlockCache::Block> parent;
  const KeyBlockRef* block = &summary.root;
  while (block->level > 0) {
    auto inner = cache.find(summary.number, block->position);
    if (!inner) {
      auto loaded = std::make_shared<KeyBlockCache::Block>(summary.number, block->position,
                                                           block->bytes / sizeof(KeyBlockRef));
      ANDYX_TRY(read_key_block(*this, *block, reinterpret_cast<char*>(loaded->children.data())));
      cache.insert(inner = std::move(loaded));
    }
    parent = std::move(inner);
    const auto children = std::span(parent->children).first(parent->count);
    const auto after =
        std::ranges::upper_bound(children.subspan(1), target, {}, &KeyBlockRef::first);
    if (after != children.end()) next = after->first;
    block = &after[-1];
  }
  const KeyFilterBits bits(target);
  if (uses_filter && (block->filter[bits.word] & bits.mask) != bits.mask) return next;

  std::array<char, kMaxKeyLeafBytes + sizeof(std::uint64_t)> leaf;
  ANDYX_TRY(read_key_block(*this, *block, leaf.data()));
  std::memset(leaf.data() + block->bytes, 0, sizeof(std::uint64_t));
  const char* at = leaf.data();
  const auto take = [&at](unsigned bytes) {
    std::uint64_t word = 0;
    std::memcpy(&word, std::exchange(at, at + bytes), sizeof word);
    return word & (UINT64_MAX >> (64 - (8 * bytes)));
  };
  rows.reserve(kKeysPerLeaf);
  for (std::uint64_t index = 0; at < leaf.data() + block->bytes;) {
    const std::uint64_t tag = take(1);
    if (tag >= kStartsIndexFlag) index = take(8);
    rows.push_back({index, take(8), take(8), take(tag % kStartsIndexFlag)});
  }
  return next;
}

void KeyTableWriter::add(const StoredKey& row) {
  KeyTableSummary& summary = table_.summary;
  if (summary.rows++ == summary.sample_count * sample_stride_) {
    if (summary.sample_count == summary.samples.size()) {
      summary.sample_count /= 2;
      sample_stride_ *= 2;
      for (std::size_t kept = 0; kept < summary.sample_count; ++kept)
        summary.samples[kept] = summary.samples[2 * kept];
    }
    summary.samples[summary.sample_count++] = row;
  }
  leaf_.push_back(row);
  if (leaf_.size() == kKeysPerLeaf) end_leaf();
}

void KeyTableWriter::end_leaf() {
  KeyBlockRef block{.first = leaf_.front()};
  std::array<char, kMaxKeyLeafBytes> leaf;
  char* at = leaf.data();
  const auto put = [&at](std::uint64_t word, unsigned bytes) {
    std::memcpy(std::exchange(at, at + bytes), &word, sizeof word);
  };
  std::uint64_t index = 0;
  for (const StoredKey& row : leaf_) {
    const bool starts_index = std::exchange(index, row.index) != row.index;
    const auto version_bytes = static_cast<unsigned>(std::bit_width(row.version | 1U) + 7) / 8;
    put(version_bytes + (starts_index ? kStartsIndexFlag : 0), 1);
    if (starts_index) put(index, 8);
    put(row.high, 8);
    put(row.low, 8);
    put(row.version, version_bytes);
    const KeyFilterBits bits(row);
    block.filter[bits.word] |= bits.mask;
  }
  leaf_.clear();
  append_block(block, leaf.data(), at - leaf.data());
}

void KeyTableWriter::end_inner_block(std::size_t level) {
  KeyBlockCache::Block& inner = parents_[level - 1];
  append_block({.first = inner.children[0].first, .level = static_cast<std::uint16_t>(level)},
               inner.children.data(), std::exchange(inner.count, 0) * sizeof(KeyBlockRef));
}

void KeyTableWriter::append_block(KeyBlockRef block, const void* data, std::size_t bytes) {
  block.position = table_.summary.bytes;
  block.bytes = static_cast<std::uint16_t>(bytes);
  block.checksum = files::extend_crc32c(0, static_cast<const char*>(data), bytes);
  buffer_.append(static_cast<const char*>(data), bytes);
  table_.summary.bytes += bytes;
  table_.summary.root = block;
  if (buffer_.size() >= kKeyWriteBytes) write_buffer();
  if (block.level == parents_.size()) parents_.push_back({});
  KeyBlockCache::Block& parent = parents_[block.level];
  parent.children[parent.count++] = block;
  if (parent.count == parent.children.size()) end_inner_block(block.level + 1);
}

// Writeback starts immediately, so that the final sync does not delay those of the messages.
void KeyTableWriter::write_buffer() {
  if (status_.ok() && !file_)
    status_ = fs_.NewWritableFile(table_.path, rocksdb::FileOptions(), &file_, nullptr);
  if (status_.ok()) status_ = file_->Append(buffer_, {}, nullptr);
  if (status_.ok() && buffer_.size() >= kKeyWriteBytes)
    status_ = file_->RangeSync(table_.summary.bytes - buffer_.size(), buffer_.size(), {}, nullptr);
  buffer_.clear();
}

Status KeyTableWriter::status() const {
  if (status_.ok()) return {};
  return files::file_error(status_, "write " + table_.path);
}

Status KeyTableWriter::finish() {
  if (table_.summary.rows == 0) return {};
  if (!leaf_.empty()) end_leaf();
  for (std::size_t level = 1; level < parents_.size() || parents_[level - 1].count > 1; ++level) {
    if (parents_[level - 1].count > 0) end_inner_block(level);
  }
  write_buffer();
  if (status_.ok()) status_ = file_->Sync({}, nullptr);
  if (status_.ok()) status_ = file_->Close({}, nullptr);
  ANDYX_TRY(status());
  return table_.open(fs_);
}

}  // namespace andyx::storage
