#include "storage/segments.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "storage/files/record_file.h"
#include "storage/files/wal_layout.h"
#include "storage/holes.h"
#include "storage/live_blocks.h"
#include "storage/rocksdb_error.h"
#include "storage/steady_time.h"
#include "storage/wal_file.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kMostReaders = 64;  // files that are held open to be read
constexpr std::string_view kSuffix = ".log";
constexpr int kReadAgain = 3;  // what the disk did not read
constexpr std::chrono::milliseconds kReadPause{50};
constexpr std::uint64_t kLongReadBytes = 128 << 10;  // what the kernel prefetches per call
constexpr std::uint64_t kDirectReadBytes = 96 << 10;
// A read from the page cache is faster than this, and one from a disk is slower.
constexpr std::int64_t kCachedReadUs = 25, kCachedBytesPerUs = 2'000;

// "000012.log": 12; anything else: 0.
FileNumber number_of(std::string_view name) {
  if (!name.ends_with(kSuffix)) return 0;
  name.remove_suffix(kSuffix.size());
  FileNumber number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  return error == std::errc() && end == name.data() + name.size() ? number : 0;
}

std::string name_of(FileNumber file) {
  char name[32];
  std::snprintf(name, sizeof name, "%06llu.log", static_cast<unsigned long long>(file));
  return name;
}

std::unexpected<Error> too_short(const Place& place) {
  return fail(ErrorCode::kCorrupt, "segment " + name_of(place.file) + " is too short to contain " +
                                       std::to_string(place.size) + " bytes at position " +
                                       std::to_string(wal::position(place.record, place.at)));
}

// A sector that the disk cannot read is damage there; a disk that reads neither end of the file has
// failed, perhaps for a moment.
std::unexpected<Error> unreadable(rocksdb::FSRandomAccessFile& file, std::uint64_t file_bytes,
                                  const Place& place, const rocksdb::IOStatus& status) {
  const rocksdb::IOOptions io;
  file.InvalidateCache(0, 0).PermitUncheckedError();  // memory says nothing of the disk
  const auto reads = [&](std::uint64_t at) {
    char byte;
    rocksdb::Slice got;
    return file.Read(at, 1, io, &got, &byte, nullptr).ok() && got.size() == 1;
  };
  const bool reads_others = reads(0) || (file_bytes > 0 && reads(file_bytes - 1));
  const auto error = rocksdb_error(status, "read segment " + name_of(place.file));
  return reads_others ? fail(ErrorCode::kCorrupt, error.error().message) : error;
}

void prefetch_range(rocksdb::FSRandomAccessFile& file, std::uint64_t from, std::uint64_t to) {
  for (; from < to; from += kLongReadBytes)  // not every file system supports it
    file.Prefetch(from, std::min(to - from, kLongReadBytes), {}, nullptr).PermitUncheckedError();
}

// Hands out the buffers for a list of reads. Short ones share an allocation.
class ReadBuffers {
 public:
  SharedBytes take(std::span<const Extent> left) {
    constexpr std::size_t kSharedBytes = 64 << 10;
    const std::size_t size = left.front().size();
    if (used_ + size > shared_.size()) {
      std::size_t bytes = size;
      for (const Extent& next : left.subspan(1)) {
        if (bytes + next.size() > kSharedBytes) break;
        bytes += next.size();
      }
      shared_ = SharedBytes::allocate(bytes);
      used_ = 0;
    }
    return shared_.slice(std::exchange(used_, used_ + size), size);
  }

 private:
  SharedBytes shared_;
  std::size_t used_ = 0;
};

