// The part of Segments that opens files and reads batches from them.
#include <algorithm>
#include <utility>

#include "storage/files/bad_blocks.h"
#include "storage/files/record_file.h"
#include "storage/files/wal_layout.h"
#include "storage/live_blocks.h"
#include "storage/rocksdb_error.h"
#include "storage/segments.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kMostReaders = 64;             // files that are held open to be read
constexpr std::uint64_t kLongReadBytes = 128 << 10;  // what the kernel prefetches per call
constexpr std::uint64_t kDirectReadBytes = 96 << 10;

std::unexpected<Error> too_short(const Place& place) {
  return fail(ErrorCode::kCorrupt, "segment " + name_of(place.file) + " is too short to contain " +
                                       std::to_string(place.size) + " bytes at position " +
                                       std::to_string(wal::position(place.record, place.at)));
}

void prefetch_range(rocksdb::FSRandomAccessFile& file, std::uint64_t from, std::uint64_t to) {
  for (; from < to; from += kLongReadBytes)  // not every file system supports it
    file.Prefetch(from, std::min(to - from, kLongReadBytes), {}, nullptr).PermitUncheckedError();
}

// `bytes`: those of a segment from `begin` on.
bool may_have_hole(std::string_view bytes, std::uint64_t begin) {
  for (std::size_t at = 0; at < bytes.size();) {
    const auto block =
        bytes.substr(at, LiveBlocks::kBlockBytes - (begin + at) % LiveBlocks::kBlockBytes);
    if (block.find_first_not_of('\0') == block.npos) return true;
    at += block.size();
  }
  return false;
}

}  // namespace

// The writer needs the mutex too, so it is not held while the file is opened.
Result<std::shared_ptr<rocksdb::FSRandomAccessFile>> Segments::reader(FileNumber file) {
  std::unique_lock lock(mutex_);
  std::string tried;
  while (!open_.contains(file)) {
    const auto found = files_.find(file);
    if (found == files_.end())
      return fail(ErrorCode::kCorrupt, "segment " + name_of(file) + " is missing");
    if (path_of(file, found->second) == tried) {
      lock.unlock();
      const std::string why = "the segment " + tried +
                              " has disappeared; if it was moved, put it back and restart the node";
      if (on_disappeared_) on_disappeared_(why);
      return fail(ErrorCode::kIo, why);
    }
    tried = path_of(file, found->second);
    lock.unlock();
    std::unique_ptr<rocksdb::FSRandomAccessFile> opened;
    const auto status = target()->NewRandomAccessFile(tried, {}, &opened, nullptr);
    // The kernel would otherwise read ahead into the batches of other logs.
    if (status.ok()) opened->Hint(rocksdb::FSRandomAccessFile::kRandom);
    lock.lock();
    if (status.IsNotFound() || status.IsPathNotFound() || !files_.contains(file)) continue;
    if (!status.ok()) return rocksdb_error(status, "open " + tried);
    if (open_.size() >= kMostReaders) close_least_used();
    open_.try_emplace(file, OpenFile{.reader = std::move(opened)});
  }
  OpenFile& open = open_.at(file);
  open.last_use = ++uses_;
  return open.reader;
}

// A file that is being read stays, so that remove_some() knows about the read.
void Segments::close_least_used() {
  const auto least = std::ranges::min_element(open_, {}, [](const auto& each) {
    return std::pair(each.second.reader.use_count() > 1, each.second.last_use);
  });
  if (least->second.reader.use_count() == 1) open_.erase(least);
}

// The caller holds reader(), with which it is closed.
std::shared_ptr<DirectReader> Segments::direct_reader(FileNumber number) {
  const std::scoped_lock lock(mutex_);
  const auto found = open_.find(number);
  if (found == open_.end()) return nullptr;
  const File file = files_.at(number);
  if (!found->second.direct_reader)
    found->second.direct_reader = std::make_shared<DirectReader>(path_of(number, file), file.bytes);
  return found->second.direct_reader;
}

