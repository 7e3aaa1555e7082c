#include "storage/direct_reader.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <utility>

#include "storage/cache_bypass.h"
#include "storage/steady_time.h"

namespace andyx::storage {

DirectReader::DirectReader(const std::string& path, std::uint64_t file_bytes)
    : fd_(::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC)),
      mapped_bytes_(file_bytes),
      mapped_(::mmap(nullptr, file_bytes, PROT_NONE, MAP_SHARED, fd_, 0)) {}

DirectReader::~DirectReader() {
  if (mapped_ != MAP_FAILED) ::munmap(mapped_, mapped_bytes_);
  if (fd_ >= 0) ::close(fd_);
}

bool DirectReader::suits(std::uint64_t position, std::uint64_t file_bytes) const {
  return !is_worth_caching(file_bytes, read_bytes_, read_us_) && is_uncached(position);
}

bool DirectReader::is_uncached(std::uint64_t position) const {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  const auto lacks = [page](void* address) {
    unsigned char state = 0;
    return ::mincore(address, page, &state) == 0 && (state & 1U) == 0;
  };
  if (mapped_ != MAP_FAILED && position < mapped_bytes_)
    return lacks(static_cast<char*>(mapped_) + (position / page * page));
  void* const mapped =
      ::mmap(nullptr, page, PROT_READ, MAP_SHARED, fd_, static_cast<off_t>(position / page * page));
  if (mapped == MAP_FAILED) return false;
  const bool is_missing = lacks(mapped);
  ::munmap(mapped, page);
  return is_missing;
}

SharedBytes DirectReader::read(std::uint64_t begin, std::size_t size) {
  const std::size_t before = begin % SharedBytes::kPageBytes;
  SharedBytes pages = SharedBytes::allocate_pages(before + size);
  const std::int64_t started_us = steady_us();
  const ssize_t got =
      ::pread(fd_, pages.mutable_data(), pages.size(), static_cast<off_t>(begin - before));
  read_us_ += static_cast<std::uint64_t>(steady_us() - started_us);
  read_bytes_ += size;
  return std::cmp_less(got, before + size) ? SharedBytes() : pages.slice(before, size);
}

}  // namespace andyx::storage
