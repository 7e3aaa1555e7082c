// Files that are away for a while cost no batch. tests/sweep fails single calls.
#include <doctest/doctest.h>

#include <filesystem>

#include "tests/storage/support/interleaved.h"
#include "tests/storage/support/read_hook.h"

namespace andyx::storage::test::unavailable_test {
namespace {

struct Unavailable : Interleaved {
  Unavailable() {
    options.reclaims_space = false;
    fill_small_generation();
  }

  // An empty folder takes its place, as after an unmount.
  void read_without(const std::string& folder) const {
    std::filesystem::rename(folder, folder + "-away");
    std::filesystem::create_directory(folder);
    CHECK(shard->read(1, 0, 1).error().code == ErrorCode::kIo);
    CHECK(shard->lost().empty());
    std::filesystem::remove_all(folder);
    std::filesystem::rename(folder + "-away", folder);
  }
};

TEST_CASE_FIXTURE(Unavailable,
                  "a read fails while the path of the disk is gone, and loses nothing") {
  open();
  read_without(options.directory);
  open();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a segment that disappears stops the shard, and can be put back") {
  open();
  read_without(options.directory + "/segments");
  CHECK(shard->status().error == ErrorCode::kStorageFailed);
  open();
  check_intact();
}

TEST_CASE_FIXTURE(Unavailable, "a start does not overwrite a WAL of which it can read nothing") {
  copy_as_killed(options.directory, options.directory + "-killed");
  options.directory += "-killed";
  const auto hook = std::make_shared<ReadHook>();
  hook->fails = [](const std::string& path) { return path.ends_with(".log"); };
  const auto opened = open_rocksdb_shard(options, hook);
  REQUIRE_FALSE(opened);
  CHECK(opened.error().code == ErrorCode::kIo);
  open();
  check_intact();
}

}  // namespace
}  // namespace andyx::storage::test::unavailable_test
