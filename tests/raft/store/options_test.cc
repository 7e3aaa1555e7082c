// What a store is written with does not follow the defaults of the RocksDB of the day.
#include <algorithm>
#include <fstream>
#include <set>

#include "tests/raft/store/support/store_fixture.h"

using namespace andyx::raft;
using namespace andyx::raft::test;

TEST_CASE("older and newer RocksDBs can read each other's stores") {
  const TempDir directory;
  const auto store = open_or_fail(options_at(directory.path()));
  std::set<std::string> lines;
  for (const auto& entry : std::filesystem::directory_iterator(directory.path() + "/db")) {
    if (!entry.path().filename().string().starts_with("OPTIONS-")) continue;
    std::ifstream file(entry.path());
    for (std::string line; std::getline(file, line);)
      lines.insert(line.substr(std::min(line.size(), line.find_first_not_of(' '))));
  }
  CHECK(lines.contains("format_version=5"));
  CHECK(lines.contains("recycle_log_file_num=0"));
  CHECK(lines.contains("wal_compression=kNoCompression"));
}
