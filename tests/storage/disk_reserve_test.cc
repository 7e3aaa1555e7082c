// What a node keeps of the disk, on a small file system that is really full.
#include "storage/disk_reserve.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <memory>
#include <string>

#include "tests/integration/support/small_disk.h"
#include "tests/integration/support/temp_dir.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/open.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;
using andyx::test::read_file;
using andyx::test::SmallDisk;
using andyx::test::wait_until;

namespace {

constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kWanted = 8 * kMiB;

struct FullDisk {
  FullDisk() {
    if (!disk.mounted()) return;
    std::filesystem::create_directory(disk.data_dir());
    reserve = DiskReserve::open(nullptr, disk.data_dir() + "/reserve", kWanted);
    fill_up();
  }
  std::uint64_t free_bytes() const { return std::filesystem::space(disk.data_dir()).available; }
  void fill_up() {
    for (int i = 0; i < 100 && reserve->bytes() < kWanted; ++i) reserve->refill(free_bytes());
  }
  rocksdb::IOStatus write(const std::string& name, const std::string& bytes,
                          const rocksdb::IOOptions& options = {}) {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    auto status = reserve->NewWritableFile(disk.data_dir() + "/" + name, {}, &file, nullptr);
    const std::size_t half = bytes.size() / 2;
    if (status.ok()) status = file->Append(bytes.substr(0, half), options, nullptr);
    if (status.ok()) status = file->Append(bytes.substr(half), options, nullptr);
    if (status.ok()) status = file->Close(options, nullptr);
    return status;
  }

  SmallDisk disk{"size=32m"};
  std::shared_ptr<DiskReserve> reserve;
};

}  // namespace

TEST_CASE("with 0 bytes free a write takes from the reserve, which comes back with the room") {
  FullDisk full;
  if (full.disk.skips_case()) return;
  CHECK(full.reserve->bytes() == kWanted);
  CHECK(full.free_bytes() == 32 * kMiB - kWanted);  // real blocks
  full.disk.leave_free(0);
  std::string bytes;
  for (std::size_t i = 0; bytes.size() < 3 * kMiB + 5; ++i) bytes += std::to_string(i) + ' ';
  REQUIRE(full.write("file", bytes).ok());
  CHECK(read_file(full.disk.data_dir() + "/file") == bytes);  // nothing twice, though tried again
  const std::uint64_t left = full.reserve->bytes();
  CHECK(left < kWanted - 3 * kMiB);
  CHECK(left >= kWanted - 5 * kMiB);

  // Of another life.
  full.reserve = DiskReserve::open(nullptr, full.disk.data_dir() + "/reserve", kWanted);
  CHECK(full.reserve->bytes() == left);
  full.fill_up();
  CHECK(full.reserve->bytes() == left);
  full.disk.release();
  full.fill_up();
  CHECK(full.reserve->bytes() == kWanted);
}

TEST_CASE("a write that finds no room is given all that it needs at once") {
  FullDisk full;
  if (full.disk.skips_case()) return;
  full.disk.leave_free(5 * kMiB);
  REQUIRE(full.write("file", std::string(6 * kMiB, 'x')).ok());  // in halves
  CHECK(full.reserve->bytes() == kWanted - 3 * kMiB);
}

TEST_CASE("what can wait does without the reserve, and the end of the reserve is a full disk") {
  FullDisk full;
  if (full.disk.skips_case()) return;
  full.disk.leave_free(0);
  rocksdb::IOOptions low;
  low.rate_limiter_priority = rocksdb::Env::IO_LOW;
  CHECK(full.write("low", std::string(kMiB, 'x'), low).IsNoSpace());
  CHECK(full.reserve->bytes() == kWanted);
  CHECK(full.write("large", std::string(kWanted + kMiB, 'x')).IsNoSpace());
  CHECK(full.reserve->bytes() == 0);
}

TEST_CASE("a compaction that finds no room does not stop the shard, nor take the reserve") {
  FullDisk full;
  if (full.disk.skips_case()) return;
  const ShardOptions options{
      .directory = full.disk.data_dir(), .generation_bytes = 1 << 20, .min_free_bytes = 1'000};
  auto shard = open_rocksdb_shard(options, full.reserve, nullptr, full.reserve.get());
  REQUIRE(shard);
  const auto put = [&](std::size_t i, std::size_t bytes) {
    WriteGroup group;
    group.puts.push_back({Table::kCursor, "key " + std::to_string(i), std::string(bytes, 'x')});
    return write(**shard, std::move(group));
  };
  constexpr std::size_t kState = 10'000;
  // Three generations lie in tables of their own; the fourth brings a compaction of them all.
  std::size_t keys = 0;
  // Each by itself: generations that wait for a flush together would share a table.
  const auto write_until = [&](std::uint64_t generation) {
    while ((*shard)->status().generation < generation) {
      const std::uint64_t before = (*shard)->status().generation;
      while ((*shard)->status().generation == before)
        REQUIRE(put(keys++, kState) == ErrorCode::kOk);
      REQUIRE(wait_until([&] { return (*shard)->status().unflushed_generations <= 1; }));
    }
  };
  write_until(4);
  full.disk.leave_free(0);
  const std::uint64_t kept = full.reserve->bytes();
  write_until(5);
  CHECK(full.reserve->bytes() < kept);
  CHECK(full.reserve->bytes() > 0);
  // Logs of flushed generations go meanwhile, and give room back.
  CHECK(wait_until([&] {
    full.disk.leave_free(0);
    return (*shard)->status().error == ErrorCode::kDiskFull;
  }));
  CHECK((*shard)->get(Table::kCursor, "key 0")->has_value());
  full.disk.release();
  REQUIRE(wait_until([&] { return !((*shard)->status().error != ErrorCode::kOk); }));
  CHECK((*shard)->close());
}