// For one who holds reader(), with which it is closed. Null: the batches are read by that one.
std::shared_ptr<DirectReader> Segments::direct_reader(std::span<const MergedRead> reads) {
  std::size_t bytes = 0;
  for (const MergedRead& merged : reads) bytes += merged.size();
  // Direct reads wait for each other, so many short ones would be slow.
  if (!direct_io_ || bytes / reads.size() < kDirectReadBytes) return nullptr;
  const FileNumber number = reads.front().places.front().file;
  const auto direct = direct_reader(number);
  if (!direct) return nullptr;
  const MergedRead& middle = reads[reads.size() / 2];
  return direct->suits(middle.begin + middle.size() / 2, file_bytes(number)) ? direct : nullptr;
}

Result<SharedBytes> Segments::read(const Place& place) {
  if (place.size == 0) return too_short(place);
  const auto file = reader(place.file);
  if (!file) return std::unexpected(file.error());
  const std::uint64_t begin = begin_of(place);
  const std::size_t size = end_of(place) - begin;
  SharedBytes bytes = SharedBytes::allocate(size);
  char* const data = reinterpret_cast<char*>(bytes.mutable_data());
  const auto got = files::read_or_diagnose(**file, file_bytes(place.file), begin, {data, size});
  if (!got) {
    return fail(got.error().code,
                "cannot read segment " + name_of(place.file) + ": " + got.error().message);
  }
  if (*got == size) return bytes.slice(0, wal::strip_heads(data, size, begin));
  if (!has(place.file, begin + size)) return too_short(place);
  const std::string why = "the segment " + name_of(place.file) +
                          " has become shorter; put the whole file back and restart the node";
  if (on_disappeared_) on_disappeared_(why);
  return fail(ErrorCode::kIo, why);
}

void Segments::prefetch(LogId log, rocksdb::FSRandomAccessFile& file,
                        std::span<const MergedRead> reads) {
  const FileNumber number = reads.front().places.front().file;
  std::unique_lock lock(mutex_);
  const auto open = open_.find(number);
  const bool widens =
      open != open_.end() &&
      open->second.scattered.add(log, reads.size(), files_.at(number).bytes, steady_us());
  lock.unlock();
  const std::uint64_t unit = widens ? kLongReadBytes : LiveBlocks::kBlockBytes;
  std::uint64_t from = 0, to = 0;
  for (const MergedRead& merged : reads.subspan(widens ? 0 : 1)) {
    if (const std::uint64_t begin = merged.begin / unit * unit; begin > to || begin < from) {
      prefetch_range(file, from, to);
      from = begin;
    }
    to = (merged.end + unit - 1) / unit * unit;
  }
  prefetch_range(file, from, to);
}

bool Segments::head_is_whole(const Place& place) {
  const auto file = reader(place.file);
  if (!file) return true;
  const std::uint64_t at = wal::position(place.record, place.at);
  const std::uint64_t fragment = std::max(place.record, at / wal::kBlockBytes * wal::kBlockBytes);
  std::string bytes(wal::kBlockBytes - fragment % wal::kBlockBytes, '\0');
  rocksdb::Slice got;
  const auto status =
      (*file)->Read(fragment, bytes.size(), rocksdb::IOOptions(), &got, bytes.data(), nullptr);
  return !status.ok() || files::begins_whole_fragment(got.ToStringView()) ||
         may_have_hole(got.ToStringView(), fragment);
}

void Segments::prefetch_all(FileNumber file) {
  if (const auto found = reader(file)) prefetch_range(**found, 0, file_bytes(file));
}

bool Segments::prefetch_if_uncached(FileNumber file, std::uint64_t from, std::uint64_t to) {
  const auto found = reader(file);
  const auto probe = found && direct_io_ ? direct_reader(file) : nullptr;
  if (!probe || !probe->is_uncached(from + ((to - from) / 2))) return false;
  prefetch_range(**found, from, to);
  return true;
}

void Segments::forget_cached(FileNumber file) {
  {
    const std::lock_guard lock(mutex_);
    if (!files_.contains(file)) return;
  }
  if (const auto found = reader(file)) (*found)->InvalidateCache(0, 0).PermitUncheckedError();
}

}  // namespace andyx::storage
