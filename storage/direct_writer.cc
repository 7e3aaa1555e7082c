#include "storage/direct_writer.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

// Beside a disk that never takes more, the cache costs nothing, and readers gain the most by it.
constexpr std::int64_t kFastBytesPerUs = 300;
constexpr std::uint32_t kMostSlowWrites = 8;

}  // namespace

bool suits_direct_io(const std::string& directory) {
  std::error_code error;
  std::filesystem::path there = std::filesystem::absolute(directory, error);
  while (there.has_relative_path() && !std::filesystem::exists(there, error))
    there = there.parent_path();
  struct statfs found{};
  return ::statfs(there.c_str(), &found) == 0 &&
         (found.f_type == EXT4_SUPER_MAGIC || found.f_type == XFS_SUPER_MAGIC);
}

std::unique_ptr<DirectWriter> DirectWriter::open(rocksdb::FileSystem& fs, const std::string& path) {
  rocksdb::FileOptions options;
  options.use_direct_writes = true;
  options.use_mmap_writes = false;
  std::unique_ptr<rocksdb::FSWritableFile> file;
  if (!fs.NewWritableFile(path, options, &file, nullptr).ok() ||
      file->GetRequiredBufferAlignment() > SharedBytes::kPageBytes) {
    return nullptr;
  }
  return std::make_unique<DirectWriter>(std::move(file));
}

bool DirectWriter::begin(std::uint64_t at, std::string_view last_page, std::size_t record_bytes) {
  if (slow_writes_ >= kMostSlowWrites) return false;
  gathered_ = {.at = at, .pages = SharedBytes::allocate_pages(last_page.size() + record_bytes)};
  return gather(last_page).ok();
}

rocksdb::IOStatus DirectWriter::gather(std::string_view bytes) {
  if (bytes.size() > gathered_.pages.size() - gathered_.used)
    return rocksdb::IOStatus::IOError("the RocksDB record is longer than expected");
  bytes.copy(reinterpret_cast<char*>(gathered_.pages.mutable_data()) + gathered_.used,
             bytes.size());
  gathered_.used += bytes.size();
  return {};
}

std::uint64_t DirectWriter::complete() {
  completed_ = std::exchange(gathered_, {});
  const std::size_t zeros = (0 - completed_.used) % SharedBytes::kPageBytes;
  std::fill_n(completed_.pages.mutable_data() + completed_.used, zeros, 0);
  completed_.used += zeros;
  return completed_.at + completed_.used;
}

rocksdb::IOStatus DirectWriter::write_completed() {
  const Write write = std::exchange(completed_, {});
  if (write.used == 0) return {};
  const std::int64_t begun_us = steady_us();
  const rocksdb::Slice bytes(reinterpret_cast<const char*>(write.pages.data()), write.used);
  rocksdb::IOStatus status = file_->PositionedAppend(bytes, write.at, {}, nullptr);
  const bool slow = std::cmp_less(write.used, (steady_us() - begun_us) * kFastBytesPerUs);
  slow_writes_ = slow ? slow_writes_ + 1 : 0;
  return status;
}

}  // namespace andyx::storage