SharedBytes read_into(SharedBytes bytes, const rocksdb::FSRandomAccessFile& file,
                      std::uint64_t begin) {
  static const rocksdb::IOOptions options;
  char* const data = reinterpret_cast<char*>(bytes.mutable_data());
  rocksdb::Slice got;
  const bool read = file.Read(begin, bytes.size(), options, &got, data, nullptr).ok();
  if (!read || got.data() != data || got.size() != bytes.size()) return {};
  return bytes;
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

SharedBytes without_heads(SharedBytes bytes, std::uint64_t begin) {
  char* const data = reinterpret_cast<char*>(bytes.mutable_data());
  return bytes.slice(0, wal::strip_heads(data, bytes.size(), begin));
}

Segments::Segments(std::shared_ptr<rocksdb::FileSystem> fs, std::string database, std::string kept,
                   std::function<void()> on_kept)
    : FileSystemWrapper(std::move(fs)),
      database_(std::move(database)),
      kept_(std::move(kept)),
      on_kept_(std::move(on_kept)) {}

Result<std::shared_ptr<Segments>> Segments::open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                 std::string database, std::string kept,
                                                 std::function<void()> on_kept) {
  const auto made = fs->CreateDirIfMissing(kept, rocksdb::IOOptions(), nullptr);
  if (!made.ok()) return rocksdb_error(made, "create " + kept);
  std::shared_ptr<Segments> segments(
      new Segments(std::move(fs), std::move(database), std::move(kept), std::move(on_kept)));
  if (Status listed = segments->list(segments->database_, false); !listed)
    return std::unexpected(listed.error());
  if (Status listed = segments->list(segments->kept_, true); !listed)
    return std::unexpected(listed.error());
  if (Status synced = segments->sync_all(); !synced) return std::unexpected(synced.error());
  return segments;
}

// What a process left behind that was killed, or whose last sync failed, may be in the kernel's
// cache only. RocksDB writes the rows of what it recovers into tables of their own; the batches
// stay where they are.
Status Segments::sync_all() {
  const rocksdb::IOOptions io;
  bool any = false;
  for (const auto& [number, file] : files_) {
    if (file.kept) continue;
    any = true;
    const std::string path = database_ + "/" + name_of(number);
    std::unique_ptr<rocksdb::FSWritableFile> opened;
    auto status = target()->ReopenWritableFile(path, rocksdb::FileOptions(), &opened, nullptr);
    if (status.ok()) status = opened->Fsync(io, nullptr);
    if (status.ok()) status = opened->Close(io, nullptr);
    if (!status.ok()) return rocksdb_error(status, "sync " + path);
  }
  if (!any) return {};
  std::unique_ptr<rocksdb::FSDirectory> directory;
  auto status = target()->NewDirectory(database_, io, &directory, nullptr);
  if (status.ok()) status = directory->Fsync(io, nullptr);
  if (!status.ok()) return rocksdb_error(status, "sync the directory " + database_);
  return {};
}

Status Segments::list(const std::string& directory, bool kept) {
  const rocksdb::IOOptions io;
  std::vector<std::string> names;
  const auto listed = target()->GetChildren(directory, io, &names, nullptr);
  if (listed.IsNotFound()) return {};  // RocksDB has not made it yet
  if (!listed.ok()) return rocksdb_error(listed, "list " + directory);
  for (const std::string& name : names) {
    const FileNumber number = number_of(name);
    if (number == 0) continue;
    std::uint64_t bytes = 0;
    const auto sized = target()->GetFileSize(directory + "/" + name, io, &bytes, nullptr);
    if (!sized.ok()) return rocksdb_error(sized, "determine the size of " + directory + "/" + name);
    const std::uint64_t allocated = kept ? allocated_bytes(directory + "/" + name, bytes) : bytes;
    set_file(number, File{.bytes = bytes, .hole_bytes = bytes - allocated, .kept = kept});
    if (kept) newly_kept_.insert(number);
  }
  return {};
}

FileNumber Segments::wal_number(const std::string& path) const {
  const std::string_view view(path);
  if (!view.starts_with(database_) || view.size() <= database_.size() + 1) return 0;
  return number_of(view.substr(database_.size() + 1));
}

std::string Segments::kept_path(FileNumber file) const { return kept_ + "/" + name_of(file); }

std::string Segments::path_of(FileNumber number, const File& file) const {
  return file.kept ? kept_path(number) : database_ + "/" + name_of(number);
}

