// A disk that fails writes: an ext4 in a file on a memory file system that is full. Writes to the
// kernel's cache succeed, write-back fails, and the second fsync returns 0.
#include "storage/files/page_cache.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>

#include "tests/integration/support/temp_dir.h"
#include "tests/skip.h"

namespace andyx::files::page_cache_test {

using namespace andyx::test;

namespace {

constexpr std::size_t kSynced = 1 << 20, kLost = 4 << 20;

// Nothing where this machine does not let us mount.
class FailingDisk {
 public:
  static std::unique_ptr<FailingDisk> make() {
    auto disk = std::unique_ptr<FailingDisk>(new FailingDisk);
    if (::mount("none", disk->memory().c_str(), "tmpfs", 0, "size=24m") != 0) return nullptr;
    disk->memory_mounted_ = true;
    const std::string image = disk->memory() + "/image";
    const std::string made = "truncate -s 64M " + image + " && mkfs.ext4 -q -O ^has_journal " +
                             image + " && mount -o loop " + image + " " + disk->path() +
                             " 2>/dev/null";
    disk->mounted_ = std::system(made.c_str()) == 0;
    return disk->mounted_ ? std::move(disk) : nullptr;
  }
  ~FailingDisk() {
    if (mounted_) ::umount(path().c_str());
    if (memory_mounted_) ::umount(memory().c_str());
  }

  std::string path() const { return folder_.file("disk"); }
  void fail_writes() {
    const int fd = ::open((memory() + "/fill").c_str(), O_WRONLY | O_CREAT, 0644);
    const std::string bytes(64 << 10, 'x');
    while (::write(fd, bytes.data(), bytes.size()) > 0) {
    }
    ::close(fd);
  }
  void work_again() { std::filesystem::remove(memory() + "/fill"); }

 private:
  FailingDisk() {
    std::filesystem::create_directory(path());
    std::filesystem::create_directory(memory());
  }
  std::string memory() const { return folder_.file("memory"); }

  const TempDir folder_;
  bool memory_mounted_ = false, mounted_ = false;
};

// Keeps the pages of a file in the cache.
class Mapped {
 public:
  Mapped(const std::string& path, std::size_t size) : size_(size) {
    const int fd = ::open(path.c_str(), O_RDONLY);
    bytes_ = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
    ::close(fd);
    const auto* byte = static_cast<const volatile char*>(bytes_);
    for (std::size_t at = 0; at < size; at += 4096) (void)byte[at];
  }
  ~Mapped() { ::munmap(bytes_, size_); }
  Mapped(const Mapped&) = delete;
  Mapped& operator=(const Mapped&) = delete;

 private:
  const std::size_t size_;
  void* bytes_ = nullptr;
};

std::size_t count(const std::string& bytes, char byte) {
  return static_cast<std::size_t>(std::ranges::count(bytes, byte));
}

// What can be read of it. Where nothing was written, some kernels give zeros and some an error.
std::string readable(const std::string& path, int flags = 0) {
  const int fd = ::open(path.c_str(), O_RDONLY | flags);
  REQUIRE(fd >= 0);
  alignas(4096) char page[4096];
  std::string found;
  for (std::size_t at = 0; at < kSynced + kLost; at += sizeof page) {
    const ssize_t got = ::pread(fd, page, sizeof page, static_cast<off_t>(at));
    if (got > 0) found.append(page, static_cast<std::size_t>(got));
  }
  ::close(fd);
  return found;
}

// Makes a file of which the cache has more than the disk, although its last fsync returned 0. What
// went otherwise; nothing if all went so.
std::string write_what_is_lost(FailingDisk& disk, const std::string& path) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT, 0644);
  const std::string synced(kSynced, 's'), lost(kLost, 'l');
  const auto write = [fd](const std::string& bytes) {
    return ::write(fd, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size());
  };
  if (!write(synced) || ::fsync(fd) != 0) return "the first write failed";
  disk.fail_writes();
  if (!write(lost)) return "the cache did not take what will be lost";
  int told = 0;  // how often does not matter here, but that it ends
  while (told < 5 && ::fsync(fd) != 0) ++told;
  ::close(fd);
  if (told == 0 || told == 5) return std::to_string(told) + " times fsync failed";
  return count(read_file(path), 'l') == kLost ? "" : "the cache has let go of it";
}

}  // namespace

TEST_CASE("what a failed write-back left in the cache is not taken for durable") {
  const auto disk = FailingDisk::make();
  if (!disk) {
    andyx::test::skip_case("cannot mount a file system that fails");
    return;
  }
  const std::string path = disk->path() + "/log";
  REQUIRE(write_what_is_lost(*disk, path) == "");
  std::optional<Mapped> mapped;
  SUBCASE("the cache lets go of it") {}
  SUBCASE("the cache keeps it, because it is mapped: a new file takes its place") {
    disk->work_again();
    mapped.emplace(path, kSynced + kLost);
  }
  const Status done = read_all_from_disk(disk->path());
  INFO((done ? "" : done.error().message));
  if (mapped && readable(path, O_DIRECT).size() < kSynced + kLost) {
    REQUIRE_FALSE(done);  // no copy can be made: it is refused for as long as it is mapped
    CHECK(done.error().code == ErrorCode::kIo);
    mapped.reset();
    REQUIRE(read_all_from_disk(disk->path()));
  } else {
    REQUIRE(done);
  }
  const std::string found = readable(path);
  CHECK(count(found, 's') == kSynced);
  CHECK(count(found, 'l') < kLost / 2);
}

TEST_CASE("a file that is whole stays as it is, in memory and on a disk") {
  const TempDir folder;
  const std::string contents(3'000'000, 'c');
  for (const std::string& path :
       {folder.file("file"), "/dev/shm/andyx-page-cache-" + std::to_string(::getpid())}) {
    write_file(path, contents);
    CHECK(read_from_disk(path));
    CHECK(read_file(path) == contents);
    std::filesystem::remove(path);
  }
  write_file(folder.file("file"), contents);
  CHECK(read_all_from_disk(folder.file("none")));
  CHECK(read_from_disk(folder.file("none")));
  CHECK_FALSE(read_from_disk(folder.file("file/none")));
}

}  // namespace andyx::files::page_cache_test
