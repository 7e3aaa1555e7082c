#include "storage/data_directory.h"

#include <doctest/doctest.h>
#include <rocksdb/file_system.h>

#include <filesystem>

#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/open.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

TEST_CASE("free space is counted in fragments, whatever the preferred size of a read is") {
  struct statvfs disk{};
  disk.f_bsize = 128 << 10;  // as ZFS says it
  disk.f_frsize = 512;
  disk.f_bfree = 3'000;
  disk.f_bavail = 2'000;  // without what only root may take
  CHECK(available_bytes(disk) == 1'024'000);
  disk.f_frsize = 1 << 20;  // more than 32 bits
  disk.f_bavail = 1 << 20;
  CHECK(available_bytes(disk) == std::uint64_t{1} << 40);
}

TEST_CASE("the free space of a real directory is its disk's, that of another file system its own") {
  const TempDir directory;
  const auto real = DataDirectory::open(rocksdb::FileSystem::Default(), directory.path() + "/a");
  REQUIRE(real);
  const auto free = (*real)->free_bytes();
  REQUIRE(free);
  const auto expected = std::filesystem::space(directory.path());
  CHECK(*free > 0);
  CHECK(*free <= expected.capacity);

  const auto files = std::make_shared<FaultFileSystem>(directory.path() + "/grave");
  const auto other = DataDirectory::open(files, directory.path() + "/b");
  REQUIRE(other);
  files->set_free_bytes(12'345);
  CHECK((*other)->free_bytes() == 12'345);
}

TEST_CASE("a lock file that cannot be opened is not taken for one that another server holds") {
  const TempDir directory;
  std::filesystem::create_directory(directory.path() + "/LOCK");
  const auto opened = DataDirectory::open(rocksdb::FileSystem::Default(), directory.path());
  REQUIRE_FALSE(opened);
  CHECK(opened.error().code == ErrorCode::kIo);
}