Segments::Tail Segments::tail() const {
  const std::lock_guard lock(mutex_);
  if (files_.empty()) return {};
  return {files_.rbegin()->first, files_.rbegin()->second.bytes};
}

rocksdb::IOStatus Segments::NewWritableFile(const std::string& path,
                                            const rocksdb::FileOptions& options,
                                            std::unique_ptr<rocksdb::FSWritableFile>* file,
                                            rocksdb::IODebugContext* debug) {
  const FileNumber number = wal_number(path);
  if (number == 0) return target()->NewWritableFile(path, options, file, debug);
  auto status = syncer_.wait();
  if (!status.ok()) return status;
  auto direct = direct_io_ ? DirectWriter::open(*target(), path) : nullptr;
  status = target()->NewWritableFile(path, options, file, debug);
  if (!status.ok()) return status;
  // This is the file system that RocksDB writes through: it outlives its files.
  auto wal = std::make_unique<WalFile>(
      std::move(*file), [this, number](std::uint64_t bytes) { appended(number, bytes); },
      std::move(direct));
  syncer_.follow(*wal);
  *file = std::move(wal);
  const std::lock_guard lock(mutex_);
  set_file(number, File{});
  return status;
}

void Segments::begin_record(const Tail& end, std::size_t batches) {
  std::unique_lock lock(mutex_);
  const std::uint64_t from = files_[end.file].bytes;
  const bool direct = bypass_.takes_round(end.bytes - from, batches);
  lock.unlock();
  syncer_.begin_record(direct ? std::optional(end.bytes) : std::nullopt);
}

void Segments::followed(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  bypass_.followed(bytes);
}

void Segments::appended(FileNumber file, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  files_[file].bytes += bytes;
  disk_bytes_ += bytes;
}

rocksdb::IOStatus Segments::DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* debug) {
  const FileNumber number = wal_number(path);
  if (number == 0) return target()->DeleteFile(path, options, debug);
  {
    const std::lock_guard lock(mutex_);  // nobody opens it halfway
    auto status = target()->RenameFile(path, kept_path(number), options, debug);
    if (!status.ok()) return status;
    files_[number].kept = true;
    newly_kept_.insert(number);
  }
  on_kept_();
  return rocksdb::IOStatus::OK();
}

rocksdb::IOStatus Segments::RenameFile(const std::string& from, const std::string& to,
                                       const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* debug) {
  return wal_number(from) != 0 ? DeleteFile(from, options, debug)
                               : target()->RenameFile(from, to, options, debug);
}

