#include "storage/files/page_cache.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <vector>

#include "protocol/base/file_descriptor.h"

namespace andyx::files {
namespace {

constexpr std::size_t kMappedBytes = 256 << 20;  // at once, to ask which pages are there
constexpr std::size_t kDirectBytes = 1 << 20;    // a multiple of any disk's blocks
constexpr int kDropTries = 3;                    // pages on their way to a list stay once

FileDescriptor open_file(const std::string& path, int flags) {
  return FileDescriptor(::open(path.c_str(), flags | O_CLOEXEC, 0644));
}

std::unexpected<Error> io_error(const std::string& what, const std::string& path) {
  const ErrorCode code = errno == ENOSPC ? ErrorCode::kDiskFull : ErrorCode::kIo;
  return fail(code, "cannot " + what + " " + path + ": " + std::strerror(errno));
}

bool in_memory(int fd) {
  struct statfs found;
  return ::fstatfs(fd, &found) == 0 && (found.f_type == TMPFS_MAGIC || found.f_type == RAMFS_MAGIC);
}

// Whether the kernel has any page of the file; where it does not say, it may.
bool remembered(int fd, std::uint64_t size) {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> pages;
  for (std::uint64_t at = 0; at < size; at += kMappedBytes) {
    const std::size_t length = std::min<std::uint64_t>(kMappedBytes, size - at);
    void* const mapped = ::mmap(nullptr, length, PROT_READ, MAP_SHARED, fd, static_cast<off_t>(at));
    if (mapped == MAP_FAILED) return true;
    pages.assign((length + page - 1) / page, 0);
    const bool told = ::mincore(mapped, length, pages.data()) == 0;
    ::munmap(mapped, length);
    if (!told || std::ranges::any_of(pages, [](unsigned char in) { return (in & 1) != 0; }))
      return true;
  }
  return false;
}

// From the disk where the file system can; else from the cache, which is newer, and is written anew
// by that: either way the new file is what the disk has.
Status replace_by_disk(const std::string& path, std::uint64_t size) {
  const std::string fresh = path + ".fresh";
  const auto direct = open_file(path, O_RDONLY | O_DIRECT), cached = open_file(path, O_RDONLY);
  const FileDescriptor& from = direct ? direct : cached;
  const auto to = open_file(fresh, O_WRONLY | O_CREAT | O_TRUNC);
  if (!from) return io_error("open", path);
  if (!to) return io_error("make", fresh);
  const std::unique_ptr<void, void (*)(void*)> buffer(std::aligned_alloc(4096, kDirectBytes),
                                                      std::free);
  for (std::uint64_t at = 0; at < size;) {
    const ssize_t read = ::pread(from.get(), buffer.get(), kDirectBytes, static_cast<off_t>(at));
    if (read < 0) return io_error("read", path);
    if (read == 0) break;
    const ssize_t written =
        ::pwrite(to.get(), buffer.get(), static_cast<std::size_t>(read), static_cast<off_t>(at));
    if (written != read) return io_error("write", fresh);
    at += static_cast<std::uint64_t>(read);
  }
  if (::fsync(to.get()) != 0) return io_error("sync", fresh);
  if (::rename(fresh.c_str(), path.c_str()) != 0) return io_error("replace", path);
  const std::string folder = std::filesystem::path(path).parent_path().string();
  const auto directory = open_file(folder.empty() ? "." : folder, O_RDONLY | O_DIRECTORY);
  if (!directory || ::fsync(directory.get()) != 0) return io_error("sync", folder);
  return {};
}

}  // namespace

Status read_from_disk(const std::string& path) {
  const auto file = open_file(path, O_RDWR);
  if (!file && errno == ENOENT) return {};
  if (!file) return io_error("open", path);
  if (in_memory(file.get())) return {};
  struct stat found;
  if (::fstat(file.get(), &found) != 0) return io_error("stat", path);
  const auto size = static_cast<std::uint64_t>(found.st_size);
  // Its answer does not matter: what could not be written is not on the disk, which is read next.
  (void)::fsync(file.get());
  for (int i = 0; i < kDropTries; ++i) {
    (void)::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
    if (!remembered(file.get(), size)) return {};
  }
  return replace_by_disk(path, size);
}

Status read_all_from_disk(const std::string& directory) {
  std::error_code error;
  // The iterator's operator++ would throw if the directory cannot be read.
  for (std::filesystem::directory_iterator next(directory, error); next != end(next);
       next.increment(error)) {
    const std::filesystem::directory_entry& entry = *next;
    // A process loses its lock on a file with the first descriptor of it that it closes.
    if (!entry.is_regular_file(error) || entry.path().filename() == "LOCK") continue;
    if (entry.path().extension() == ".sst") continue;
    if (Status read = read_from_disk(entry.path().string()); !read) return read;
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    return fail(ErrorCode::kIo, "cannot list " + directory + ": " + error.message());
  }
  return {};
}

}  // namespace andyx::files
