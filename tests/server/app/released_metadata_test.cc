// Replays the stored metadata of every release. Nodes of two versions compare their images, so an
// old log must give the image that it always gave. The hashes were recorded with version 0.7.0.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdlib>
#include <fstream>
#include <map>
#include <string>

#include "protocol/net/loop.h"
#include "server/app/fork.h"
#include "server/app/held_metadata.h"
#include "server/app/stopped_node.h"
#include "server/core/metadata/apply.h"
#include "server/core/metadata/key_versions.h"
#include "server/stores/open_store.h"
#include "tests/integration/support/temp_dir.h"

namespace andyx::server::test::released_metadata_test {
namespace {

void unpack(const std::string& release, const andyx::test::TempDir& into) {
  const std::string command =
      fmt::format("tar -xf tests/released/{}/data.tar.xz -C '{}'", release, into.path());
  // NOLINTNEXTLINE(bugprone-command-processor,cert-env33-c,concurrency-mt-unsafe)
  REQUIRE(std::system(command.c_str()) == 0);
}

Image replay_database(const std::string& file, const Uuid& cluster) {
  const auto store =
      open_metadata_store({.url = "odbc:Driver=SQLite3;Database=" + file}, cluster.text());
  REQUIRE(store);
  const auto entries = (*store)->read(0, 64);
  REQUIRE(entries);
  REQUIRE(entries->size() == (*store)->head().value().end);
  Image image;
  for (const EntryBytes& entry : *entries) REQUIRE(apply_to_draft(image, entry));
  return image;
}

Image replay(const andyx::test::TempDir& files, const std::string& name) {
  const NodeId node = name.starts_with('c') ? static_cast<NodeId>(name.back() - '0') : 1;
  const RecoveryTarget target{files.file(name), node};
  const auto directory = open_directory(target);
  REQUIRE(directory);
  if (name == "sql")
    return replay_database(files.file("sql.sqlite"), directory->membership.value().cluster_id);
  const auto image = image_of(read_held(target, *directory).value().value());
  REQUIRE(image);
  return **image;
}

TEST_CASE("the metadata of every release replays to its recorded image") {
  std::ifstream recorded("tests/released/metadata_hashes.txt");
  std::map<std::string, andyx::test::TempDir> unpacked;
  std::string release, name;
  for (std::uint64_t hash = 0; recorded >> release >> name >> hash;) {
    INFO(release, " ", name);
    const auto [files, is_new] = unpacked.try_emplace(release);
    if (is_new) unpack(release, files->second);
    CHECK(replay(files->second, name).hash() == hash);
  }
  CHECK(recorded.eof());
  CHECK(unpacked.size() == 7);
}

TEST_CASE("a fork of metadata at feature level 3 keeps the keys that a redrive has written") {
  const andyx::test::TempDir files;
  unpack("4c318a91", files);
  const RecoveryTarget target{files.file("keys"), 1};
  const TimeUs before_us = net::wall_time_us();
  REQUIRE(fork_directory(target));
  const auto directory = open_directory(target);
  REQUIRE(directory);
  const auto forked = read_fork(*directory->shard).value();
  REQUIRE(forked);
  CHECK(forked->feature_level == kSupportedFeatureLevel);
  CHECK(redriven_keys_until_us(*forked) >= before_us);
}

}  // namespace
}  // namespace andyx::server::test::released_metadata_test
