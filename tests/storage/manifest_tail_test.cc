// A MANIFEST whose last record ends in zeros, as a power failure leaves it.
#include <doctest/doctest.h>

#include <fstream>

#include "tests/storage/support/open.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

namespace {

// A shard with several generations, closed: its MANIFEST has many records.
struct Closed {
  TempDir directory;
  std::string manifest;

  Closed() {
    auto shard = open_or_fail({.directory = directory.path(), .generation_bytes = 30'000});
    for (Offset base = 0; base < 200; base += 2) {
      REQUIRE(append(*shard, 1, base, {.count = 2, .payload_bytes = 700}) == ErrorCode::kOk);
    }
    shard.reset();
    const auto files = files_in(directory.path(), "");
    for (const auto& path : files) {
      if (path.find("/MANIFEST-") != std::string::npos) manifest = path;
    }
    REQUIRE(!manifest.empty());
  }
};

}  // namespace

TEST_CASE("a shard opens with a MANIFEST that was torn so") {
  const Closed shard;
  const std::string whole = read_file(shard.manifest);
  std::string record = whole.substr(0, 7);
  record[4] = static_cast<char>(0xd0), record[5] = 3;
  record.append(600, 'x');
  const std::size_t end = (whole.size() + record.size() + 511) / 512 * 512 + 900;
  record.append(end - whole.size() - record.size(), '\0');
  std::ofstream(shard.manifest, std::ios::binary | std::ios::app) << record;
  auto again = open_or_fail({.directory = shard.directory.path()});
  CHECK(read_all(*again, 1, 0, 700) == 200);
}
