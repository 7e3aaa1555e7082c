#include "tests/integration/support/temp_dir.h"

#include <doctest/doctest.h>
#include <stdlib.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "tests/integration/support/failure_watch.h"

namespace andyx::test {

TempDir::TempDir(Where where, AfterFailure after_failure) : after_failure_(after_failure) {
  const char* base = getenv("TMPDIR");
  // A shard needs 512 MiB of free space, and containers often have much less shared memory.
  if (where == kMemory && std::filesystem::exists("/dev/shm") &&
      std::filesystem::space("/dev/shm").available > std::uintmax_t{1} << 30U)
    base = "/dev/shm";
  path_ = std::string(base != nullptr && *base != '\0' ? base : "/tmp") + "/andyx-test-XXXXXX";
  REQUIRE_MESSAGE(mkdtemp(path_.data()) != nullptr, "no temporary directory: ", path_);
}

TempDir::~TempDir() {
  if (any_failure() && after_failure_ == AfterFailure::kKeep) {
    std::fprintf(stderr, "kept for inspection: %s\n", path_.c_str());
    return;
  }
  std::error_code ignored;  // a leftover in /tmp is no failure of what is tested
  std::filesystem::remove_all(path_, ignored);
}

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream content;
  content << in.rdbuf();
  return std::move(content).str();
}

void write_file(const std::string& path, const std::string& content) {
  std::ofstream out(path, std::ios::binary | std::ios::trunc);
  out.write(content.data(), static_cast<std::streamsize>(content.size()));
  out.close();
  REQUIRE_MESSAGE(out.good(), "cannot write ", path);
}

void overwrite(const std::string& path, std::uint64_t at, const std::string& bytes) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(static_cast<std::streamoff>(at)) << bytes;
}

void flip_bit(const std::string& path, std::uint64_t at, unsigned bit) {
  const int byte =
      std::ifstream(path, std::ios::binary).seekg(static_cast<std::streamoff>(at)).get();
  overwrite(path, at, {static_cast<char>(static_cast<unsigned>(byte) ^ (1U << bit))});
}

std::vector<std::string> files_in(const std::string& directory, const std::string& ending) {
  std::vector<std::string> paths;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    std::error_code gone;  // a file may vanish while its database is open
    if (entry.is_regular_file(gone) && entry.path().string().ends_with(ending))
      paths.push_back(entry.path());
  }
  std::ranges::sort(paths);
  return paths;
}

}  // namespace andyx::test