// The writer needs the mutex too, so it is not held while the file is opened.
Result<std::shared_ptr<rocksdb::FSRandomAccessFile>> Segments::reader(FileNumber file) {
  std::unique_lock lock(mutex_);
  std::string tried;
  while (!open_.contains(file)) {
    const auto found = files_.find(file);
    if (found == files_.end() || path_of(file, found->second) == tried)
      return fail(ErrorCode::kCorrupt, "segment " + name_of(file) + " is missing");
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

// For one who holds reader(), with which it is closed. Null: the batches are read by that one.
std::shared_ptr<DirectReader> Segments::direct_reader(std::span<const Extent> extents) {
  std::size_t bytes = 0;
  for (const Extent& extent : extents) bytes += extent.size();
  // Direct reads wait for each other, so many short ones would be slow.
  if (!direct_io_ || bytes / extents.size() < kDirectReadBytes) return nullptr;
  const FileNumber number = extents.front().places.front().file;
  std::unique_lock lock(mutex_);
  const auto found = open_.find(number);
  if (found == open_.end()) return nullptr;
  const File file = files_.at(number);
  if (!found->second.direct_reader)
    found->second.direct_reader = std::make_shared<DirectReader>(path_of(number, file));
  const auto direct = found->second.direct_reader;
  lock.unlock();
  const Extent& middle = extents[extents.size() / 2];
  return direct->suits(middle.begin + middle.size() / 2, file.bytes) ? direct : nullptr;
}

Result<SharedBytes> Segments::read(const Place& place) {
  if (place.size == 0) return too_short(place);
  const auto file = reader(place.file);
  if (!file) return std::unexpected(file.error());
  const std::uint64_t begin = begin_of(place);
  const std::size_t size = end_of(place) - begin;
  SharedBytes bytes = SharedBytes::allocate(size);
  char* const data = reinterpret_cast<char*>(bytes.mutable_data());
  rocksdb::Slice got;
  auto status = (*file)->Read(begin, size, rocksdb::IOOptions(), &got, data, nullptr);
  for (int again = 0; again < kReadAgain && !status.ok(); ++again) {
    std::this_thread::sleep_for(kReadPause);
    status = (*file)->Read(begin, size, rocksdb::IOOptions(), &got, data, nullptr);
  }
  if (!status.ok()) return unreadable(**file, file_bytes(place.file), place, status);
  if (got.size() != size) return too_short(place);
  if (got.data() != data) std::memmove(data, got.data(), size);
  return without_heads(std::move(bytes), begin);
}

std::vector<SharedBytes> Segments::read_all(LogId log, std::span<const Place> places) {
  std::vector<SharedBytes> batches;
  const auto file = reader(places.front().file);
  if (!file) return batches;
  batches.reserve(places.size());
  const std::vector<Extent> extents = merge_reads(places);
  const auto direct = direct_reader(extents);
  bool may_prefetch = direct == nullptr;
  ReadBuffers buffers;
  std::int64_t now_us = steady_us();
  for (std::span<const Extent> left = extents; !left.empty(); left = left.subspan(1)) {
    const Extent& extent = left.front();
    const SharedBytes bytes = direct ? direct->read(extent.begin, extent.size())
                                     : read_into(buffers.take(left), **file, extent.begin);
    if (bytes.empty()) break;
    // Prefetching costs as much as a read from the cache, so it begins only after a miss.
    const std::int64_t started_us = std::exchange(now_us, steady_us());
    if (may_prefetch &&
        now_us - started_us > kCachedReadUs + std::ssize(bytes) / kCachedBytesPerUs) {
      may_prefetch = false;
      prefetch(log, **file, left);
    }
    for (const Place& place : extent.places) {
      const std::uint64_t begin = begin_of(place);
      batches.push_back(bytes.slice(begin - extent.begin, end_of(place) - begin));
    }
  }
  return batches;
}

void Segments::prefetch(LogId log, rocksdb::FSRandomAccessFile& file,
                        std::span<const Extent> extents) {
  const FileNumber number = extents.front().places.front().file;
  std::unique_lock lock(mutex_);
  const auto open = open_.find(number);
  const bool widens =
      open != open_.end() &&
      open->second.scattered.add(log, extents.size(), files_.at(number).bytes, steady_us());
  lock.unlock();
  const std::uint64_t unit = widens ? kLongReadBytes : LiveBlocks::kBlockBytes;
  std::uint64_t from = 0, to = 0;
  for (const Extent& extent : extents.subspan(widens ? 0 : 1)) {
    if (const std::uint64_t begin = extent.begin / unit * unit; begin > to || begin < from) {
      prefetch_range(file, from, to);
      from = begin;
    }
    to = (extent.end + unit - 1) / unit * unit;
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

void Segments::forget_cached(FileNumber file) {
  {
    const std::lock_guard lock(mutex_);
    if (!files_.contains(file)) return;
  }
  if (const auto found = reader(file)) (*found)->InvalidateCache(0, 0).PermitUncheckedError();
}

bool Segments::has(FileNumber file, std::uint64_t bytes) const {
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(file);
  return found != files_.end() && found->second.bytes >= bytes;
}

std::uint64_t Segments::file_bytes(FileNumber file) const {
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(file);
  return found == files_.end() ? 0 : found->second.bytes;
}

std::uint64_t Segments::bytes() const {
  const std::lock_guard lock(mutex_);
  return disk_bytes_;
}

void Segments::set_file(FileNumber number, const std::optional<File>& file) {
  const std::uint64_t used_bytes = disk_bytes_;
  if (const auto before = files_.extract(number)) disk_bytes_ -= before.mapped().disk_bytes();
  if (file)
    disk_bytes_ += (files_[number] = *file).disk_bytes();
  else
    open_.erase(number);
  freed_bytes_ += used_bytes - std::min(used_bytes, disk_bytes_);
}

bool Segments::is_live_wal(FileNumber first, FileNumber last) const {
  const std::lock_guard lock(mutex_);
  return std::any_of(files_.lower_bound(first), files_.upper_bound(last),
                     [](const auto& each) { return !each.second.kept; });
}

std::set<FileNumber> Segments::take_newly_kept() {
  const std::lock_guard lock(mutex_);
  return std::exchange(newly_kept_, {});
}

std::map<FileNumber, std::uint64_t> Segments::kept(FileNumber first, FileNumber last) const {
  const std::lock_guard lock(mutex_);
  std::map<FileNumber, std::uint64_t> out;
  for (auto each = files_.lower_bound(first); each != files_.end() && each->first <= last; ++each)
    if (each->second.kept) out.emplace(each->first, each->second.bytes);
  return out;
}

std::uint64_t Segments::disk_bytes(FileNumber file) const {
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(file);
  return found == files_.end() ? 0 : found->second.disk_bytes();
}

Result<std::optional<std::uint64_t>> Segments::punch(FileNumber file, std::uint64_t from,
                                                     std::uint64_t to) {
  const std::string path = kept_path(file);
  const auto punched = punch_hole(path, from, to);
  if (!punched) return std::unexpected(punched.error());
  if (!*punched) return std::nullopt;
  const std::uint64_t allocated = allocated_bytes(path, file_bytes(file));
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(file);
  if (found == files_.end()) return 0;
  File segment = found->second;
  const std::uint64_t before = segment.disk_bytes();
  segment.hole_bytes = segment.bytes - allocated;
  set_file(file, segment);
  return before - std::min(before, segment.disk_bytes());
}

Result<bool> Segments::remove_some(FileNumber file, std::uint64_t bytes) {
  std::uint64_t left = 0;
  {
    const std::lock_guard lock(mutex_);
    const auto found = files_.find(file);
    if (found == files_.end() || !found->second.kept) return true;
    File segment = found->second;
    // Cut, it would fail one who is reading it; deleted, it is there until that one has done.
    const auto open = open_.extract(file);
    const bool being_read = open && open.mapped().reader.use_count() > 1;
    if (!being_read && segment.bytes > bytes) left = segment.bytes -= bytes;
    set_file(file, left == 0 ? std::nullopt : std::optional(segment));
  }
  if (left != 0) {
    if (shrink(kept_path(file), left).ok()) return false;
    const std::lock_guard lock(mutex_);  // where it cannot be cut, it goes whole
    set_file(file, std::nullopt);
  }
  const auto status = target()->DeleteFile(kept_path(file), rocksdb::IOOptions(), nullptr);
  if (!status.ok() && !status.IsNotFound() && !status.IsPathNotFound())
    return rocksdb_error(status, "delete " + kept_path(file));
  return true;
}

rocksdb::IOStatus Segments::shrink(const std::string& path, std::uint64_t bytes) {
  const rocksdb::IOOptions io;
  std::unique_ptr<rocksdb::FSWritableFile> file;
  auto status = target()->ReopenWritableFile(path, rocksdb::FileOptions(), &file, nullptr);
  if (status.ok()) status = file->Truncate(bytes, io, nullptr);
  if (status.ok()) status = file->Close(io, nullptr);
  return status;
}

FileNumber Segments::settled_below() const {
  const FileNumber newest = tail().file;
  const FileNumber open = open_from_;
  return open == 0 ? newest : std::min(open, newest);
}

}  // namespace andyx::storage
