// The file that tells how much was synced, when RocksDB's WAL cannot.
#include "storage/watermark.h"

#include <doctest/doctest.h>
#include <rocksdb/file_system.h>

#include <filesystem>

#include "storage/files/twin_place.h"
#include "tests/storage/support/test_batches.h"

using namespace andyx;
using namespace andyx::storage;

TEST_CASE("a watermark gives back the newest mark, through reopening and damage to one file") {
  const andyx::test::TempDir directory;
  const std::string path = directory.path() + "/watermark";
  const std::string copy = files::copy_path(path);
  std::filesystem::create_directory(directory.path() + "/copy");
  rocksdb::FileSystem& fs = *rocksdb::FileSystem::Default();
  CHECK(Watermark::load(fs, path).error().code == ErrorCode::kCorrupt);
  {
    auto mark = Watermark::open(fs, path);
    REQUIRE(mark);
    CHECK(Watermark::load(fs, path).error().code == ErrorCode::kCorrupt);
    for (std::uint64_t i = 1; i <= 5; ++i) {
      REQUIRE((*mark)->publish({.round = {.number = i, .generation = 3, .total_bytes = i * 10}}));
      const auto found = Watermark::load(fs, path);
      REQUIRE(found);
      CHECK(found->mark.round.number == i);
      CHECK(found->mark.round.total_bytes == i * 10);
      CHECK(found->damaged.empty());
    }
    REQUIRE((*mark)->sync());
  }
  auto mark = Watermark::open(fs, path);
  REQUIRE(mark);
  REQUIRE((*mark)->publish({.round = {.number = 6}, .clean_stop = true, .fsync = false}));
  auto found = Watermark::load(fs, path);
  CHECK(found->mark.clean_stop);
  CHECK_FALSE(found->mark.fsync);
  CHECK(found->mark.round.number == 6);
  // Mark 6 lies in the second file: with it damaged, 5 is left.
  andyx::test::flip_bit(copy, 8, 4);
  found = Watermark::load(fs, path);
  REQUIRE(found);
  CHECK(found->mark.round.number == 5);
  REQUIRE(found->damaged.size() == 1);
  CHECK(found->damaged[0].starts_with(copy + " "));
  andyx::test::flip_bit(path, 63, 4);
  CHECK(Watermark::load(fs, path).error().code == ErrorCode::kCorrupt);
}

TEST_CASE("the mark of a clean stop counts, in whichever slot it lies") {
  for (std::uint64_t rounds : {4u, 5u}) {
    const andyx::test::TempDir directory;
    const std::string path = directory.path() + "/watermark";
    std::filesystem::create_directory(directory.path() + "/copy");
    rocksdb::FileSystem& fs = *rocksdb::FileSystem::Default();
    auto mark = Watermark::open(fs, path);
    REQUIRE(mark);
    for (std::uint64_t i = 1; i <= rounds; ++i) REQUIRE((*mark)->publish({.round = {.number = i}}));
    REQUIRE((*mark)->publish({.round = {.number = rounds}, .clean_stop = true}));
    const auto found = Watermark::load(fs, path);
    REQUIRE(found);
    CHECK(found->mark.clean_stop);
    CHECK(found->mark.round.number == rounds);
  }
}

TEST_CASE("the two marks that an earlier version kept in one file are read, and followed") {
  const andyx::test::TempDir directory;
  const std::string path = directory.path() + "/watermark";
  std::filesystem::create_directory(directory.path() + "/copy");
  rocksdb::FileSystem& fs = *rocksdb::FileSystem::Default();
  {
    auto mark = Watermark::open(fs, path);
    for (std::uint64_t i = 1; i <= 2; ++i) REQUIRE((*mark)->publish({.round = {.number = i}}));
  }
  using andyx::test::read_file;
  andyx::test::write_file(path, read_file(path) + read_file(files::copy_path(path)));  // 1 and 2
  std::filesystem::remove(files::copy_path(path));
  const auto found = Watermark::load(fs, path);
  REQUIRE(found);
  CHECK(found->mark.round.number == 2);
  CHECK(found->damaged.empty());
  auto mark = Watermark::open(fs, path);
  REQUIRE(mark);
  for (std::uint64_t i = 3; i <= 6; ++i) {
    REQUIRE((*mark)->publish({.round = {.number = i}}));
    CHECK(Watermark::load(fs, path)->mark.round.number == i);
  }
}
