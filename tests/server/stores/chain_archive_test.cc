// The reach and the size of the archive of chain hashes.
#include "server/stores/chain_archive.h"

#include <doctest/doctest.h>

#include <map>
#include <numeric>

namespace andyx::server::test::chain_archive {
namespace {

// The hash of each version is its position plus one.
struct ArchiveOnDisk {
  ChainArchive open(const ChainArchive::Anchor& anchor) {
    ChainArchive opened([this](const std::string& key) -> std::optional<std::string> {
      ++reads;
      return disk.contains(key) ? disk.at(key) : std::nullopt;
    });
    REQUIRE(opened.load(anchor));
    return opened;
  }
  void add(const ChainArchive& archive, Position first, Position end) {
    std::vector<std::uint64_t> hashes(end - first);
    std::iota(hashes.begin(), hashes.end(), first + 1);
    for (const auto& put : archive.add(first, hashes, {1, end, end + 1})) disk[put.key] = put.value;
  }

  std::map<std::string, std::optional<std::string>> disk;
  int reads = 0;
};

TEST_CASE_FIXTURE(ArchiveOnDisk, "the archive covers two million versions in bounded space") {
  constexpr Position kStep = 20'011, kEnd = 130 * kStep;
  const ChainArchive writer = open({});
  for (Position first = 0; first < kEnd; first += kStep) add(writer, first, first + kStep);
  std::size_t bytes = 0;
  for (const auto& [key, value] : disk) bytes += value->size();
  CHECK(bytes < 17'000'000);

  reads = 0;
  const ChainArchive archive = open({1, kEnd, kEnd + 1});
  CHECK(archive.hash_at(kEnd - 1).value() == kEnd);
  CHECK(reads == 2);
  for (Position at = kEnd - 2'000'000; at < kEnd; at += 997)
    REQUIRE(archive.hash_at(at).value() == at + 1);
  // The block of this version now holds later ones.
  CHECK_FALSE(archive.hash_at(5).value());
}

TEST_CASE_FIXTURE(ArchiveOnDisk,
                  "the archive knows no hash of a skipped version or another history") {
  const ChainArchive writer = open({});
  add(writer, 10, 20);
  add(writer, 30, 40);
  CHECK(writer.hash_at(19).value() == 20U);
  CHECK_FALSE(writer.hash_at(20).value());
  // Version 0.4.0 has replaced the copy in the meantime.
  const ChainArchive reopened = open({1, 40, 7});
  CHECK_FALSE(reopened.hash_at(19).value());
  add(reopened, 40, 50);
  CHECK_FALSE(open({1, 50, 51}).hash_at(19).value());
  CHECK(open({1, 50, 51}).hash_at(40).value() == 41U);
}

}  // namespace
}  // namespace andyx::server::test::chain_archive
